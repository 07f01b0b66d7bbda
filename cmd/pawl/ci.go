package main

import (
	"context"
	"os"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
)

// warnOfEmptyStoreInCI warns if a CI job uses a SQLite store without operations. On a runner that keeps its disk, that
// happens once. On one that doesn't, it happens in every job, and the store protects nothing.
func (c *runCommand) warnOfEmptyStoreInCI(ctx context.Context, b backend) {
	inCI, _ := strconv.ParseBool(os.Getenv("CI")) // any other value is false
	if !inCI || !c.opensSQLite() {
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

// warnOfUnexpandedKey warns if the key has a shell's substitution. Without a shell, as in systemd's ExecStart, such a
// key never changes, so a scheduled job runs once, and then only reports that success.
func (c *runCommand) warnOfUnexpandedKey() {
	for _, start := range []string{"$(", "${", "`"} {
		if strings.Contains(c.Key, start) {
			surviveBrokenPipe() // a warning must not end the run
			display.Warn("the key contains " + start + ", which no shell has expanded; if the key should change " +
				"between runs, start pawl from a shell script, or the command runs only once")
			return
		}
	}
}
