package sdk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtgrant"
)

// Each program in testdata/issuers writes jwks.json, and prints grants. It sets only what the manual says to set.
func TestGrantsOfJWTLibrariesAreAccepted(t *testing.T) {
	t.Parallel()
	s := requireTools(t)
	for name, run := range map[string]func(t *testing.T, dir string) string{
		"PyJWT": func(t *testing.T, dir string) string { return s.run(t, dir, nil, s.pinnedPython, "issuer.py") },
		"jose": func(t *testing.T, dir string) string {
			must.Succeed(t, os.Symlink(s.nodeModules, filepath.Join(dir, "node_modules")))
			return s.run(t, dir, nil, s.node, "issuer.mjs")
		},
		"Microsoft.IdentityModel": func(t *testing.T, dir string) string {
			dotnet, env := s.requireDotnet(t)
			libraries := must.Value(filepath.Glob(
				filepath.Dir(dotnet) + "/sdk/*/DotnetTools/dotnet-user-jwts/*/tools/*/any"))
			return s.run(t, dir, append(env, "JwtLibraries="+libraries[0]), dotnet, "run")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			must.Succeed(t, os.CopyFS(dir, os.DirFS("testdata/issuers")))
			tokens := strings.Fields(run(t, dir))
			verifier := must.Value(jwtgrant.NewVerifier(realm, nil,
				jwtgrant.Issuer{Name: "approvals", Keys: filepath.Join(dir, "jwks.json")}))
			for i, token := range tokens {
				if grant, err := verifier.Verify(t.Context(), token); grant.Intent.Details != `{"amount":"250.00"}` {
					t.Errorf("grant %d has the details %q: %v", i+1, grant.Intent.Details, err)
				}
			}
			if len(tokens) == 0 {
				t.Error("the program printed no grant")
			}
		})
	}
}
