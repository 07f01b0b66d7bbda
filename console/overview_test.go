package console_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

func (s *site) autoApprove(name string) {
	intent := moneyIntent("coupon.send", "5.00", name)
	must.Value(s.as("alice").Ask(s.Context(), api.Ask{ID: name, Intent: intent}))
	s.run("grant", name, intent, api.Succeeded)
}

// withMonth adds 30 days of requests, with quiet weekends, and two approved actions that haven't started.
func (s *site) withMonth() *site {
	random := rand.New(rand.NewPCG(1, 2))
	for hour := range 30 * 24 {
		end := s.clock.Now().Add(time.Hour)
		requests := random.IntN(4)
		if hour/24%7 >= 5 {
			requests /= 3
		}
		for n := range requests {
			name := fmt.Sprint("SUP-", 1000+3*hour+n)
			intent := moneyIntent("credit.create", fmt.Sprint(20+random.IntN(900), ".00"), fmt.Sprint("A-", 3*hour+n))
			kind := random.IntN(20)
			if kind < 6 {
				s.autoApprove(name)
				continue
			}
			s.ask("alice", name, intent, "The parcel never arrived.")
			s.clock.Advance(time.Duration(1+random.IntN(15)) * time.Minute)
			if kind < 19 {
				s.answer("dana", name, kind < 17, "")
			}
			if kind < 16 {
				s.run("grant", name, intent, api.Succeeded)
			} else if kind == 16 {
				s.run("grant", name, intent, api.Failed)
			}
		}
		s.clock.Advance(end.Sub(s.clock.Now()))
	}
	for n, name := range []string{"unstarted-1", "unstarted-2", "denied", "open-1", "open-2"} {
		s.ask("alice", name, moneyIntent("credit.create", fmt.Sprint(140+n*35, ".00"), fmt.Sprint("A-", 5120+n)), "")
		if n < 3 {
			s.answer("dana", name, name != "denied", "")
		}
	}
	return s
}

func TestOverviewCountsOnlyWhatViewerCanRead(t *testing.T) {
	s := newSite(t)
	s.ask("alice", "too old", credit(), "")
	s.clock.Advance(31 * 24 * time.Hour)
	s.ask("alice", "expires", credit(), "")
	s.clock.Advance(48 * time.Hour)
	s.autoApprove("small")
	for _, minutes := range []time.Duration{40, 2, 7} {
		s.ask("alice", minutes.String(), credit(), "")
		s.clock.Advance(minutes * time.Minute)
		s.answer("dana", minutes.String(), minutes < 40, "")
	}
	s.ask("alice", "pending", credit(), "")
	s.tokens[service.HashToken("kim")] = service.Credential{
		Name: "kim", Rights: []service.Right{service.Audit}, Limits: pawl.Limits{Kinds: []string{"coupon.send"}},
	}
	for viewer, want := range map[string]map[string]int{
		"audrey": {"approved": 2, "denied": 1, "expired": 1, "auto-approved": 1},
		"kim":    {"auto-approved": 1},
		"gil":    {},
	} {
		p := s.signIn(viewer).get("health").wantText(200, "!cut off",
			fmt.Sprint("Ready to start", want["approved"]))
		got := map[string]int{}
		for bar := range slices.Chunk(p.findAll(`, (\S*approved|denied|expired)(?: undecided)?: (\d+)</title>`), 2) {
			got[bar[0]] += must.Value(strconv.Atoi(bar[1]))
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s sees %v, want %v", viewer, got, want)
		}
	}
	s.signIn("audrey").get("health").wantText(200, "Median time to a decision7 min")
}

func TestOverviewSaysWhenItIsCutOff(t *testing.T) {
	s := newSite(t)
	for n := range 5001 {
		s.autoApprove(fmt.Sprint(n))
	}
	s.signIn("audrey").get("health").wantText(200, "This overview is cut off", "Auto-approved5,000")
}
