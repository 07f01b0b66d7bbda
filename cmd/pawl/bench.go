package main

import (
	"context"
	"os"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
)

type benchCommand struct {
	storeFlags
	outputFlags
	Time time.Duration `default:"10s" help:"How long to run the benchmark."`
}

// Run benchmarks a temporary store in the same directory or database as the selected store, and then deletes it.
func (c *benchCommand) Run(ctx context.Context) error {
	if c.Time <= 0 {
		return driver.Errorf(driver.ErrInvalid, "--time is %v; it must be positive", c.Time)
	}
	a, err := c.address()
	if err != nil {
		return err
	}
	scratch, remove, err := a.TempSibling()
	if err != nil {
		return err
	}
	defer func() {
		if location, err := remove(); err != nil {
			display.Eprintf("The %s can't be deleted: %v. If it exists, delete it yourself.\n", location, err)
		} else {
			display.Eprintf("The benchmark used a temporary store next to yours, which is now deleted.\n")
		}
	}()
	var report bench.Report
	err = scratch.Create(ctx, func(s driver.Store) error { return report.Measure(ctx, s, c.Time, os.Stderr) })
	if err != nil {
		return err
	}
	return c.print(report, display.Benchmark(report))
}
