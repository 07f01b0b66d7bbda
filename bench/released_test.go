package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// BenchmarkReleased compares this version's throughput with that of version 0.3. Each runs in its own process, on its
// own database.
func BenchmarkReleased(b *testing.B) {
	const pairs = 11
	server := start(b)
	source, err := filepath.Abs("testdata/rates/main.go")
	check(b, err)
	programs := [2]string{
		releasedtest.BuildProgram(b, releasedtest.Source(b, releasedtest.Third), source, "released"),
		releasedtest.BuildProgram(b, releasedtest.Root(b), source, "current"),
	}
	lines := []string{"| throughput relative to version 0.3 | 1 caller | 64 callers |", "|---|---|---|"}
	for _, row := range []struct{ name, workload string }{
		{"Auto-approved request and run", "auto"},
		{"Request, read, approve, and run", "approver"},
		{"`Execute` with a key", "key"},
	} {
		var slices [2]func(callers int) float64
		for i, program := range programs {
			slices[i] = startRates(b, program, database(b, server), row.workload)
			slices[i](64) // opens the connections, and lets version 0.3 load its hashes of the actions
		}
		line := "| " + row.name + " |"
		for _, callers := range []int{1, 64} {
			var results [2]bench.Result
			for pair := range pairs {
				for _, i := range []int{pair % 2, 1 - pair%2} {
					results[i].Rates = append(results[i].Rates, slices[i](callers))
				}
			}
			line += fmt.Sprintf(" %s<br>%.0f/s |", compared(results[:], 1), bench.Quantile(results[1].Rates, 0.5))
		}
		lines = append(lines, line)
	}
	publish(b, "released", lines)
}

// startRates starts testdata/rates, and returns a function that measures one slice.
func startRates(b *testing.B, program, dsn, workload string) func(callers int) float64 {
	c := exec.CommandContext(b.Context(), program, dsn, workload)
	c.Stderr = os.Stderr
	input, err := c.StdinPipe()
	check(b, err)
	output, err := c.StdoutPipe()
	check(b, err)
	check(b, c.Start())
	b.Cleanup(func() { _ = c.Wait() }) // the end of the context kills it
	return func(callers int) (rate float64) {
		_, err := fmt.Fprintln(input, callers)
		check(b, err)
		_, err = fmt.Fscan(output, &rate)
		check(b, err)
		return rate
	}
}
