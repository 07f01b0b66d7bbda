package sqlitestore

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/retrytest"
)

func tasks() map[string]func(context.Context, task) error {
	return map[string]func(context.Context, task) error{
		"open": openOnce, "race": race, "admit": admitUntilKilled, "die after the commit": dieAfterCommit, "inspect": inspect,
	}
}

// openOnce opens the store, creating it if necessary, and prints its realm.
func openOnce(ctx context.Context, spec task) error {
	awaitStart()
	s, err := opentest.OpenOrCreate(ctx, Open, Create, spec.Path, &Options{Timings: spec.Timings})
	if err != nil {
		return err
	}
	sendToParent(childMessage{Text: s.Identity().Realm})
	return s.Close()
}

// race admits each grant by many goroutines through two handles.
func race(ctx context.Context, spec task) error {
	var handles [2]*Store
	for i := range handles {
		s, err := Open(ctx, spec.Path, nil)
		if err != nil {
			return err
		}
		defer s.Close()
		handles[i] = s
	}
	awaitStart()
	var mu sync.Mutex
	var all childMessage
	for _, name := range spec.Names {
		var racers sync.WaitGroup
		for r := range 25 {
			racers.Go(func() {
				s := handles[r%2]
				var ok bool
				var err error
				// A process that isn't scheduled can miss every gap of the others. It then writes nothing [G2].
				retrytest.While(func() bool {
					_, ok, err = s.Admit(ctx, newOp(s, name))
					return driver.ReasonOf(err) == rules.ReasonOverloaded
				})
				mu.Lock()
				defer mu.Unlock()
				if ok {
					all.Admitted = append(all.Admitted, name)
				}
				if err != nil {
					all.Text = err.Error()
				}
			})
		}
		racers.Wait()
	}
	sendToParent(all)
	return nil
}

// admitUntilKilled admits the grants in groups, and prints each that is confirmed.
func admitUntilKilled(ctx context.Context, spec task) error {
	s, err := Open(ctx, spec.Path, nil)
	if err != nil {
		return err
	}
	for group := range slices.Chunk(spec.Names, 8) {
		var callers sync.WaitGroup
		for _, name := range group {
			callers.Go(func() {
				if _, ok, err := s.Admit(ctx, newOp(s, name)); ok {
					sendToParent(childMessage{Admitted: []string{name}})
				} else if err != nil {
					sendToParent(childMessage{Text: err.Error()})
				}
			})
		}
		callers.Wait()
	}
	select {}
}

// dieAfterCommit admits a grant, and is killed between the commit and the response.
func dieAfterCommit(ctx context.Context, spec task) error {
	s, err := open(ctx, spec.Path, nil, storekit.ToOpen, hooks{commit: func(commit func() error) error {
		if err := commit(); err != nil {
			return err
		}
		self, err := os.FindProcess(os.Getpid())
		if err == nil {
			err = self.Kill()
		}
		if err == nil {
			select {}
		}
		return err
	}})
	if err != nil {
		return err
	}
	_, _, err = s.Admit(ctx, newOp(s, spec.Names[0]))
	return fmt.Errorf("the process still runs: %w", err)
}

func inspect(ctx context.Context, spec task) error {
	facts, err := Inspect(ctx, spec.Path)
	if err != nil {
		return err
	}
	_, err = Open(ctx, spec.Path, nil)
	sendToParent(childMessage{Text: fmt.Sprint(facts.Problems, driver.ClassOf(err))})
	return nil
}

func TestCase_CA1_TwoProcesses(t *testing.T) { // [A1, A2]
	path, grants := newPath(t), names("ticket-", 200)
	issue(t, openStore(t, path, nil, hooks{}), grants...)
	spec := task{Name: "race", Path: path, Names: grants}
	both := []*process{startChild(t, spec), startChild(t, spec)}
	for _, p := range both {
		p.mustReceive()
	}
	for _, p := range both {
		p.begin()
	}
	var all []string
	for _, p := range both {
		got := p.mustReceive()
		if _, err := p.drainOutput(); err != nil || got.Text != "" {
			t.Errorf("a process met the error %v, and ended with %v", got.Text, err)
		}
		t.Logf("a process admitted %d", len(got.Admitted))
		all = append(all, got.Admitted...)
	}
	slices.Sort(all)
	slices.Sort(grants)
	if !slices.Equal(all, grants) {
		t.Errorf("%d admissions under %d grants", len(all), len(grants))
	}
}

func TestCase_CA6_KilledAtAnyMoment(t *testing.T) { // [A2, A3]
	path := newPath(t)
	open := openStore(t, path, nil, hooks{})
	for round := range 5 {
		grants := names(fmt.Sprint("round-", round, "-"), 300)
		issue(t, open, grants...)
		p := startChild(t, task{Name: "admit", Path: path, Names: grants})
		var confirmed []childMessage
		for range 1 + 37*round {
			confirmed = append(confirmed, p.mustReceive())
		}
		confirmed = append(confirmed, p.kill()...)
		later := openStore(t, path, nil, hooks{})
		for i, s := range confirmed {
			if s.Text != "" {
				t.Fatal(s.Text)
			}
			if tryAdmit(t, []*Store{open, later}[i%2], s.Admitted[0]) {
				t.Errorf("%s was admitted again", s.Admitted[0])
			}
		}
	}
	if problems := queryInt(t, path,
		"SELECT count(*) FROM pragma_integrity_check WHERE integrity_check <> 'ok'"); problems > 0 {
		t.Errorf("the file has %d problems", problems)
	}
}

func TestCase_CA8_KilledAfterTheCommit(t *testing.T) { // [A3, A6]
	path := newPath(t)
	s := openStore(t, path, nil, hooks{})
	for _, name := range names("ticket-", 10) {
		issue(t, s, name)
		if _, err := startChild(t, task{
			Name: "die after the commit", Path: path, Names: []string{name},
		}).drainOutput(); err == nil {
			t.Fatal("the process wasn't killed")
		}
		k, err := s.Find(t.Context(), newOp(s, name).ID)
		if err != nil || k.Operation == nil || k.Operation.Status != driver.Admitted {
			t.Errorf("the operation is %+v, and the error %v", k.Operation, err)
		}
		if tryAdmit(t, s, name) {
			t.Errorf("%s was admitted again", name)
		}
	}
}

func TestManyProcessesCreateOneStore(t *testing.T) { // [A1]
	for range 5 {
		path := newPath(t)
		var all []*process
		for range 8 {
			all = append(all, startChild(t, task{Name: "open", Path: path}))
		}
		for _, p := range all {
			p.mustReceive()
		}
		for _, p := range all {
			p.begin()
		}
		realms := map[string]bool{}
		for _, p := range all {
			realms[p.mustReceive().Text] = true
			if _, err := p.drainOutput(); err != nil {
				t.Errorf("a process ended with %v: %s", err, p.stderr)
			}
		}
		if len(realms) != 1 {
			t.Errorf("%d stores were created in one file", len(realms))
		}
	}
}

// A process that opens and closes other handles keeps the locks of the one that it has. Otherwise, another
// process takes itself for the last one, and removes the log.
func TestHandlesComeAndGo(t *testing.T) { // [A1]
	path := newPath(t)
	s := openStore(t, path, nil, hooks{})
	issue(t, s, "ticket-1", "ticket-2")
	other, err := Open(t.Context(), path, nil)
	if err != nil || other.Close() != nil {
		t.Fatal(err)
	}
	child := startChild(t, task{Name: "open", Path: path})
	child.mustReceive()
	child.begin()
	if _, err := child.drainOutput(); err != nil {
		t.Fatal(err)
	}
	if !tryAdmit(t, s, "ticket-1") {
		t.Fatal("the grant wasn't admitted")
	}
	p := startChild(t, task{Name: "admit", Path: path, Names: []string{"ticket-1", "ticket-2"}})
	if got := p.mustReceive(); !slices.Equal(got.Admitted, []string{"ticket-2"}) {
		t.Errorf("another process said %+v, want only ticket-2 admitted", got)
	}
	p.kill()
}
