package outage_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/memstore"
)

const (
	nightLength  = 8 * time.Hour
	nightRefunds = 240
)

// A night is an outage in which the provider responds to calls and reads with 503.
type night struct {
	servers        int
	readsFirst     bool
	restarts       bool          // every process, after half of the night
	refusesFor     time.Duration // at first, the provider refuses connections instead
	readsHealEarly time.Duration
	maxEscalated   int
}

func TestNightsCostFewActions(t *testing.T) { // [G9]
	const startup = 5 * time.Minute
	for name, n := range map[string]night{
		"a read/gate":                      {readsFirst: true},
		"a read/two servers":               {readsFirst: true, servers: 2},
		"a read and a restart/gate":        {readsFirst: true, restarts: true},
		"a read and a restart/two servers": {readsFirst: true, restarts: true, servers: 2},
		"a read that heals early/gate":     {readsFirst: true, readsHealEarly: startup, maxEscalated: 10},
		"no read/gate":                     {maxEscalated: 60},
		"no read/two servers":              {maxEscalated: 120, servers: 2},
		"refused connections/gate":         {refusesFor: nightLength - startup, maxEscalated: 10},
		"refused connections/two servers":  {refusesFor: nightLength - startup, maxEscalated: 10, servers: 2},
	} {
		t.Run(name, func(t *testing.T) {
			needtest.LongOnly(t, needtest.Slow)
			t.Parallel()
			synctest.Test(t, n.play)
		})
	}
}

func (n night) play(t *testing.T) {
	p := &provider{paid: map[int]int{}}
	d := &deployment{
		T: t, store: must.Value(memstore.New(nil)), servers: n.servers,
		handler: pawl.Handle(nightProvider{provider: p, night: n, began: time.Now()}),
	}
	app, _ := d.start()
	for number := range nightRefunds {
		if n.restarts && number == nightRefunds/2 {
			d.stop()
			app, _ = d.start()
		}
		next := time.After(nightLength / nightRefunds)
		if _, err := app.Run(t.Context(), p.day.request(number)); !errors.Is(err, pawl.ErrPending) {
			t.Errorf("during the outage, refund %d gets %v", number, err)
		}
		<-next
	}
	time.Sleep(40 * time.Minute)
	if escalated := countEscalated(t, app, p, nightRefunds); escalated > n.maxEscalated {
		t.Errorf("want at most %d", n.maxEscalated)
	}
}

// A nightProvider puts a night's faults in front of a healthy provider.
type nightProvider struct {
	*provider
	night
	began time.Time
}

func (p nightProvider) Perform(ctx context.Context, c pawl.Call[refund]) (pawl.Outcome, error) {
	if !p.readsFirst {
		return p.call(ctx, c)
	}
	read := responder(func(context.Context) (int, error) { return p.readStatus(), nil })
	return Payments{client: &http.Client{Transport: read}, createRefund: p.call}.Perform(ctx, c)
}

func (p nightProvider) call(ctx context.Context, c pawl.Call[refund]) (pawl.Outcome, error) {
	switch age := time.Since(p.began); {
	case age < p.refusesFor:
		return pawl.NotSent("no connection"), nil
	case age < nightLength:
		return pawl.Outcome{}, errors.New("status 503")
	}
	return p.provider.Perform(ctx, c)
}

func (p nightProvider) Find(ctx context.Context, c pawl.Call[refund]) (refund, pawl.Outcome, error) {
	if status := p.readStatus(); status != http.StatusOK {
		return c.Intent, pawl.Outcome{}, fmt.Errorf("status %d", status)
	}
	return p.provider.Find(ctx, c)
}

func (p nightProvider) readStatus() int {
	if time.Since(p.began) < nightLength-p.readsHealEarly {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}
