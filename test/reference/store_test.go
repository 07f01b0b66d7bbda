package reference

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

func TestPageAboutStores(t *testing.T) {
	page := pagetest.Read(t, root+"docs/internals/write-a-store.md")
	notOfStores := []string{"driver.Signer", "driver.Verifier"}
	for _, declared := range typesIn(t, "driver") {
		methods, ok := declared.spec.(*ast.InterfaceType)
		if !ok || slices.Contains(notOfStores, declared.name) {
			continue
		}
		if declared.name != "driver.Store" && declared.name != "driver.Writer" {
			if !strings.Contains(page, "`"+strings.TrimPrefix(declared.name, "driver.")+"`") {
				t.Errorf("the page doesn't describe %s", declared.name)
			}
			continue
		}
		for _, method := range methods.Methods.List {
			if method.Names != nil && !strings.Contains(page, "`"+method.Names[0].Name+"`") {
				t.Errorf("the page lacks the required method %s", method.Names[0].Name)
			}
		}
	}

	suite := pagetest.Read(t, root+"memstore/suite_test.go")
	if !strings.Contains(page, "```go\n"+suite[strings.Index(suite, "func TestStoreConformance"):]+"```") {
		t.Error("the test on the page differs from memstore/suite_test.go")
	}
}
