package providerfile

import (
	"encoding/json"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/formattest"
)

// A provider can reject a retry whose body differs from the first call's.
func TestFormatOfRequestBody(t *testing.T) {
	body := encode(map[string]any{
		"text":   formattest.Text,
		"detail": json.RawMessage(formattest.CanonicalText),
		"list":   []any{json.RawMessage("250.00"), true, nil},
	})
	formattest.WantGolden(t, "body", string(body))
}
