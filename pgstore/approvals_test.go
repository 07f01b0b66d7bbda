package pgstore

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	asking "github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/timings"
)

type refund struct{ Order string }

func (refund) Kind() string { return "refund" }

func deskOn(t *testing.T, s *Store) *asking.Desk {
	gate, err := pawl.New(t.Context(), s, &pawl.Config{Passive: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { wantError(t, gate.Close(), "") })
	desk, err := asking.New(t.Context(), gate, asking.Rule{Kind: refund{}.Kind()})
	if err != nil {
		t.Fatal(err)
	}
	return desk
}

// firstPoll returns a channel that is closed when a store begins to poll for its waiters.
func firstPoll(network *pgtest.Network, s *Store) <-chan struct{} {
	polled := make(chan struct{})
	notify := sync.OnceFunc(func() { close(polled) })
	network.SetHooks(func(request []byte) error {
		if bytes.Contains(request, []byte(s.sql["progress_requests"])) {
			notify()
		}
		return nil
	}, nil)
	return polled
}

// A waiting requester sees an approval from another instance, whatever happens to its connections.
func TestRequesterSeesApprovalAfterConnectionFailures(t *testing.T) {
	server := pgtest.Start(t, pgtest.NewestVersion(t), nil)
	for name, injectFault := range map[string]func(*testing.T, *pgtest.Network){
		"the server crashes": func(t *testing.T, _ *pgtest.Network) {
			server.Kill(t)
			server.Restart(t)
		},
		"a firewall forgets the connections": func(_ *testing.T, network *pgtest.Network) { network.DropTraffic() },
	} {
		for _, pooled := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", pooled=", pooled), func(t *testing.T) {
				p := &fixture{dsn: server.Database(t), schema: "pawl"}
				via := p
				if pooled {
					via = &fixture{dsn: server.Pooler(t, p.dsn, "server_login_retry = 0"), schema: p.schema}
				}
				var network pgtest.Network
				s := via.open(t, Options{Timings: timingstest.DefaultTimeout(timings.Timings{}), dial: network.Dial})
				requester := deskOn(t, s)
				defer network.SetDown(true) // Close would wait for the statements that were lost
				r := asking.Request{
					ID:     "r",
					For:    pawl.Caller{Principal: "ana"},
					Intent: refund{Order: "17"},
					Wait:   time.Minute,
				}
				polled := firstPoll(&network, s)
				askErr := make(chan error, 1)
				go func() {
					_, err := requester.Ask(t.Context(), r)
					askErr <- err
				}()
				<-polled
				injectFault(t, &network)

				approver, bob := deskOn(t, p.open(t, Options{})), pawl.Caller{Principal: "bob"}
				review, err := approver.Get(t.Context(), bob, r.ID)
				wantError(t, err, "")
				_, err = approver.Approve(t.Context(), bob, review.Seen, "")
				wantError(t, err, "")
				wantError(t, <-askErr, "")
			})
		}
	}
}

// TestApprovalsBehindAPooler: requests, answers, and grants use names too, whether or not the sessions keep them.
func TestApprovalsBehindAPooler(t *testing.T) {
	for _, setting := range []string{
		"default_pool_size = 1",
		"server_round_robin = 1",
		"server_reset_query_always = 1",
	} {
		t.Run(setting, func(t *testing.T) {
			p, via := behindPooler(t, setting)
			s := via.open(t, longTimeout(), "pool_max_conns=4")
			desk := deskOn(t, s)
			var all sync.WaitGroup
			for n := range 12 {
				all.Go(func() { requestAndDecide(t, desk, fmt.Sprint(n), n%2 == 0) })
			}
			all.Wait()
			grantedOp(t, s)
			grants := p.count(t, "SELECT count(*) FROM @@.grants")
			denied := p.count(t, "SELECT count(*) FROM @@.operations")
			if grants != 7 || denied != 6 {
				t.Errorf("the store has %d grants and %d denials, want 7 and 6", grants, denied)
			}
			if setting != "default_pool_size = 1" {
				return
			}
			for _, name := range []storekit.StatementName{"lock_request", "put_request", "swap_request_many", "issue"} {
				if querySessionInt(t, s, "SELECT count(*) FROM pg_prepared_statements WHERE statement = "+
					quoteLiteral(s.sql[name])) == 0 {
					t.Errorf("the session hasn't kept %s", name)
				}
			}
		})
	}
}

func requestAndDecide(t *testing.T, desk *asking.Desk, id string, approve bool) {
	bob := pawl.Caller{Principal: "bob"}
	_, err := desk.Ask(t.Context(), asking.Request{
		ID:     id,
		For:    pawl.Caller{Principal: "ana"},
		Intent: refund{Order: id},
	})
	wantError(t, err, pawl.ErrPending)
	review, err := desk.Get(t.Context(), bob, id)
	wantError(t, err, "")
	answer := desk.Deny
	if approve {
		answer = desk.Approve
	}
	_, err = answer(t.Context(), bob, review.Seen, "")
	wantError(t, err, "")
}
