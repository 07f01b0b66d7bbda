package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// BenchmarkBurst measures how well a TypeScript worker keeps up with 64 callers that request and approve actions.
func BenchmarkBurst(b *testing.B) {
	f := newFlowSetup(b)
	start := func(b *testing.B, v flowVariant) flowClient {
		v.startAtOnce = true
		return f.startPawl(b, f.postgres.Database(b), v)
	}
	b.Run("instant provider", func(b *testing.B) {
		basePackage := compile(b, releasedtest.Source(b, baseline(b)))
		bursts := []*burst{
			{name: "DBOS", client: f.startDBOS(b)},
			{name: "Pawl", client: start(b, flowVariant{program: f.current})},
			{name: "Pawl, `concurrency` 64", client: start(b, flowVariant{program: f.current, concurrency: 64})},
			{name: baseline(b).String(), client: start(b, flowVariant{program: f.released, pawlPackage: basePackage})},
		}
		runBursts(b, bursts, 9, 2000)
		printLines(burstTable(b, bursts[:3]))
		for _, line := range burstTable(b, []*burst{bursts[3], bursts[1]}) {
			progress("%s", line)
		}
	})
	b.Run("slow provider", func(b *testing.B) {
		byDefault := flowVariant{program: f.current, providerTime: 200 * time.Millisecond}
		raised := byDefault
		raised.concurrency = 64
		bursts := []*burst{
			{name: "Pawl", client: start(b, byDefault)},
			{name: "Pawl, `concurrency` 64", client: start(b, raised)},
		}
		runBursts(b, bursts, 3, 1600)
		printLines(burstTable(b, bursts))
	})
}

// A burst is one system, and its results for each round.
type burst struct {
	name          string
	client        flowClient
	rates, delays []float64
}

// runBursts alternates between the systems, so that a change in the machine's speed affects all of them.
func runBursts(b *testing.B, bursts []*burst, rounds, actions int) {
	for _, system := range bursts {
		system.client.send(b, fmt.Sprintf("rate %d 64", actions/4)) // a warm-up
	}
	for round := range rounds {
		progress("round %d", round+1)
		for i := range bursts {
			system := bursts[(round+i)%len(bursts)]
			system.rates = append(system.rates, system.client.send(b, fmt.Sprintf("rate %d 64", actions)))
			system.delays = append(system.delays, system.client.send(b, "burstDelay"))
		}
	}
}

func burstTable(b *testing.B, bursts []*burst) []string {
	lines := []string{
		"| | relative throughput | per second | median delay | server's peak memory |",
		"|---|---|--:|--:|--:|",
	}
	var results []bench.Result
	for i, system := range bursts {
		results = append(results, bench.Result{Rates: system.rates})
		line := fmt.Sprintf("| %s | %s | %.0f | %.0f ms |", system.name, formatRatio(results, i),
			bench.Quantile(system.rates, 0.5), bench.Quantile(system.delays, 0.5))
		if system.client.server != nil {
			line += fmt.Sprintf(" %d MB", peakMegabytes(b, system.client.server))
		}
		lines = append(lines, line+" |")
	}
	return lines
}
