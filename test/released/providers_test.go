package released

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

var (
	// providerHost matches the host of a provider file, after its scheme.
	providerHost = regexp.MustCompile(`(?m)^(host: https?://).*`)
	// dryRunResult matches the lines of a dry run that report a scenario's outcome, without their explanation.
	dryRunResult = regexp.MustCompile(`^(status|actions) +(\w+)`)
)

// testProviderFiles: both versions build the same requests from a released file, and come to the same outcomes.
func (v versions) testProviderFiles(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(v.source, "deploy", "providers", "*.yaml"))
	must.Succeed(t, err)
	if len(files) == 0 {
		t.Fatal("the release has no provider files")
	}
	for _, file := range append(files, filepath.Join("testdata", "provider.yaml")) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text := providerHost.ReplaceAllString(read(t, "", file), "${1}billing.example")
			text = hostRewriter(t)(text)
			compare(t, v.released, v.current, func(t *testing.T, binary string) apiSurface {
				return dryRun(t, binary, write(t, t.TempDir(), "provider.yaml", text))
			})
		})
	}
}

// dryRun returns a provider file's call and lookup, and the outcome of each scenario.
func dryRun(t *testing.T, binary, path string) apiSurface {
	report := output(t, command(t, "", binary, "provider", "test", path, "--json"))
	f := apiSurface{}
	for i, section := range decode[[]struct{ Lines []string }](t, report) {
		for _, line := range section.Lines {
			result := dryRunResult.FindStringSubmatch(line)
			switch {
			case i < 2: // these sections have the call and the lookup
				f[fmt.Sprintf("section %d: %s", i+1, line)] = ""
			case result != nil:
				f[fmt.Sprintf("section %d: %s", i+1, result[1])] = result[2]
			}
		}
	}
	return f
}
