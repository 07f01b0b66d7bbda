package rules_test

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// afterSuccesses returns an operation after one reported success for each result.
func afterSuccesses(results ...string) driver.Operation {
	op := driver.Operation{ID: driver.OperationID{1}, Status: driver.Unknown, Permits: 1}
	for _, result := range results {
		success := rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte(result)}
		op = rules.Observe(op, rules.Observation{Outcome: success}, true, startTime).Next
	}
	return op
}

func TestPlaceholderIsNeverComparedWithARecord(t *testing.T) { // [M4]
	key := driver.OperationID{1}.String()
	for _, placeholder := range []string{
		key, `{"key":"` + key + `"}`, rules.UnencodableResult,
		"<not recorded: Refund>", `{"refund":"<not recorded: Refund>"}`, `["<not recorded: Refund>"]`,
	} {
		for _, results := range [][]string{{placeholder, "re_1"}, {"re_1", placeholder}} {
			if op := afterSuccesses(results...); op.Marks != 0 || string(op.Result) != "re_1" {
				t.Errorf("%q: the result is %s, with the marks %v", results, op.Result, op.Marks)
			}
		}
		if op := afterSuccesses(placeholder, key); string(op.Result) != placeholder {
			t.Errorf("another placeholder replaces %s", placeholder)
		}
		if afterSuccesses(placeholder, "re_1", "re_2").Marks != driver.Diverged {
			t.Errorf("after %s, two records aren't a suspected duplicate", placeholder)
		}
	}
}

func TestRecordWithAPlaceholderIsStillARecord(t *testing.T) { // [M4]
	const partial = `{"id":"re_1","url":"<not recorded: URL>"}`
	for second, isDuplicate := range map[string]bool{
		`{"id":"re_1","url":"https://provider.example/re_1"}`: false,
		`{"id":"re_2","url":"<not recorded: URL>"}`:           true,
		"re_2": true,
		"{}":   true,
	} {
		if op := afterSuccesses(partial, second); (op.Marks != 0) != isDuplicate || string(op.Result) != partial {
			t.Errorf("after %s, the result is %s, with the marks %v", second, op.Result, op.Marks)
		}
	}
}
