package move

import (
	"encoding/json"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestFormatOfSeal(t *testing.T) {
	text, err := json.Marshal(seal{
		Former:  []sealMessage{{Before: "moved"}},
		MovedTo: formattest.Text,
		MoveID:  "1",
		Saved:   `{"Former":null}`,
	})
	must.Succeed(t, err)
	formattest.WantGolden(t, "seal", string(text))
}
