package console

import (
	"cmp"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

// timeline is the history of an operation. It shows only what the store has recorded, which doesn't include the times of calls.
type timeline struct {
	Steps  []step
	Phases []phase
}

// line is an event in words. Only Text has Pawl's own.
type line struct{ Who, Text, Said, Tone string }

type step struct {
	line
	By       named
	At, Last time.Time
	Day      string        // if it isn't that of the step before
	After    time.Duration // since the step before
	Repeats  int
}

// phase is a bar of the picture. Positions are percentages.
type phase struct {
	Name, Tone string
	Length     time.Duration
	Open       bool // it still lasts
	X, Width   float64
}

func timelineOf(s access.Story, names map[string]string, zone *time.Location) timeline {
	t := timeline{Steps: stepsOf(s.Events, names, zone)}
	if s.Status != 0 {
		t.Phases = phasesOf(s)
	}
	return t
}

// stepsOf takes the display names of people, by their principals.
func stepsOf(events []admin.Event, names map[string]string, zone *time.Location) (steps []step) {
	day := func(t time.Time) string { return t.In(zone).Format("2 Jan 2006") }
	for i, e := range events {
		if i > 0 && (e.What == "approved" && events[i-1].What == "answered" || e.What == "revoked" && lineOf(events[i-1]).Tone == "end") {
			continue // the same write as the answer
		}
		next := step{line: lineOf(e), At: e.At, Last: e.At, Day: day(e.At)}
		next.By = named{Name: cmp.Or(names[next.Who], next.Who), Principal: next.Who}
		if len(steps) > 0 {
			last := &steps[len(steps)-1]
			if last.line == next.line {
				last.Repeats, last.Last = last.Repeats+1, e.At
				continue
			}
			if next.After = e.At.Sub(last.Last); next.Day == day(last.At) {
				next.Day = ""
			}
		}
		steps = append(steps, next)
	}
	return steps
}

func lineOf(e admin.Event) line {
	switch e.What {
	case "asked":
		return line{e.Source, "asked for approval", e.Reason, ""}
	case "answered":
		return answerLine(e)
	case "withdrawn":
		return line{e.Source, "withdrew the request", e.Reason, "end"}
	case "voided":
		return line{e.Source, "voided an answer", e.Reason, ""}
	case "expired":
		return line{"", "The request expired", e.Reason, ""}
	case "approved":
		return line{e.Source, "approved this", e.Reason, ""}
	case "admitted":
		return line{Text: "The operation started"}
	case "takeover":
		return line{Text: "Recovery took over"}
	case "another call":
		return line{Text: "A worker got permission to call the provider again, with the same key"}
	case "hand over":
		return line{"", "Pawl left the outcome to a person", e.Reason, "ask"}
	case "resolution":
		return line{e.Source, "recorded it as " + e.Outcome, e.Reason, ""}
	case "report", "observation":
		return reportLine(e)
	case "succeeded":
		return line{Text: "The outcome is succeeded", Tone: "done"}
	case "failed":
		return line{Text: "The outcome is failed", Tone: "end"}
	case "revoked":
		return line{e.Source, "revoked the grant", e.Reason, "end"}
	}
	return line{e.Source, e.What, e.Reason, ""}
}

func answerLine(e admin.Event) line {
	l := line{e.Source, "approved this", e.Reason, ""}
	if e.Outcome != rules.EntryYes {
		l.Text, l.Tone = "denied this", "end"
	}
	if e.Own {
		l.Text += " as its asker"
	}
	if e.Effect != "" {
		l.Text += ", which " + e.Effect
	}
	return l
}

func reportLine(e admin.Event) line {
	l := line{e.Source, "reported " + cmp.Or(map[string]string{"succeeded": "a success", "failed": "a failure"}[e.Outcome], "no outcome"), e.Reason, ""}
	if e.What == "report" {
		l.Who, l.Text = "", "A worker "+l.Text
	}
	switch {
	case rules.EffectMarks(e.Effect):
		l.Text, l.Tone = l.Text+", which Pawl "+e.Effect, "bad"
	case beginsConflict(e):
		l.Tone = "bad"
	case e.Effect == "logged":
		l.Text += ", which changed nothing"
	case e.Effect == "duplicate":
		l.Text += ", which was known"
	}
	return l
}

func beginsConflict(e admin.Event) bool {
	return e.What == "observation" && e.Effect == "applied" && e.Outcome == "succeeded" &&
		rules.IsMismatch(e.Reason)
}

// phaseAfter returns the phase that an event begins, or the zero value.
func phaseAfter(e admin.Event) phase {
	switch {
	case e.What == "asked":
		return phase{Name: "Waiting for approval", Tone: "ask"}
	case e.What == "approved":
		return phase{Name: "Approved, not started", Tone: "live"}
	case e.What == "admitted":
		return phase{Name: "Started", Tone: "live"}
	case e.What == "takeover":
		return phase{Name: "In recovery", Tone: "live"}
	case e.What == "hand over", beginsConflict(e):
		return phase{Name: "Waiting for a person", Tone: "ask"}
	}
	return phase{}
}

// phasesOf draws the time until the outcome to scale. A phase that would be too thin gets the least width.
func phasesOf(s access.Story) (phases []phase) {
	const least = 1.0
	end := cmp.Or(s.Operation.SettledAt, s.Now)
	for _, e := range s.Events {
		next, n := phaseAfter(e), len(phases)
		if next.Name == "" || n > 0 && phases[n-1].Name == next.Name {
			continue
		}
		next.Length, next.Open = max(0, end.Sub(e.At)), s.Operation.SettledAt.IsZero()
		if n > 0 {
			phases[n-1].Length, phases[n-1].Open = phases[n-1].Length-next.Length, false
		}
		phases = append(phases, next)
	}
	if len(phases) < 2 {
		return nil
	}
	x, scale := 0.0, (100-least*float64(len(phases)))/float64(max(end.Sub(s.Events[0].At), 1))
	for i := range phases {
		phases[i].X, phases[i].Width = x, least+scale*float64(phases[i].Length)
		x += phases[i].Width
	}
	return phases
}
