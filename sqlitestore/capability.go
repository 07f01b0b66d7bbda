package sqlitestore

import (
	"context"
	_ "embed" // for the schemas
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// capability is a part of the store with tables of its own. The rest works without them, unless its rule is on. See
// docs/internals/decisions/0013-add-new-tables-instead-of-changing-released-ones.md.
type capability struct {
	name   string
	tables []string
	schema string // creates them
	purge  string // the statement that deletes the rows of purged operations; optional
	rule   int    // the store's version from which each instance needs the tables; 0 if there is no rule
}

//go:embed capabilities/notices.sql
var noticesSchema string

func notices() capability {
	return capability{name: "notices", tables: []string{"pawl_notices"}, schema: noticesSchema, purge: "purge_notices"}
}

//go:embed capabilities/approvals.sql
var approvalsSchema string

const approvalsRule = 2

func approvals() capability {
	return capability{
		name: "approvals", tables: []string{"pawl_guarded_kinds", "pawl_requests"}, schema: approvalsSchema,
		purge: "purge_used_requests", rule: approvalsRule,
	}
}

//go:embed capabilities/counts.sql
var countsSchema string

const countsRule = 3

func counts() capability {
	return capability{name: "counts", tables: []string{"pawl_places"}, schema: countsSchema, rule: countsRule}
}

//go:embed capabilities/admin_log.sql
var adminLogSchema string

func adminLog() capability {
	return capability{name: rules.AdminLogName, tables: []string{"pawl_admin_log"}, schema: adminLogSchema}
}

//go:embed capabilities/retentions.sql
var retentionsSchema string

func retentions() capability {
	return capability{name: "retentions", tables: []string{"pawl_retentions"}, schema: retentionsSchema}
}

//go:embed capabilities/request_index.sql
var requestIndexSchema string

func requestIndex() capability {
	return capability{
		name: "indexed searches of approval requests", tables: []string{"pawl_request_index", "pawl_request_index_progress"},
		schema: requestIndexSchema, purge: "purge_used_index_rows",
	}
}

// capabilities returns all capabilities, the oldest first.
func capabilities() []capability {
	return []capability{notices(), approvals(), counts(), adminLog(), retentions(), requestIndex()}
}

func (h hooks) capabilities() []capability { return append(capabilities(), h.later...) }

// has reports whether the file has any of a capability's tables.
func (c *conn) has(ctx context.Context, part capability) (found bool, err error) {
	err = c.query(ctx, "find_tables", func(*row) { found = true }, list(part.tables))
	return found, err
}

// off returns the error of a capability without its tables.
func (c capability) off() error {
	return driver.Errorf(driver.ErrMisconfigured, "%s are off, because %s is missing; run pawl migrate", c.name, strings.Join(c.tables, ", "))
}

// obeys reports whether a capability has a rule that is on.
func (t *txn) obeys(c capability) bool { return c.rule > 0 && c.rule <= t.rule }

// lost returns the error of a rule without its tables.
func (c capability) lost() error {
	return driver.Errorf(driver.ErrMisconfigured, "the rule for %s is on, and %s is missing; restore a backup",
		c.name, strings.Join(c.tables, ", "))
}

// need returns an error if a capability is off. It looks each time, so that a repair needs no restart.
func (t *txn) need(c capability) error {
	if has, err := t.has(t.ctx, c); has || err != nil {
		return err
	}
	if t.obeys(c) {
		return c.lost()
	}
	return c.off()
}

// sortCapabilities returns the capabilities that are on and off. If a rule is on without its tables, it returns an
// error, because empty tables in their place would allow what the rule forbids.
func (t *txn) sortCapabilities(h hooks) (on, off []capability, err error) {
	for _, c := range h.capabilities() {
		switch has, err := t.has(t.ctx, c); {
		case err != nil:
			return nil, nil, err
		case has:
			on = append(on, c)
		case t.obeys(c):
			return nil, nil, c.lost()
		default:
			off = append(off, c)
		}
	}
	return on, off, nil
}

// addCapabilities creates the tables of the capabilities that are off.
func (t *txn) addCapabilities(h hooks) error {
	_, off, err := t.sortCapabilities(h)
	for _, c := range off {
		if err == nil {
			_, err = t.ExecContext(t.ctx, c.schema, nil)
		}
	}
	return err
}

// turnOn locks out all instances that don't know a rule, when the transaction commits.
func (t *txn) turnOn(rule int) error {
	t.rule = max(t.rule, rule)
	return t.agree(t.identity.Timings)
}

// ruled wraps the agreement of a store with a rule. The first release knows no Version, but it decodes this text again
// whenever it changes. Before isn't a time, so each of its calls fails with an error that quotes the sentence.
const ruled = `{"Version":%d,"Former":[{"Before":"` + unknownRule + `"}],"Agreement":%s}`

const unknownRule = "a rule is on that this version of Pawl doesn't know; upgrade Pawl"

// encode returns the text that the store keeps. rule is the newest rule that is on, or 0.
func (a agreement) encode(rule int) (string, error) {
	text, err := json.Marshal(a)
	if rule > 0 {
		return fmt.Sprintf(ruled, rule, text), err
	}
	return string(text), err
}

// decode reverses encode. It refuses a rule that this program doesn't know.
func decode(text string, h hooks) (a agreement, rule int, err error) {
	wrapped := struct {
		Version   int
		Agreement json.RawMessage
	}{Agreement: []byte(text)}
	err = json.Unmarshal([]byte(text), &wrapped)
	if rule = wrapped.Version; rule != 0 && !slices.ContainsFunc(h.capabilities(), func(c capability) bool { return c.rule == rule }) {
		return a, 0, driver.Errorf(driver.ErrMisconfigured, "the tables have the version %d: "+unknownRule, rule)
	}
	if err == nil {
		err = json.Unmarshal(wrapped.Agreement, &a)
	}
	if err != nil {
		return a, 0, fmt.Errorf("the store's timings: %w", err)
	}
	return a, rule, nil
}
