package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/terminal"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// The pace of pawl approvals --watch.
const (
	watchEvery = 500 * time.Millisecond
	retryEvery = time.Second

	// A request is on the screen this long before the person can answer it. After one has vanished, the person can
	// still be about to answer that one.
	leastShown         = 400 * time.Millisecond
	leastShownAfterOne = 2 * time.Second
)

const watchPrompt = "Approve this? Type yes or no, and optionally a reason. Enter skips: "

// watcher puts each request to the person at the terminal.
type watcher struct {
	*approvalsCommand
	skipped   map[string]time.Time // by operation: when the request was asked
	explained bool                 // why the person can't answer a request
	vanished  *wait.Stopwatch      // since a request ended while it was shown
	said      string               // the last line about the state of the watch
}

// watch runs until a signal or Ctrl-D. It ends with an error only if the command or the credential is wrong.
func (c *approvalsCommand) watch(ctx context.Context) error {
	if c.JSON || c.CSV || c.Open || c.ID != "" || c.Cursor != "" || c.periodFlags != (periodFlags{}) {
		return driver.Errorf(driver.ErrInvalid, "use --watch without --json, --csv, --open, --cursor, a period, or an ID")
	}
	if _, isTerminal := terminal.Width(); !isTerminal || !terminal.HasInput() {
		return driver.Errorf(driver.ErrInvalid, "--watch needs a terminal; in a script, use pawl approvals --json and pawl approve --seen")
	}
	w := &watcher{approvalsCommand: c, skipped: map[string]time.Time{}}
	for {
		err := w.connect(ctx)
		switch class := driver.ClassOf(err); {
		case errors.Is(err, errInputEnded):
			return nil
		case ctx.Err() != nil || class == driver.ErrInvalid || class == driver.ErrRefused:
			return err
		case err != nil:
			w.say(fmt.Sprintf("Cannot read the requests: %s. Pawl keeps trying; press Ctrl-C to stop.", err))
		}
		if !wait.Sleep(ctx, retryEvery) {
			return ctx.Err()
		}
	}
}

var errInputEnded = errors.New("the input has ended")

// say prints a line, unless it was the last one.
func (w *watcher) say(line string) {
	if line != w.said {
		display.Printf("%s\n", line)
	}
	w.said = line
}

// connect watches until an error. It returns nil if there is no store yet.
func (w *watcher) connect(ctx context.Context) error {
	f := w.orAgents()
	if f.unnamed() {
		w.say("Waiting for pawl mcp to create its store. Press Ctrl-C to stop.")
		return nil
	}
	return f.open(ctx, func(b backend) error {
		for {
			if err := w.round(ctx, b); err != nil {
				return err
			}
		}
	})
}

// round asks about the first request, or else pauses.
func (w *watcher) round(ctx context.Context, b backend) error {
	reading := wait.Start()
	list, err := w.waiting(ctx, b, w.filter())
	if err != nil {
		return err
	}
	for _, r := range list {
		if r.Seen != "" && !w.skipped[r.OperationID].Equal(r.AskedAt) {
			return w.ask(ctx, b, r.OperationID)
		}
		if r.Seen == "" && r.YourAnswer == "" && !w.explained {
			w.explained = true
			w.say(fmt.Sprintf("You can't answer %q: %s. Such requests are left out.", r.ID, r.Note))
		}
	}
	w.say("Waiting for requests. Press Ctrl-C to stop.")
	wait.Sleep(ctx, max(watchEvery, 4*reading.Elapsed())) // a long list must not keep the store busy
	return ctx.Err()
}

// ask shows one request, and sends the person's answer.
func (w *watcher) ask(ctx context.Context, b backend, operationID string) error {
	r, err := b.Review(ctx, operationID, w.from().Caller)
	if err != nil || r.Seen == "" {
		return err
	}
	w.said = ""
	if err := w.show(ctx, r); err != nil {
		return err
	}
	answer, why, err := w.awaitAnswer(ctx, b, r)
	if gone, ok := errors.AsType[goneError](err); ok {
		w.vanished = new(wait.Start())
		display.Printf("\n%s\n", gone)
		return nil
	}
	if err != nil {
		display.Printf("\n")
		return err
	}
	if answer == "" {
		w.skipped[r.OperationID] = r.AskedAt
		display.Printf("%q still waits. To answer it later, start this command again.\n", r.ID)
		return nil
	}
	_, report, err := w.answer(ctx, b, r, answer, why)
	if err != nil { // if the request still waits, it comes again
		display.Printf("Your answer to %q isn't confirmed: %s.\n", r.ID, err)
		return nil
	}
	return display.Raw(report.String())
}

// show prints a request, and then drops all that was typed before the person could have seen it.
func (w *watcher) show(ctx context.Context, r approvals.Review) error {
	display.Printf("\n=== Request ===\n")
	r.Seen = ""
	if err := w.printReview(r); err != nil {
		return err
	}
	pause := leastShown
	if w.vanished != nil {
		pause = max(pause, leastShownAfterOne-w.vanished.Elapsed())
	}
	if !wait.Sleep(ctx, pause) {
		return ctx.Err()
	}
	if err := terminal.Discard(); err != nil {
		return driver.Errorf(driver.ErrInvalid, "cannot use the terminal: %w", err)
	}
	display.Printf("\n")
	return nil
}

// goneError says that a request can no longer be answered as it was shown.
type goneError string

// Error returns a sentence for the person.
func (e goneError) Error() string { return string(e) }

// awaitAnswer returns "yes" or "no" with its reason, or "" if the person skips the request.
func (w *watcher) awaitAnswer(ctx context.Context, b backend, r approvals.Review) (answer, why string, _ error) {
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	following.Go(func() { cancel(w.follow(ctx, b, r)) })
	for {
		display.Printf(watchPrompt)
		line, err := terminal.ReadLine(ctx)
		switch {
		case ctx.Err() != nil:
			_ = terminal.Discard() // a half-typed answer must not reach the shell; show checks this call
			return "", "", context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return "", "", errInputEnded
		case err != nil:
			return "", "", driver.Errorf(driver.ErrInvalid, "cannot read from the terminal: %w", err)
		}
		word, reason, _ := strings.Cut(strings.TrimSpace(line), " ")
		if word == "" {
			return "", "", nil
		}
		word = strings.ToLower(strings.TrimRight(word, ",:"))
		if word == rules.EntryYes || word == rules.EntryNo {
			return word, strings.TrimSpace(reason), nil
		}
		display.Printf("Nothing was answered. Type the whole word yes or no.\n")
	}
}

// follow returns a goneError when a request is no longer as it was shown. It returns nil when ctx ends.
func (w *watcher) follow(ctx context.Context, b backend, shown approvals.Review) error {
	canceled := display.IsCanceled(shown)
	for wait.Sleep(ctx, watchEvery) {
		r, err := b.Review(ctx, shown.OperationID, w.from().Caller)
		switch {
		case driver.ClassOf(err) == driver.ErrNotFound:
			return goneError(fmt.Sprintf("%q is gone, and needs no answer.", shown.ID))
		case err != nil: // an answer reports the outage
		case r.Status != rules.RequestWaiting:
			return goneError(fmt.Sprintf("%q needs no answer anymore. Its status is %s.", r.ID, r.Status))
		case r.Seen != shown.Seen:
			return goneError(fmt.Sprintf("%q has changed since it was shown.", r.ID))
		case display.IsCanceled(r) && !canceled:
			canceled = true
			display.Printf("\n%s\n%s", display.CanceledRemark, watchPrompt)
		}
	}
	return nil
}
