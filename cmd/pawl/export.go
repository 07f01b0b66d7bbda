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

// periodFlags filter a list by time.
type periodFlags struct {
	Since string `placeholder:"DATE" help:"Show only entries from this UTC date onward, such as 2026-03-01, or from this time, such as 2026-03-01T08:00:00+01:00."`
	Until string `placeholder:"DATE" help:"Show only entries through the end of this date, or before this time."`
}

func (p periodFlags) period() (since, until time.Time, err error) {
	return api.ParsePeriod(p.Since, p.Until)
}

// exportCSV calls write to print CSV, and then reports the export to the backend, which logs it. An export that Ctrl-C
// or a broken pipe cuts short is reported too. write returns the number of rows.
func (a actorFlags) exportCSV(
	ctx context.Context, b backend, entry api.Export, write func(io.Writer) (int, error),
) error {
	// Catch SIGPIPE. Otherwise, a reader such as head could kill this process before the export is logged.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	rows, err := write(os.Stdout)
	entry, began := entry.Ended(rows, err)
	if !began {
		return err
	}
	entry.From = api.By(pawl.Caller{Principal: a.By})
	reportCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if reportErr := b.ReportExport(reportCtx, entry); reportErr != nil {
		display.Warn(fmt.Sprintf("the log may have no entry for this export of %d rows: %v", rows, reportErr))
	}
	if errors.Is(err, syscall.EPIPE) {
		// Scripts expect termination by SIGPIPE. Restore the default handling, and trigger it with another write.
		signal.Stop(brokenPipe)
		display.Printf("\n")
	}
	return err
}
