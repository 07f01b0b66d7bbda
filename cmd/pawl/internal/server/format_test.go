package server

import (
	"testing"

	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
)

// An alert fires if the fingerprints of two instances differ.
func TestFormatOfRulesFingerprint(t *testing.T) {
	groups := map[string][]string{"lead": {formattest.Text}, "auditor": nil, "finance": {}}
	formattest.WantGolden(t, "fingerprint", fingerprint([]desk.ResolvedRule{{}}, []SurveyedRule{{}}, groups, true))
}

// Stored decisions name this credential, and a server must not report it as removed.
func TestFormatOfBrowserCredential(t *testing.T) {
	formattest.WantBytes(t, browserCredential, "browser")
}
