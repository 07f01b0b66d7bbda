package main

import (
	"os"
	"strings"
	"testing"
)

// The README has this program and its output.
func TestREADMEShowsProgramAndOutput(t *testing.T) {
	readme, program := read(t, "../../README.md"), read(t, "main.go")
	program = program[strings.Index(program, "package main"):]
	if !strings.Contains(readme, "```go\n"+program+"```") {
		t.Error("the program in README.md differs from examples/credit/main.go")
	}
	t.Chdir(t.TempDir())
	if first := output(t); !strings.Contains(readme, "```text\n"+first+"```") {
		t.Errorf("README.md shows another output than this:\n%s", first)
	}
	if again := output(t); strings.Contains(again, "billing") ||
		!strings.Contains(again, "click 2: succeeded, cr_8812") {
		t.Errorf("the second run printed this:\n%s", again)
	}
}

// output returns what the program prints.
func output(t *testing.T) string {
	t.Helper()
	file, err := os.Create("output")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer func(old *os.File) { os.Stdout = old }(os.Stdout)
	os.Stdout = file
	main()
	return read(t, "output")
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
