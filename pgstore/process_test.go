package pgstore

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// TestCase_CA1_TwoProcesses lets two processes use 200 grants at the same time, each with 25 callers for each
// grant. Each grant is used once [A1, A2].
func TestCase_CA1_TwoProcesses(t *testing.T) {
	const variable, grants = "PAWL_TEST_RACE", 200
	requests := func(s *Store) (all []driver.NewOperation) {
		for i := range grants {
			n := keyedOp(s)
			n.ID, n.Use, n.Terms = uuid.NewSHA1(uuid.Nil, fmt.Append(nil, i)), driver.Use{
				Issuer: s.identity.Realm,
				Name:   fmt.Sprint("ticket-", i),
			}, driver.TermsStored
			all = append(all, n)
		}
		return all
	}
	if dsnAndSchema := needtest.Getenv(variable); dsnAndSchema != "" { // the other process
		dsn, schema, _ := strings.Cut(dsnAndSchema, " ")
		s, err := opentest.OpenOrCreate(t.Context(), Open, Create, dsn, &Options{Schema: schema})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		fmt.Printf("\nadmitted %d\n", raceFor(t, s, requests(s)))
		return
	}
	p := newFixture(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	s := p.open(t, Options{})
	for _, n := range requests(s) {
		_, err := s.Issue(t.Context(), driver.Issuance{
			StoreID:  n.StoreID,
			ID:       n.ID,
			Use:      n.Use,
			For:      n.Caller,
			Intent:   n.Intent,
			Lifetime: time.Hour,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	other := exec.Command(os.Args[0], "-test.run=^TestCase_CA1_TwoProcesses$")
	other.Env = append(os.Environ(), variable+"="+pgtest.EditDSN(p.dsn, "", "application_name=other")+" "+p.schema)
	var output []byte
	var err error
	var wg sync.WaitGroup
	wg.Go(func() { output, err = other.CombinedOutput() })
	p.await(t, "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'other'")
	all := requests(s)
	slices.Reverse(all) // so that both win some
	here := raceFor(t, s, all)
	wg.Wait()
	_, text, _ := strings.Cut(string(output), "\nadmitted ")
	var there int
	if _, scanErr := fmt.Sscan(text, &there); err != nil || scanErr != nil {
		t.Fatalf("the other process: %v, %v: %s", err, scanErr, output)
	}
	t.Logf("%d grants were used here, and %d there", here, there)
	if here+there != grants || p.count(t, "SELECT count(*) FROM @@.operations") != grants {
		t.Errorf("%d and %d grants were used, want %d in all", here, there, grants)
	}
}

// raceFor makes each request 25 times at once, and returns how many were admitted.
func raceFor(t *testing.T, s *Store, requests []driver.NewOperation) int {
	var won atomic.Int64
	for _, n := range requests {
		var wg sync.WaitGroup
		for range 25 {
			wg.Go(func() {
				_, ok, err := s.Admit(t.Context(), n)
				if err != nil {
					t.Error(err)
				}
				if ok {
					won.Add(1)
				}
			})
		}
		wg.Wait()
	}
	return int(won.Load())
}
