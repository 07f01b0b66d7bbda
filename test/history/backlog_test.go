package history

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// A backlog is a large number of unsent actions, as during a long pause. No index keeps them in the order of a list.
func TestOnlyTheFirstPageReadsABacklog(t *testing.T) {
	needtest.SecondTier(t, needtest.Slow)
	for name, open := range map[string]func(*testing.T) database{
		"SQLite": onSQLite, "PostgreSQL": onPostgreSQL, "MongoDB": onMongoDB,
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, open(t), "")
			w.approve(originalName)
			w.send(w.api, fmt.Sprintf(`alice POST /v1/tasks {"under": {"grant": %q}}`, originalName))
			must.Value(w.store.Purge(t.Context(), 1)) // as a server does each minute; it notes that the request is used
			const size = 3 * smallHistory             // PostgreSQL's indexes have the same depth at twice this size
			w.addBacklog(0, size)
			w.checkExport(size + 1)
			small := w.measureBacklog()
			w.addBacklog(size, 2*size)
			large := w.measureBacklog()

			oneRead := large["the first page of an export"] - small["the first page of an export"]
			for call, allowed := range map[string]int64{
				"the second page of an export": 0,
				"the list of escalations":      0,
				"the pause form":               0,
				"the inbox":                    oneRead * 3 / 2,
			} {
				t.Logf("%7d %7d  %s", small[call], large[call], call)
				if large[call] > small[call]+allowed+w.noise {
					t.Errorf("%s reads %d, and %d with twice the backlog; one more read of it costs %d",
						call, small[call], large[call], oneRead)
				}
			}
		})
	}
}

// addBacklog adds copies of the original action, which are too young to be stalled.
func (w *fixture) addBacklog(from, to int) {
	original := rules.GrantOperationID(w.store.Identity(), "", originalName)
	var copies []rowCopier
	for n := to; n > from; n-- {
		copies = append(copies, rowCopier{
			original: original,
			id:       uuid.MustParse(fmt.Sprintf("%08x-0000-4000-8000-000000000000", n)),
			name:     "old-" + strconv.Itoa(n),
			age:      time.Duration(n) * time.Microsecond,
		})
	}
	w.insertCopies(copies)
}

func (w *fixture) measureBacklog() map[string]int64 {
	const list = "bob GET /v1/operations?status=admitted"
	var first api.OperationList
	w.decode(&first, list)
	costs := map[string]int64{}
	for name, run := range map[string]func(){
		"the first page of an export":  func() { w.send(w.api, list) },
		"the second page of an export": func() { w.send(w.api, list+"&cursor="+url.QueryEscape(first.Next)) },
		"the list of escalations":      func() { w.send(w.api, "bob GET /v1/operations?status=needs_reconciliation") },
		"the pause form":               func() { w.send(w.console, "bob GET /health/pause") },
		"the inbox":                    func() { w.send(w.console, "bob GET /") },
	} {
		costs[name] = w.countReads(run)
	}
	return costs
}

// checkExport checks that the export has each action of the backlog once, newest first.
func (w *fixture) checkExport(size int) {
	rows := strings.Split(strings.TrimSpace(w.send(w.console, "bob GET /operations.csv?view=admitted")), "\n")[1:]
	if len(rows) != size {
		w.t.Fatalf("the export has %d rows, want %d", len(rows), size)
	}
	for n := 1; n < size; n++ {
		if !strings.HasPrefix(rows[n], fmt.Sprintf("%08x-", n)) {
			w.t.Fatalf("row %d of the export is %s", n, rows[n])
		}
	}
}
