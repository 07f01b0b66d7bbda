package desktop

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// shownFor returns the notifications that a function causes.
func shownFor(t *testing.T, calls func(*Notifier)) (shown []string) {
	synctest.Test(t, func(*testing.T) {
		n := start(func(_ context.Context, title, body string) error {
			shown = append(shown, title+" | "+strings.TrimSuffix(body, ". To review, run: pawl approvals --watch"))
			return nil
		}, slog.New(slog.DiscardHandler))
		calls(n)
		time.Sleep(time.Hour)
		n.Close()
	})
	return shown
}

func TestBurstIsOneNotification(t *testing.T) {
	got := shownFor(t, func(n *Notifier) {
		for _, tool := range strings.Fields("write write edit move remove copy write") {
			n.Waiting(tool)
			time.Sleep(burstGap / 2)
		}
		time.Sleep(time.Minute)
		n.Waiting("later")
	})
	want := []string{
		"Pawl: 7 tool calls need your approval | The agent calls write, edit, move, and more",
		"Pawl: a tool call needs your approval | The agent calls later",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEndlessBurstIsStillShown(t *testing.T) {
	got := shownFor(t, func(n *Notifier) {
		for range 600 { // a minute
			n.Waiting("write")
			time.Sleep(100 * time.Millisecond)
		}
	})
	if len(got) < 5 || len(got) > 10 {
		t.Errorf("got %d notifications", len(got))
	}
}

func TestToolNameIsSanitized(t *testing.T) {
	got := shownFor(t, func(n *Notifier) { n.Waiting("<b>\"\\’$(a)`&\n" + strings.Repeat("x", 1000)) })
	want := "Pawl: a tool call needs your approval | The agent calls _b______a____" + strings.Repeat("x", 27)
	if diff := cmp.Diff([]string{want}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestDesktopThatHangsDelaysNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n := start(func(ctx context.Context, _, _ string) error {
			<-ctx.Done()
			return errors.New("no response")
		}, slog.New(slog.NewTextHandler(&log, nil)))
		begun := time.Now()
		for range 58 {
			n.Waiting("write")
			time.Sleep(time.Second)
		}
		n.Close()
		if elapsed := time.Since(begun); elapsed != 58*time.Second {
			t.Errorf("the calls and Close took %v", elapsed)
		}
		if strings.Count(log.String(), "no response") != 1 {
			t.Errorf("the log must have the error once:\n%s", &log)
		}
	})
}
