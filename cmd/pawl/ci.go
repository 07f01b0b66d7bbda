package main

import (
	"context"
	"os"
	"strconv"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/driver"
)

// A CI job often gets a new disk. A SQLite store on that disk is empty in each job, and so protects nothing.

// isInCI reports whether a CI service has set its variable. Most set CI=true. CI=false overrides every service.
func isInCI() bool {
	if inCI, err := strconv.ParseBool(os.Getenv("CI")); err == nil {
		return inCI
	}
	return os.Getenv("CI") == "woodpecker" ||
		os.Getenv("TF_BUILD") == "True" || // Azure Pipelines
		os.Getenv("CODEBUILD_CI") == "true" // AWS CodeBuild
}

// rejectNewStoreInCI returns ErrMisconfigured if a CI job is about to create a SQLite store.
func rejectNewStoreInCI(ctx context.Context, store storeurl.Address) error {
	if !isInCI() || store.Exists(ctx) {
		return nil
	}
	return driver.Errorf(driver.ErrMisconfigured,
		"this is a CI job, so Pawl creates no SQLite store: "+
			"a new runner would start without it, and run everything again; "+
			"use a server, or a PostgreSQL or MongoDB store, that all jobs share; "+
			"only for a test, or once on a disk that lasts, set CI=false for this one command")
}

// warnOfEmptyStoreInCI warns if a CI job uses a SQLite store without operations. On a runner that keeps its disk, that
// happens once. On one that doesn't, it happens in every job, and the store protects nothing.
func (c *runCommand) warnOfEmptyStoreInCI(ctx context.Context, b backend) {
	if !isInCI() || !c.opensSQLite() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	list, err := b.Operations(ctx, admin.Filter{Limit: 1})
	if err != nil || len(list.Operations) > 0 { // the run itself reports a broken store
		return
	}
	surviveBrokenPipe() // a warning must not end the run
	display.Warn("this CI job's SQLite store has no earlier runs; if each job gets a new disk, a rerun starts the " +
		"command again; use a server, or a PostgreSQL or MongoDB store, that all jobs share")
}

func (c *runCommand) opensSQLite() bool {
	if server, err := c.serverURL(); err != nil || server != "" {
		return false
	}
	store, err := c.address()
	return err == nil && store.Path != ""
}
