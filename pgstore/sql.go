package pgstore

import (
	"embed"
	"fmt"
	"regexp"
	"strings"
)

//go:embed sql/*.sql
var files embed.FS

// in returns SQL for another schema than pawl. Its name can be a reserved word.
func in(schema, sql string) string {
	if schema == "pawl" {
		return sql
	}
	return strings.NewReplacer("pawl.", `"`+schema+`".`, "SCHEMA pawl", `SCHEMA "`+schema+`"`, "'pawl'", "'"+schema+"'").Replace(sql)
}

// unruled ends the name of an admission that doesn't read the guarded kinds. The first rule raises the store's version in the same
// commit. From then on, the server refuses this statement, and fault notes that in Store.ruled.
const unruled = "_unruled"

// load builds all statements, by the names of their files. Where one says @name, it contains
// part_name.sql. @session is the condition that each statement checks, and @settings what it reads there.
//
// A statement that a queue sends has two more forms: name_one and name_many. An admission also has name_tx, for PerformTx, and
// the two forms of name_unruled.
func (s *Store) load() {
	settings, session := s.conditions()
	parts := []string{"@settings", settings}
	if !s.replicated {
		parts = append(parts, "@replicated", "true") // in place of the file
	}
	if !s.hasRequests() {
		parts = append(parts, "@guarded", "'{}'::text[]", "@asked", "(SELECT NULL::uuid AS id, now() AS approved_at, '' AS record WHERE false)")
	}
	entries, _ := files.ReadDir("sql")
	texts := map[string]string{}
	for _, e := range entries {
		text, _ := files.ReadFile("sql/" + e.Name())
		name := strings.TrimSuffix(e.Name(), ".sql")
		if part, ok := strings.CutPrefix(name, "part_"); ok {
			parts = append(parts, "@"+part, withoutComments(string(text)))
		} else {
			texts[name] = withoutComments(string(text))
		}
	}
	// Others wait for a request in the queue. So the server refuses it if it must wait long for a lock. It also does so
	// if the condition is false, which saves finding out why nothing was written.
	orRefuse := func(condition string) string {
		return "1 / (" + condition + ")::integer = 1 AND set_config('lock_timeout', '100ms', m.one) <> ''"
	}
	hasty := orRefuse(session)
	build := func(sql, session string, many bool) string {
		replace := strings.NewReplacer(append(parts, "@session", session, "@hasty", hasty)...)
		for strings.Contains(sql, "@") { // a part can contain another one
			sql = rows(replace.Replace(sql), many)
		}
		sql = in(s.options.Schema, sql)
		if s.options.edit != nil {
			sql = s.options.edit(sql)
		}
		return sql
	}
	s.sql = map[string]string{}
	for name, text := range texts {
		s.sql[name] = build(text, session, false)
		if one, many := build(text, hasty, false), build(text, hasty, true); one != many {
			s.sql[name+"_one"], s.sql[name+"_many"] = one, many
		}
		if rest, ok := strings.CutPrefix(text, "@admission"); ok {
			s.sql[name+"_tx"] = build("@success"+rest, session, false) + ", now(), " + s.lending.usual
			short := strings.ReplaceAll(text, "n.kind <> ALL (@guarded)", "true")
			withoutRules := orRefuse(session + " AND m.version = 1") // [Q5, Q6]
			s.sql[name+unruled+"_one"] = build(short, withoutRules, false)
			s.sql[name+unruled+"_many"] = build(short, withoutRules, true)
		}
	}
}

// rows replaces @rows(name type, …), which stands for the parameters of one request, or for arrays with those of
// many. It is a table n with a row for each request, which also has the columns of the table meta.
//
// @among(column) is true. For many requests, it makes the server look for their IDs also with a plan that was made
// while the table was empty.
func rows(sql string, many bool) string {
	among, parameter, once := "true", "$%d::%s AS %s", ""
	if many { // in FROM, unnest would first copy each array to a table
		among, parameter, once = "$1 = ANY ($$1::uuid[])", "unnest($%d::%s[]) AS %s", " OFFSET 0"
	}
	sql = regexp.MustCompile(`@among\((.*?)\)`).ReplaceAllString(sql, among)
	return regexp.MustCompile(`@rows\(.*?\)`).ReplaceAllStringFunc(sql, func(form string) string {
		var columns []string
		have := map[string]bool{}
		for i, column := range strings.Split(form[len("@rows("):len(form)-1], ", ") {
			name, kind, _ := strings.Cut(column, " ")
			columns, have[name] = append(columns, fmt.Sprintf(parameter, i+1, kind, name)), true
		}
		for _, used := range regexp.MustCompile(`\bn\.(\w+)`).FindAllStringSubmatch(sql, -1) { // an update would copy unused columns too
			if name := used[1]; !have[name] {
				columns, have[name] = append(columns, "m."+name), true
			}
		}
		return "(SELECT " + strings.Join(columns, ", ") + " FROM pawl.meta AS m WHERE m.one AND @session" + once + ") AS n" // [A1, A3, A11]
	})
}

// withoutComments leaves out what the server needn't read each time.
func withoutComments(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		code, _, _ := strings.Cut(line, "--")
		if code = strings.TrimRight(code, " \n"); code != "" {
			b.WriteString(code + "\n")
		}
	}
	return b.String()
}
