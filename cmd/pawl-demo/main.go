// Command pawl-demo shows a double credit, and then how Pawl prevents it. It is the same demo as pawl demo, but
// compiles sooner, because it links only the library and SQLite.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"

	"github.com/pawl-go/pawl/internal/creditdemo"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pawl-demo:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt) // so that the demo removes its files
	defer stop()
	switch {
	case len(args) == 0:
		return creditdemo.Play(ctx)
	case len(args) == 3 && args[0] == "demo-server": // the demo starts its servers with these arguments
		return creditdemo.Serve(ctx, args[1], args[2])
	}
	return errors.New("this program takes no arguments; for the other demo, run pawl demo approvals")
}
