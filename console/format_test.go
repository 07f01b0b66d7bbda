package console

import (
	"encoding/json"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// Any instance must be able to read a cookie that another one has sealed.
func TestFormatOfSealedPayload(t *testing.T) {
	text, err := json.Marshal(sealedPayload{Value: formattest.Text, Until: 1774980000})
	must.Succeed(t, err)
	formattest.WantBytes(t, string(text), `{"Value":`+formattest.EscapedText+`,"Until":1774980000}`)
}
