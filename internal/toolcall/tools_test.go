package toolcall

import (
	"context"
	"encoding/json/jsontext"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/wait"
)

func TestCallRunsDespiteASlowListWithAnEmptyCursor(t *testing.T) {
	const listed, more = `{"tools":[{"name":"credit"}]}`, `{"tools":[{"name":"credit"}],"nextCursor":""}`
	for name, pages := range map[string]map[string]string{ // by cursor
		"it leads to a page": {``: `{"tools":[],"nextCursor":""}`, `""`: listed},
		"it starts over":     {``: more, `""`: more},
		"it is rejected":     {``: more},
	} {
		withFixture(t, func(w *fixture) {
			w.options.Wait = time.Hour
			w.options.Timeout = 5 * time.Second
			w.start()
			server := func(ctx context.Context, method string, params Object) (jsontext.Value, error) {
				if method != "tools/list" {
					return w.serve(ctx, method, params)
				}
				if !wait.Sleep(ctx, 30*time.Second) {
					return nil, ctx.Err()
				}
				if page, found := pages[string(params["cursor"])]; found {
					return []byte(page), nil
				}
				return nil, &Error{Code: CodeParams}
			}
			result := must.Value(w.holder.Call(w.Context(),
				Call{Params: paramsOf("credit", `{"amount":1}`), Server: server}))
			w.equal(name, textOf(Fields(result)), "done")
		})
	}
}
