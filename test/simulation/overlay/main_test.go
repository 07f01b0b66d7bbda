package main

import (
	"go/parser"
	"go/token"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestMain(m *testing.M) {
	needtest.IsolateEnvironment()
	m.Run()
}

// Only make long runs the planted bugs, so this test reports a patch that a change has outdated.
func TestPlantedBugPatchesApply(t *testing.T) {
	t.Chdir("../../..")
	files := sources{}
	must.Succeed(t, files.plantBugs())
	for path, text := range files {
		_, err := parser.ParseFile(token.NewFileSet(), path, text, 0)
		must.Succeed(t, err)
	}
}
