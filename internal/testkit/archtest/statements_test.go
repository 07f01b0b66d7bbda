package archtest

import (
	"go/constant"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var (
	statementHeader = regexp.MustCompile(`(?m)^-- name: (.*)$`)
	sqlComment      = regexp.MustCompile(`--.*`)
	sqlMacro        = regexp.MustCompile(`@([a-z_]+)`)
	builtInMacro    = regexp.MustCompile(`^(session|batch_session|settings|pause_prefix|pause_version|rows|among)$`)
	// pgstore derives variants of a statement, and sqlitestore also accepts plain SQL, which starts with a keyword.
	notPartOfName = regexp.MustCompile(`_(one|many|tx)$|^[A-Z].*`)
)

func TestNoStatementNameIsUnknownOrUnused(t *testing.T) {
	config := &packages.Config{Mode: packages.LoadSyntax, Dir: repositoryRoot}
	stores, err := packages.Load(config, module+"/pgstore", module+"/sqlitestore")
	if err != nil || packages.PrintErrors(stores) > 0 {
		t.Fatalf("the packages can't be read: %v", err)
	}
	for _, store := range stores {
		var sql strings.Builder
		for _, f := range load(t, os.DirFS(store.Dir+"/sql")) {
			sql.WriteString(f.text)
		}
		isUsed := map[string]bool{}
		for _, header := range statementHeader.FindAllStringSubmatch(sql.String(), -1) {
			if _, exists := isUsed[header[1]]; exists {
				t.Errorf("%s has two statements named %s", store.Name, header[1])
			}
			isUsed[header[1]] = false
		}
		for _, name := range referencedStatements(store, sql.String()) {
			if !markUsed(isUsed, name) {
				t.Errorf("%s has no statement %s", store.Name, name)
			}
		}
		for name, used := range isUsed {
			if !used {
				t.Errorf("%s doesn't use the statement %s", store.Name, name)
			}
		}
	}
}

// referencedStatements returns a store's constants of the type storekit.StatementName, and the parts that its macros
// stand for.
func referencedStatements(store *packages.Package, sql string) (names []string) {
	macros := sqlComment.ReplaceAllString(sql, "")
	for _, expression := range store.TypesInfo.Types {
		if expression.Value == nil || expression.Value.Kind() != constant.String {
			continue
		}
		text := constant.StringVal(expression.Value)
		name := notPartOfName.ReplaceAllString(text, "")
		switch {
		case strings.HasSuffix(expression.Type.String(), "storekit.StatementName") && name != "":
			names = append(names, name)
		case strings.HasPrefix(text, "@"):
			macros += " " + text
		}
	}
	for _, macro := range sqlMacro.FindAllStringSubmatch(macros, -1) {
		if !builtInMacro.MatchString(macro[1]) {
			names = append(names, "part_"+macro[1])
		}
	}
	return names
}

// markUsed reports whether a statement has the name. The stores complete a name that ends in _ with a driver.Rows.
func markUsed(isUsed map[string]bool, name string) (found bool) {
	suffixes := []string{""}
	if strings.HasSuffix(name, "_") {
		suffixes = []string{"operations", "unsettled", "marked", "grants", "requests"}
	}
	for _, suffix := range suffixes {
		if _, exists := isUsed[name+suffix]; exists {
			isUsed[name+suffix] = true
			found = true
		}
	}
	return found
}
