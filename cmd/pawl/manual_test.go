package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```")
	shellPrompt = regexp.MustCompile(`(?m)^\$ `)
)

// blocksIn returns a page's blocks that have one of the languages, without their indentation.
func blocksIn(t *testing.T, page string, languages ...string) (all []string) {
	t.Helper()
	for _, found := range fencedBlock.FindAllStringSubmatch(read(t, "../../docs/"+page), -1) {
		if slices.Contains(languages, found[2]) {
			all = append(all, regexp.MustCompile("(?m)^"+found[1]).ReplaceAllString(found[3], ""))
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no block in the languages %q", page, languages)
	}
	return all
}

// blockWith returns the first block of a page that has the language and contains text.
func blockWith(t *testing.T, page, language, text string) string {
	t.Helper()
	blocks := blocksIn(t, page, language)
	at := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, text) })
	if at < 0 {
		t.Fatalf("no block of %s in the language %q contains %q", page, language, text)
	}
	return blocks[at]
}

// entry is what a reader types, and the output that the page shows for it.
type entry struct{ typed, shown string }

// entriesOf splits a block at its prompts. A command goes on while a single quote is open.
func entriesOf(block string) (all []entry) {
	if !strings.HasPrefix(block, "$ ") {
		return []entry{{typed: block}}
	}
	for _, part := range shellPrompt.Split(block, -1)[1:] {
		var e entry
		for line := range strings.Lines(part) {
			if e.typed == "" || strings.Count(e.typed, "'")%2 == 1 {
				e.typed += line
			} else {
				e.shown += line
			}
		}
		all = append(all, e)
	}
	return all
}

// commandsIn returns the arguments of each pawl command on a page: in blocks, in sentences, and in an MCP host's
// configuration.
func commandsIn(t *testing.T, text string) (all [][]string) {
	t.Helper()
	var lines []string
	for _, found := range fencedBlock.FindAllStringSubmatch(text, -1) {
		switch language, code := found[2], found[3]; language {
		case "", "sh", "console":
			for _, e := range entriesOf(strings.TrimSpace(regexp.MustCompile(`(?m)^ +`).ReplaceAllString(code, ""))) {
				lines = append(lines, strings.Split(strings.ReplaceAll(e.typed, "\\\n", ""), "\n")...)
			}
		case "json":
			var host struct {
				MCPServers map[string]struct {
					Command string
					Args    []string
				}
			}
			if err := json.Unmarshal([]byte(code), &host); err != nil {
				t.Errorf("%v in:\n%s", err, code)
			}
			for _, server := range host.MCPServers {
				if server.Command == "pawl" {
					all = append(all, server.Args)
				}
			}
		}
	}
	for _, found := range regexp.MustCompile("`([^`]+)`").
		FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		lines = append(lines, strings.ReplaceAll(found[1], "\n", " "))
	}
	command := regexp.MustCompile(`(?:^|^until |^[A-Z_]+=\S+ |\) |\$\(|bin/|\./cmd/|-- |-u pawl )` +
		`pawl ((?:'[^']*'|"[^"]*"|[^'"|;&>#)])*)`)
	word := regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
	for _, line := range lines {
		for _, found := range command.FindAllStringSubmatch(line, -1) {
			var args []string
			for _, w := range word.FindAllString(found[1], -1) {
				args = append(args, strings.Trim(w, `'"`))
			}
			all = append(all, args)
		}
	}
	return all
}

// The parser accepts each command and flag that the manual mentions. A sentence can omit arguments.
func TestManual_Commands(t *testing.T) {
	t.Parallel()
	pages := []string{"../../README.md"}
	for _, pattern := range []string{"../../docs/*.md", "../../docs/*/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	parser := newParser(t.Context())
	parseError := func(args []string) error {
		traced, err := kong.Trace(parser, args)
		if err != nil {
			return err
		}
		// A sentence can end with a flag whose value it leaves out.
		if traced.Error != nil && regexp.MustCompile(`"EOL"|missing value`).MatchString(traced.Error.Error()) {
			return nil
		}
		return traced.Error
	}
	checked := 0
	for _, page := range pages {
		for _, args := range commandsIn(t, read(t, page)) {
			checked++
			if err := parseError(args); err != nil {
				t.Errorf("%s: pawl %s: %v", page, strings.Join(args, " "), err)
			}
		}
	}
	if checked < 200 {
		t.Errorf("found only %d commands", checked)
	}
	for _, wrong := range []string{"`pawl chek`", "`pawl check --reddy`", "```\n$ pawl run --timeout soon\n```"} {
		if found := commandsIn(t, wrong); len(found) != 1 || parseError(found[0]) == nil {
			t.Errorf("the test doesn't notice %s", wrong)
		}
	}
}

// newGuideDir returns a directory with the configuration of a reader who has followed the first guides. It has no store
// yet.
func newGuideDir(t *testing.T) *deployment {
	t.Helper()
	needtest.Programs(t, "sh", "openssl", "curl")
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("bob.token", "the-token-of-the-reader")
	d.write("pawl.yaml", `
store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials:
  bob:
    token_file: bob.token
    principal: bob
    rights: [issue, revoke, execute, on_behalf, evidence, approve]
    requests_per_second: 1000000 # the backup tests write as fast as they can
approvals: [{kind: payout.send}]
strict_kinds: false # the pages use many kinds
`)
	return d
}

// TestManual_Sessions runs the commands of the pages that need only a SQLite store. A table must have the columns that
// its page shows.
func TestManual_Sessions(t *testing.T) {
	t.Parallel()
	const grant = "pawl migrate --create; pawl issue ticket-42 --by bob --for ann --kind credit.create --details '{}'"
	for page, before := range map[string]string{
		"reference/audit.md":      grant + "; pawl retain-keys http.request 24h",
		"guides/notifications.md": "pawl migrate --create",
		"guides/approvers.md":     "pawl migrate --create",
		"reference/sqlite.md":     "true",
		"operating/retention.md":  "pawl migrate --create",
		"reference/timings.md":    "pawl migrate --create",
	} {
		t.Run(page, func(t *testing.T) {
			d := newGuideDir(t)
			d.run(before)
			substitutions := strings.NewReplacer("/var/lib/billing/", "")
			for _, block := range blocksIn(t, page, "", "sh") {
				if strings.Contains(block, "kubectl") { // needs a cluster
					continue
				}
				if strings.Contains(block, "app.db") { // test/released runs these on an application's file
					continue
				}
				for _, e := range entriesOf(block) {
					printed := d.run(substitutions.Replace(e.typed))
					header := regexp.MustCompile(`^[A-Z ]+\n`)
					want, got := strings.Fields(header.FindString(e.shown)), strings.Fields(header.FindString(printed))
					if len(got) > 0 && len(want) > 0 && !slices.Equal(got, want) {
						t.Errorf("%s printed\n%s\nbut the page shows\n%s", e.typed, printed, e.shown)
					}
				}
			}
		})
	}
}

// The test sends the page's requests, and compares each response with the page's. An ellipsis matches any text.
func TestHTTPPageMatchesResponses(t *testing.T) {
	t.Parallel()
	d := newGuideDir(t)
	d.start()
	var variables, id, token string
	responses := 0
	for _, block := range blocksIn(t, "reference/http.md", "") {
		for _, e := range entriesOf(block) {
			typed := strings.NewReplacer("http://127.0.0.1:7295", d.url, "faXIdnib…", "the-token-of-the-reader",
				"665788d7-…", id, "ZleI10Ar…", token, "curl ", "curl -sS ").Replace(e.typed)
			if !strings.HasPrefix(typed, "curl ") {
				if !strings.HasPrefix(typed, "pawl serve") { // the test's own server takes its place
					variables += typed
				}
				continue
			}
			printed := d.run(variables + typed)
			shown := regexp.QuoteMeta(regexp.MustCompile(`\n *`).ReplaceAllString(e.shown, ""))
			shown = regexp.MustCompile(`[\w-]*…`).ReplaceAllString(shown, ".*")
			shown = regexp.MustCompile(`_ms":\d+`).ReplaceAllString(shown, `_ms":\d+`)
			if !regexp.MustCompile(shown).MatchString(printed) {
				t.Errorf("%s printed\n%s\nbut the page shows\n%s", e.typed, printed, e.shown)
			}
			if task := regexp.MustCompile(`"id":"([^"]+)".*"token":"([^"]+)"`).
				FindStringSubmatch(printed); task != nil {
				id, token = task[1], task[2]
			}
			responses++
		}
	}
	if responses == 0 || id == "" {
		t.Errorf("the page has %d requests, and none that gets a task", responses)
	}
}

func TestObservationsPage(t *testing.T) {
	t.Parallel()
	d := newGuideDir(t)
	// Like the application in configure.md, this credential has no principal.
	d.write("pawl.yaml", `{store: "sqlite:pawl.db", listen: "127.0.0.1:0",
  credentials: {app: {token_file: bob.token, rights: [execute, on_behalf, evidence]}}}`)
	d.start()
	d.setenv("PAWL_TOKEN", "the-token-of-the-reader")
	task := d.run("pawl task admit --server " + d.url +
		` --for ann --key k --kind refund.create --details '{"order": "1187", "amount": "250.00"}'`)
	d.setenv("OPERATION", regexp.MustCompile(`[0-9a-f-]{36}`).FindString(task))
	d.setenv("PAWL_SERVER", d.url)
	d.run(strings.Join(blocksIn(t, "reference/observations.md", "sh"), "\n"))
	if status := d.run("pawl status $OPERATION --for ann --server " + d.url); !strings.Contains(status, "re_1") {
		t.Errorf("the observation didn't settle the operation:\n%s", status)
	}
}

// TestPostgresPage sets a store up in both ways, and then runs the statements for a failover and a move.
func TestPostgresPage(t *testing.T) {
	t.Parallel()
	d := newGuideDir(t)
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	d.setenv("PATH", pgtest.BinDir(pgtest.NewestVersion(t))+string(filepath.ListSeparator)+os.Getenv("PATH"))
	for _, statement := range []string{
		"CREATE ROLE app LOGIN", "CREATE ROLE owner LOGIN",
		"CREATE DATABASE own OWNER app", "CREATE DATABASE app OWNER owner",
	} {
		server.Exec(t, statement)
	}
	substitutions := strings.NewReplacer(
		"postgres://app:secret@db/app", "'"+server.DSN("app", "own")+"'",
		"postgres://owner:secret@db/app", "'"+server.DSN("owner", "app")+"'")
	for _, block := range blocksIn(t, "reference/postgres.md", "") {
		d.run(substitutions.Replace(block))
	}
	move := blocksIn(t, "operating/move-a-database.md", "sql")
	for _, block := range append(blocksIn(t, "reference/postgres.md", "sql"), move...) {
		// Without a standby, the page's setting would make each later commit wait.
		d.write("block.sql", "SET synchronous_commit = local;\n"+block)
		d.run("psql --no-psqlrc --set ON_ERROR_STOP=1 --file block.sql '" + server.DSN("postgres", "app") + "'")
		if strings.HasPrefix(block, "GRANT") {
			d.run("pawl check --store '" + server.DSN("app", "app") + "'")
		}
	}
}
