package rules_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

// TestDiagramOfStatuses: the manual's diagram has each change of a status that the rules can make, and no other.
func TestDiagramOfStatuses(t *testing.T) {
	var events []report
	for _, kind := range []rules.OutcomeType{
		rules.OutcomeUnknown, rules.OutcomeSucceeded, rules.OutcomeFailed, rules.OutcomeNotSent, rules.OutcomeAbsent,
	} {
		resolve := func(r *row) error {
			resolution := rules.Resolution{Outcome: outcome(kind, "a"), By: "carol", MayStillRun: true}
			return r.apply(rules.Resolve(r.Operation, resolution, r.LeaseUntil))
		}
		events = append(events,
			reportByOwner1(kind, "a"), reportByOwner2(kind, "a"), webhook(kind, "a", true), webhook(kind, "a", false),
			resolve)
	}
	events = append(events, func(r *row) error {
		doubt := rules.Outcome{Reason: "in doubt"}
		return r.apply(rules.Escalate(r.Operation, rules.OwnerOf(r.Operation), doubt, r.now))
	})

	possible := map[string]bool{}
	for from := driver.Admitted; from <= driver.Revoked; from += 10 {
		for permits := range 3 {
			for _, event := range events {
				r := takenOverRow(permits)
				r.Status = from
				_ = event(r) // a refusal changes nothing
				if r.Status != from {
					possible[from.String()+" to "+r.Status.String()] = true
				}
			}
		}
	}
	if diff := cmp.Diff(possible, diagramTransitions(t)); diff != "" {
		t.Errorf("docs/concepts.md differs from the rules (-rules +diagram):\n%s", diff)
	}
}

// diagramTransitions reads the arrows of the diagram. An arrow at a box stands for one at each status in it.
func diagramTransitions(t *testing.T) map[string]bool {
	_, diagram, _ := strings.Cut(pagetest.Read(t, "../../docs/concepts.md"), "```mermaid\nstateDiagram-v2\n")
	diagram, _, _ = strings.Cut(diagram, "```")
	boxes := map[string][]string{}
	for _, box := range regexp.MustCompile(`state ".*" as (\w+) \{\n *(\w+) --> (\w+):.*\n *\}`).
		FindAllStringSubmatch(diagram, -1) {
		boxes[box[1]] = box[2:]
	}
	statuses := func(name string) []string {
		if inside, ok := boxes[name]; ok {
			return inside
		}
		return []string{name}
	}
	drawn := map[string]bool{}
	for _, arrow := range regexp.MustCompile(`(?m)^ *(\w+) --> (\w+)`).FindAllStringSubmatch(diagram, -1) {
		for _, from := range statuses(arrow[1]) {
			for _, to := range statuses(arrow[2]) {
				drawn[from+" to "+to] = true
			}
		}
	}
	return drawn
}
