package pgstore

import (
	"context"
	_ "embed" // for the schemas
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// capability is a part of the store with tables of its own. The rest works without them, unless its rule is on. See
// docs/internals/decisions/0013-add-new-tables-instead-of-changing-released-ones.md.
type capability struct {
	name   string
	tables []string
	schema string // creates them
	purge  string // deletes the rows of the operations in chosen.ids; optional
	rule   int    // the store's version from which each instance needs the tables; 0 if there is no rule
}

//go:embed capabilities/notices.sql
var noticesSchema string

//go:embed capabilities/approvals.sql
var approvalsSchema string

//go:embed capabilities/counts.sql
var countsSchema string

//go:embed capabilities/admin_log.sql
var adminLogSchema string

//go:embed capabilities/retentions.sql
var retentionsSchema string

const (
	adminLog      = rules.AdminLogName
	notices       = "notices"
	approvals     = "approvals"
	approvalsRule = 2
	counts        = "counts"
	countsRule    = 3
	retentions    = "retentions"
)

// capabilities returns all capabilities, the oldest first.
func capabilities() []capability {
	return []capability{{
		name: notices, tables: []string{"notices"}, schema: noticesSchema,
		purge: "DELETE FROM pawl.notices WHERE operation_id = ANY ((SELECT c.ids FROM chosen AS c)::uuid[])",
	}, {
		name: approvals, tables: []string{"guarded_kinds", "requests"}, rule: approvalsRule,
		schema: approvalsSchema + indexesOf("requests"),
		purge:  "DELETE FROM pawl.requests WHERE id = ANY ((SELECT c.ids FROM chosen AS c)::uuid[])",
	}, {
		name: counts, tables: []string{"places"}, schema: countsSchema, rule: countsRule,
	}, {
		name: adminLog, tables: []string{"admin_log"}, schema: adminLogSchema,
	}, {
		name: retentions, tables: []string{"retentions", "expiring"}, schema: retentionsSchema,
	}}
}

// tables returns the names of all tables that this program knows.
func (s *Store) tables() []string {
	names := baseTables()
	for _, c := range s.capabilities {
		names = append(names, c.tables...)
	}
	return names
}

// separate moves what is wrong with the tables of capabilities to v.off, so that it doesn't stop the store.
func (v *server) separate(all []capability) {
	v.off = map[string]string{}
	for _, c := range all {
		for _, table := range c.tables {
			switch {
			case !slices.Contains(v.tables, table):
				v.off[c.name] = "the table " + table + " is missing; run pawl migrate as the owner of the other tables"
			case slices.Contains(v.forbidden, table):
				v.off[c.name] = "the role may not read and write the table " + table + "; " + grantRights
			case slices.Contains(v.secured, table):
				v.off[c.name] = "row-level security applies to the role in the table " + table + "; " + endRowSecurity
			}
		}
	}
	optional := func(table string) bool { return !slices.Contains(baseTables(), table) }
	v.forbidden, v.secured = slices.DeleteFunc(v.forbidden, optional), slices.DeleteFunc(v.secured, optional)
}

// lacks returns an error if a capability is off.
func (v server) lacks(name string) error {
	if why := v.off[name]; why != "" {
		return misconfigured("%s are off, because %s", name, why)
	}
	return nil
}

// present asks the server which capabilities are off now, so that a repair needs no restart.
func (s *Store) present(ctx context.Context) (server, error) {
	return call(ctx, s, driver.ErrUnavailable, s.examine)
}

// need returns an error if a capability is off.
func (s *Store) need(ctx context.Context, name string) error {
	v, err := s.present(ctx)
	if err != nil {
		return err
	}
	return v.lacks(name)
}

// purging returns a statement that deletes operations, so that it also deletes their rows in the capabilities that are on.
func (s *Store) purging(name string, v server) string {
	more := ""
	for _, c := range s.capabilities {
		if c.purge != "" && v.off[c.name] == "" {
			more += fmt.Sprintf(", of_%s AS (%s)", c.name, in(s.options.Schema, c.purge))
		}
	}
	return strings.Replace(s.sql[name], "/* capabilities */", more, 1)
}

// newest returns the highest version of a store whose rules this instance knows and can read, and why it can't use
// the next one.
func (s *Store) newest(v server) (version int, obstacle string) {
	version = 1
	for _, c := range s.capabilities {
		if c.rule > 0 && v.off[c.name] != "" {
			return version, fmt.Sprintf("the rule for %s is on, and this instance can't use its tables %s; restore a backup if they are lost, or else %s, and restart",
				c.name, strings.Join(c.tables, ", "), grantRights)
		}
		version = max(version, c.rule)
	}
	return version, "a rule is on that this version of Pawl doesn't know; upgrade Pawl"
}

// assumed returns the server as this instance's statements were built for it. Only TakePlace reads the table of counts, and it
// fails without that table. So an instance that started before the migration can obey their rule without a restart.
func (s *Store) assumed() server {
	v := s.server
	v.off = maps.Clone(v.off)
	delete(v.off, counts)
	return v
}

// obeys returns an error unless this instance can apply all rules of a store with this version.
func (s *Store) obeys(v server, version int) error {
	if newest, obstacle := s.newest(v); version < 1 || version > newest {
		return misconfigured("the tables have the version %d: %s", version, obstacle)
	}
	return nil
}

// turnOn locks out all instances that can't apply a rule, and writes the rule's rows. When it returns, each admission obeys them.
func (s *Store) turnOn(ctx context.Context, rule int, rows ...step) error {
	if newest, _ := s.newest(s.assumed()); rule > newest {
		return misconfigured("the rule's tables were missing or forbidden when this instance started; do what pawl check says, and restart")
	}
	raise := step{sql: s.sql["raise_version"], args: []any{rule}, row: func(pgx.Rows) error { return nil }}
	return s.change(ctx, ordinary, raise, func() []step { return append(s.lockOperations(), rows...) })
}

// lockOperations returns the statements that wait for the admissions in flight, and block later ones until the transaction ends.
func (s *Store) lockOperations() []step {
	return []step{{sql: s.sql["await_index_build"]}, {sql: s.sql["lock_operations"]}}
}
