package toolcall

import (
	"context"
	"strings"
	"testing"

	"github.com/go-json-experiment/json/jsontext"
)

func TestOnlyAcceptingTheSameQuestionClearsADecline(t *testing.T) { // [T2]
	for answers, want := range map[string]string{
		"delete:accept":                             "succeeded",
		"delete:cancel delete:accept":               "succeeded",
		"delete:error delete:accept":                "succeeded",
		"delete:error":                              "needs_reconciliation",
		"delete:accept delete:decline":              "needs_reconciliation",
		"delete:decline notify:accept":              "needs_reconciliation",
		"delete:cancel notify:cancel notify:accept": "needs_reconciliation",
	} {
		t.Run(answers, func(t *testing.T) {
			withFixture(t, func(w *fixture) {
				w.setTool(func(ctx context.Context, _ Object) (jsontext.Value, error) {
					RecordAnswer(ctx, "roots/list", nil, nil)
					for answer := range strings.FieldsSeq(answers) {
						question, action, _ := strings.Cut(answer, ":")
						response := JSON(Object{"action": JSON(action)})
						if action == "error" {
							response = nil
						}
						RecordAnswer(ctx, "elicitation/create", Object{"message": JSON(question)}, response)
					}
					return textResult("done"), nil
				})
				w.callWithApproval(want, "write", `{}`)
			})
		})
	}
}
