package pgstore

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file builds the statements of a batch. PostgreSQL initializes each array and each condition again for
// every execution, which is most of the work for a small batch. Each statement therefore has two forms: one
// with scalar parameters for a single request, and one with arrays.

// The forms of a statement. Each is a suffix of the statement's key in Store.sql.
const (
	formOne  = "_one"  // for one request
	formMany = "_many" // each parameter is an array
)

var (
	rowsMacro  = regexp.MustCompile(`@rows\((.*?)\)`)
	amongMacro = regexp.MustCompile(`@among\((.*?)\)`)
	columnOfN  = regexp.MustCompile(`\bn\.(\w+)`)
)

// A parameter is one entry of the macro @rows.
type parameter struct{ name, sqlType string }

// parametersOf returns the entries of a statement's @rows macro, or nil if it has none.
func parametersOf(sql string) (list []parameter) {
	found := rowsMacro.FindStringSubmatch(sql)
	if found == nil {
		return nil
	}
	for entry := range strings.SplitSeq(found[1], ", ") {
		name, kind, _ := strings.Cut(entry, " ")
		list = append(list, parameter{name: name, sqlType: kind})
	}
	return list
}

// expandRowMacros expands two macros for the given form.
//
// @rows(name type, …) becomes a subquery n with one row for each request. Its columns are the listed
// parameters, and the columns of the table meta that the statement uses. It applies the session condition.
//
// @among(column) becomes a condition that doesn't change the result. In formMany, it repeats the IDs, so that
// the server looks them up in the index even with a plan that was made while the table was empty.
func expandRowMacros(sql, form string) string {
	amongTemplate, plannerBarrier := "true", ""
	if form != formOne {
		amongTemplate = "$1 = ANY ($$1::uuid[])" // $1 is the macro's column, and $$1 becomes the SQL parameter $1
		plannerBarrier = " OFFSET 0"             // keeps the planner from merging the subquery into the statement
	}
	sql = amongMacro.ReplaceAllString(sql, amongTemplate)
	var columns []string
	have := map[string]bool{}
	for i, p := range parametersOf(sql) {
		// In a FROM clause, unnest would first copy each array to a temporary table.
		column := "unnest($%d::%s[]) AS %s"
		if form == formOne {
			column = "$%d::%s AS %s"
		}
		columns = append(columns, fmt.Sprintf(column, i+1, p.sqlType, p.name))
		have[p.name] = true
	}
	// Select only the columns of meta that are used, because an UPDATE would also copy the unused ones.
	for _, used := range columnOfN.FindAllStringSubmatch(sql, -1) {
		if name := used[1]; !have[name] {
			columns = append(columns, "m."+name)
			have[name] = true
		}
	}
	// The subquery is empty if the session condition is false [A1, A3, A11].
	table := "(SELECT " + strings.Join(columns, ", ") +
		" FROM pawl.meta AS m WHERE m.one AND @session" + plannerBarrier + ") AS n"
	return rowsMacro.ReplaceAllLiteralString(sql, table)
}

// maxStatementsPerBatch is the most statements that a batch may have. "insert_missing_notifications" relies on this
// limit for the batches of all instances, so a release can't raise it while the previous one shares the store.
const maxStatementsPerBatch = 4

// batchStatements returns one statement for each statement name in a sorted batch.
func (s *Store) batchStatements(batch []*rowRequest) []statement {
	stmts := make([]statement, 0, maxStatementsPerBatch)
	for rest := batch; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].name == rest[0].name {
			n++
		}
		stmts = append(stmts, s.mergeRequests(rest[:n]))
		rest = rest[n:]
	}
	return stmts
}

// mergeRequests returns the cheapest statement that runs requests with the same name.
func (s *Store) mergeRequests(batch []*rowRequest) statement {
	first := batch[0]
	name, parameters := first.name, len(first.args)
	if name == "report" && !slices.ContainsFunc(batch, func(r *rowRequest) bool { return !r.final }) {
		name, parameters = "settle", parameters-1 // "settle" has no parameter for the recovery delay
	}
	if len(batch) == 1 {
		return statement{
			sql:        s.sql[name+formOne],
			binaryArgs: encodeArgs(first.args[:parameters]),
			readRow:    first.acceptRow,
		}
	}
	stmt := newArrayStatement(s.sql[name+formMany], batch)
	stmt.binaryArgs = stmt.binaryArgs[:parameters]
	return stmt
}

// newArrayStatement returns a statement that passes the requests' arguments as arrays, and routes each result
// row to its request. The requests must be sorted by ID.
func newArrayStatement(sql string, batch []*rowRequest) statement {
	rows := make([][]any, len(batch))
	for i, r := range batch {
		rows[i] = r.args
	}
	return statement{sql: sql, binaryArgs: encodeArrays(rows), readRow: func(row columns) {
		at, _ := slices.BinarySearchFunc(batch, row[0], func(r *rowRequest, id []byte) int {
			return bytes.Compare(r.id[:], id)
		})
		for ; at < len(batch) && !batch[at].found && bytes.Equal(batch[at].id[:], row[0]); at++ {
			batch[at].acceptRow(row) // several reads can have the same ID
		}
	}}
}
