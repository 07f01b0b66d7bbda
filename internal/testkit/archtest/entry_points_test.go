package archtest

import (
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// entryPoints returns the packages that only translate external calls, and leave authorization to internal/access.
func entryPoints() []string {
	return []string{
		module + "/cmd/pawl", module + "/console", module + "/service", module + "/telemetry",
		module + "/mcpgate", module + "/cmd/pawl/internal/mcpproxy", module + "/internal/toolcall",
	}
}

// TestEntryPointsDontCallStores also scans a faulty package in testdata. It must find that package's violations, and no
// others.
func TestEntryPointsDontCallStores(t *testing.T) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Dir: repositoryRoot},
		append(entryPoints(), "./internal/testkit/testdata/storecaller")...)
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("the packages can't be read: %v", err)
	}
	var found []string
	for _, entryPoint := range loaded {
		for name, used := range entryPoint.TypesInfo.Uses {
			f, ok := used.(*types.Func)
			switch at := entryPoint.Fset.Position(name.Pos()); {
			case !ok || !reachesStore(entryPoint.Name, f):
			case entryPoint.Name == "storecaller":
				found = append(found, f.Name())
			default:
				t.Errorf("%s: calls %s; call internal/access instead", at, f.FullName())
			}
		}
	}
	slices.Sort(found)
	if want := []string{"Direct", "Execute", "Find", "List", "Notices", "Store"}; !slices.Equal(found, want) {
		t.Errorf("of the planted mistakes, found %v, want %v", found, want)
	}
}

// reachesStore reports whether a function reads or writes a store without asking for a credential.
func reachesStore(entryPoint string, f *types.Func) bool {
	if f.Name() == "Close" || f.Pkg() == nil || !strings.HasPrefix(f.Pkg().Path(), module) {
		return false
	}
	from, receiver := path.Base(f.Pkg().Path()), f.Signature().Recv()
	if receiver == nil { // the user of a command can open the store anyway
		harmless := []string{"New", "Check", "Probe", "CountBacklog", "PausedKinds", "Realm", "TimingsOf"}
		return entryPoint != "main" && (from == "admin" || from == "access" && !slices.Contains(harmless, f.Name()))
	}
	return from == "driver" && types.IsInterface(receiver.Type()) ||
		strings.HasSuffix(from, "store") || strings.HasSuffix(receiver.Type().String(), ".Gate")
}
