package history

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

// smallHistory is above every fixed bound on the rows that a measured call reads. The largest is
// rules.BacklogScanLimit.
const smallHistory = rules.BacklogScanLimit + 1000

// The databases run one after the other, because the count for SQLite includes everything that this process reads.
func TestNoCostGrowsWithTheHistory(t *testing.T) {
	needtest.SecondTier(t, needtest.Slow)
	// Reads may grow a little, because a larger tree is deeper, and the first measurement has added recent requests.
	largeHistory, allowedPercent := 2*smallHistory, int64(150)
	if needtest.Long() {
		largeHistory, allowedPercent = 10*smallHistory, 200
	}
	program := releasedtest.Build(t, releasedtest.Root(t))
	for name, open := range map[string]func(*testing.T) database{
		"SQLite": onSQLite, "PostgreSQL": onPostgreSQL, "MongoDB": onMongoDB,
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, open(t), program)
			w.seeksOldPeriods = name != "MongoDB"
			w.approveAndRun(originalName)
			_, err := w.store.Purge(t.Context(), 1) // as a server does each minute; it notes that the request has ended
			must.Succeed(t, err)
			empty := w.measureApprovals()
			w.addHistory(0, smallHistory)
			filled := w.measureApprovals()
			t.Logf("%7d %7d  an approval, without and with a history", empty, filled)
			// A scan of a fixed number of rows costs the same at both sizes, so only this comparison shows it.
			if filled > empty*3/2+w.noise {
				t.Errorf("an approval reads %d in a nearly empty store, and %d with a history", empty, filled)
			}
			small := w.measure()
			w.addHistory(smallHistory, largeHistory)
			for i, large := range w.measure() {
				t.Logf("%7d %7d  %s", small[i].read, large.read, large.call)
				allowed := small[i].read*allowedPercent/100 + w.noise
				if name == "MongoDB" && large.call == "pawl check" {
					// Its search for shared keys has no index there, and is limited by time instead.
					allowed += int64(largeHistory - smallHistory)
				}
				if large.read > allowed {
					t.Errorf("%s reads %d with %d actions, and %d with %d",
						large.call, small[i].read, smallHistory, large.read, largeHistory)
				}
			}
		})
	}
}

// addHistory adds approved actions that are older than all others, the newest of them three days old.
func (w *fixture) addHistory(from, to int) {
	original := rules.GrantOperationID(w.store.Identity(), "", originalName)
	// Insert in chunks, because each transaction on SQLite delays the server's health probe.
	for start := from; start < to; start += smallHistory {
		var copies []rowCopier
		for n := start + smallHistory; n > start; n-- {
			age := 72*time.Hour + time.Duration(n)*time.Minute
			// With random IDs, SQLite's count would depend on how much of the primary key fits into its page cache.
			id := uuid.MustParse(fmt.Sprintf("%08x-0000-4000-8000-000000000000", n))
			copies = append(copies, rowCopier{
				original: original, id: id, name: "old-" + strconv.Itoa(n), age: age, isToolCall: n%2 == 0,
			})
		}
		w.insertCopies(copies)
	}
	w.run("migrate") // as after an upgrade
}

// measureApprovals returns what requesting, reading, approving, and running one action reads on average.
func (w *fixture) measureApprovals() int64 {
	const actions = 5
	total := w.countReads(func() {
		for range actions {
			w.approveAndRun(w.expand("{new}"))
		}
	})
	return total / actions
}

// countReads returns how much the database reads during run.
func (w *fixture) countReads(run func()) int64 {
	if w.checkpoint != nil {
		w.checkpoint()
	}
	_, err := w.store.Check(w.t.Context()) // its commit empties the page caches of SQLite's readers
	must.Succeed(w.t, err)
	before := w.readCount()
	run()
	return w.readCount() - before
}

type cost struct {
	call string
	read int64
}

// measure runs every call once, and returns what each has read.
func (w *fixture) measure() (costs []cost) {
	measure := func(call string, run func()) {
		costs = append(costs, cost{call: call, read: w.countReads(run)})
	}
	for _, call := range apiCalls() {
		filled := w.expand(call)
		measure(call, func() { w.send(w.api, filled) })
	}
	if w.seeksOldPeriods {
		measure(oldPeriodCall, func() { w.send(w.api, oldPeriodCall) })
	}
	for _, call := range consolePages() {
		filled := w.withHiddenFields(w.expand(call))
		measure("console: "+call, func() { w.send(w.console, filled) })
	}
	for _, command := range commands() {
		filled := w.expand(command)
		measure("pawl "+command, func() { w.run(filled) })
	}
	for _, j := range jobs() {
		measure(j.name, func() { must.Succeed(w.t, j.run(w.t.Context(), w)) })
	}
	// The number of new events depends on how long the test has run, so claim them before measuring the search.
	for batches := 0; w.takeNotifications() > 0; batches++ {
		if batches > 100 {
			w.t.Fatal("the search creates notifications for the history")
		}
	}
	measure("the search for operation notifications", func() { w.takeNotifications() })
	w.run("notices --retry")
	measure("a batch of operation notifications", func() { w.takeNotifications() })
	return costs
}

// takeNotifications claims a batch of operation notifications for an hour, and returns its size.
func (w *fixture) takeNotifications() int {
	events := []string{driver.EventWaiting, driver.EventDuplicateSuspected, driver.EventSettled}
	taken, err := w.store.TakeNotices(w.t.Context(), events, 16, time.Hour)
	must.Succeed(w.t, err)
	return len(taken)
}

func TestTablesHaveEveryRouteAndCommand(t *testing.T) {
	find := func(file, pattern string) (names []string) {
		text, err := os.ReadFile(filepath.Join("..", "..", file))
		must.Succeed(t, err)
		for _, found := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
			names = append(names, found[1])
		}
		if len(names) < 20 {
			t.Fatalf("%s seems to have only %q", file, names)
		}
		return names
	}
	check := func(names []string, measured map[string]bool) {
		for _, name := range names {
			if !measured[name] && unmeasured()[name] == "" {
				t.Errorf("%s isn't measured; add it to calls_test.go", name)
			}
		}
	}
	for file, calls := range map[string][]string{
		"service/service.go": apiCalls(),
		"console/console.go": consolePages(),
	} {
		patterns := find(file, `(?m)^\t\t"((?:GET|POST) /[^"]*)": `)
		mux, measured := http.NewServeMux(), map[string]bool{}
		for _, pattern := range patterns {
			mux.Handle(pattern, http.NotFoundHandler())
		}
		for _, call := range calls {
			parts := strings.Fields(call)
			_, pattern := mux.Handler(httptest.NewRequest(parts[1], parts[2], nil))
			measured[pattern] = true
		}
		check(patterns, measured)
	}
	measured := map[string]bool{}
	for _, command := range commands() {
		measured[strings.Fields(command)[0]] = true
	}
	names := find("cmd/pawl/main.go", "(?m)^\t(\\w+) +\\w+Command +`cmd:\"\" group:")
	wordStart := regexp.MustCompile(`([a-z])([A-Z])`)
	for i, field := range names {
		names[i] = strings.ToLower(wordStart.ReplaceAllString(field, "$1-$2"))
	}
	check(names, measured)
}
