package main

import (
	"os"
	"strings"
	"testing"
)

func TestCreditRunsOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	const want = "billing: {A-1187 250.00}\nclick 1: succeeded, cr_8812\nclick 2: succeeded, cr_8812\n"
	t.Setenv("FIRST_RUN", "1")
	if first := output(t); first != want {
		t.Errorf("the first run printed this:\n%s", first)
	}
	t.Setenv("FIRST_RUN", "")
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
