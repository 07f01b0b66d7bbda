package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/internal/api"
)

// periodFlags select by time.
type periodFlags struct {
	Since string `placeholder:"DATE" help:"Show only entries from this UTC date onward, such as 2026-03-01, or from this time, such as 2026-03-01T08:00:00+01:00."`
	Until string `placeholder:"DATE" help:"Show only entries through the end of this date, or before this time."`
}

func (p periodFlags) period() (since, until time.Time, err error) {
	return api.ParsePeriod(p.Since, p.Until)
}

// export prints CSV, and then has the backend log that, even after Ctrl-C.
func (a actor) export(ctx context.Context, b backend, e api.Export, write func(io.Writer) (int, error)) error {
	brokenPipe := make(chan os.Signal, 1) // otherwise, a reader that leaves early would end the process before its line
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	rows, err := write(os.Stdout)
	e, began := e.Ended(rows, err)
	if !began {
		return err
	}
	e.From = api.By(pawl.Caller{Principal: a.By})
	reporting, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if failed := b.ReportExport(reporting, e); failed != nil {
		display.Warn(fmt.Sprintf("the log may have no line for this export of %d rows: %v", rows, failed))
	}
	if errors.Is(err, syscall.EPIPE) { // scripts expect the end by SIGPIPE, which the next write brings
		signal.Stop(brokenPipe)
		display.Printf("\n")
	}
	return err
}
