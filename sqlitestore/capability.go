package sqlitestore

import (
	"context"
	_ "embed" // for the schemas
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit/namedsql"
	"github.com/pawl-go/pawl/internal/storekit/storemove"
)

// A capability is an optional feature with its own tables. If they are missing, only that feature is disabled.
//
// Some capabilities have a rule: data that forbids admissions, such as the kinds that require approval. An
// instance that ignored a rule would allow too much. Enabling a rule therefore raises the store's schema version,
// which locks out older versions of Pawl and makes the capability's tables required. See
// docs/internals/decisions/19-schema-changes.md.
type capability struct {
	name        string
	tables      []string
	schema      string        // the SQL that creates the tables
	purge       namedsql.Name // optional statement that deletes the rows that belong to purged operations
	ruleVersion int           // the schema version that enables its rule; 0 if it has no rule
}

//go:embed capabilities/notifications.sql
var notificationsSchema string

func notificationsCapability() capability {
	return capability{
		name: "notices", tables: []string{"pawl_notices"}, schema: notificationsSchema, purge: "purge_notifications",
	}
}

//go:embed capabilities/approvals.sql
var approvalsSchema string

const approvalsVersion = 2

func approvalsCapability() capability {
	return capability{
		name: "approvals", tables: []string{"pawl_guarded_kinds", "pawl_requests"}, schema: approvalsSchema,
		purge: "purge_used_requests", ruleVersion: approvalsVersion,
	}
}

//go:embed capabilities/quota.sql
var quotasSchema string

const quotasVersion = 3

func quotasCapability() capability {
	return capability{
		name: "counts", tables: []string{"pawl_places"}, schema: quotasSchema, ruleVersion: quotasVersion,
	}
}

//go:embed capabilities/audit_log.sql
var auditLogSchema string

func adminLogCapability() capability {
	return capability{name: auditlog.AdminLogName, tables: []string{"pawl_admin_log"}, schema: auditLogSchema}
}

//go:embed capabilities/retention.sql
var retentionsSchema string

func retentionsCapability() capability {
	return capability{name: "retentions", tables: []string{"pawl_retentions"}, schema: retentionsSchema}
}

//go:embed capabilities/request_index.sql
var requestIndexSchema string

func requestIndexCapability() capability {
	return capability{
		name:   "indexed searches of approval requests",
		tables: []string{"pawl_request_index", "pawl_request_index_progress"},
		schema: requestIndexSchema,
		purge:  "purge_used_index_rows",
	}
}

//go:embed capabilities/operation_index.sql
var operationIndexSchema string

func operationIndexCapability() capability {
	return capability{
		name:   "indexed searches for duplicate operations",
		tables: []string{"pawl_operation_index", "pawl_operation_index_progress"},
		schema: operationIndexSchema,
		purge:  "purge_operation_index_rows",
	}
}

// capabilities returns all capabilities, oldest first.
func capabilities() []capability {
	return []capability{
		notificationsCapability(), approvalsCapability(), quotasCapability(),
		adminLogCapability(), retentionsCapability(), requestIndexCapability(), operationIndexCapability(),
	}
}

func (h hooks) capabilities() []capability { return append(capabilities(), h.futureCapabilities...) }

// hasTables reports whether the file has any of a capability's tables.
func (c *conn) hasTables(ctx context.Context, feature capability) (found bool, err error) {
	err = c.query(ctx, "find_tables", func(*row) { found = true }, jsonList(feature.tables))
	return found, err
}

// disabledError returns the error for an optional capability whose tables are missing.
func (c capability) disabledError() error {
	verb := "is"
	if len(c.tables) > 1 {
		verb = "are"
	}
	return driver.Errorf(driver.ErrMisconfigured, "%s are off, because %s %s missing; run pawl migrate",
		c.name, strings.Join(c.tables, " and "), verb)
}

// isRequired reports whether the store's schema version requires the capability's tables.
func (t *txn) isRequired(c capability) bool {
	return c.ruleVersion > 0 && c.ruleVersion <= t.schemaVersion
}

// lostTablesError returns the error for a required capability whose tables are missing.
func (c capability) lostTablesError() error {
	return driver.Errorf(driver.ErrMisconfigured, "the rule for %s is on, and %s is missing; restore a backup",
		c.name, strings.Join(c.tables, ", "))
}

// requireCapability returns an error if the capability's tables are missing. It doesn't cache the result, so that a
// migration takes effect without a restart.
func (t *txn) requireCapability(c capability) error {
	if has, err := t.hasTables(t.ctx, c); has || err != nil {
		return err
	}
	if t.isRequired(c) {
		return c.lostTablesError()
	}
	return c.disabledError()
}

// partitionCapabilities returns the capabilities whose tables exist (on) and those whose tables don't (off). It
// returns an error if required tables are missing, because recreating them empty would lift their restrictions.
func (t *txn) partitionCapabilities(h hooks) (on, off []capability, err error) {
	for _, c := range h.capabilities() {
		switch has, err := t.hasTables(t.ctx, c); {
		case err != nil:
			return nil, nil, err
		case has:
			on = append(on, c)
		case t.isRequired(c):
			return nil, nil, c.lostTablesError()
		default:
			off = append(off, c)
		}
	}
	return on, off, nil
}

// addCapabilities creates the missing tables of optional capabilities.
func (t *txn) addCapabilities(h hooks) error {
	_, off, err := t.partitionCapabilities(h)
	for _, c := range off {
		if err == nil {
			_, err = t.ExecContext(t.ctx, c.schema, nil)
		}
	}
	return err
}

// enableRule raises the schema version to at least version. When the transaction commits, instances that
// don't support that version's rule are locked out, even if they are running.
func (t *txn) enableRule(version int) error {
	t.schemaVersion = max(t.schemaVersion, version)
	return t.saveTimings(t.identity.Timings)
}

// versionedFormat wraps the stored timings once the schema version has been raised. It is designed to lock out
// version 0.1, which ignores Version but decodes this JSON whenever it changes. Before isn't a valid time, so
// every call of version 0.1 fails with an error that quotes unknownVersionMessage.
const versionedFormat = `{"Version":%d,"Former":[{"Before":"` + unknownVersionMessage + `"}],"Agreement":%s}`

// unknownVersionMessage is stored in the file, as part of versionedFormat.
const unknownVersionMessage = "a rule is on that this version of Pawl doesn't know; upgrade Pawl"

// encode returns the value of pawl_meta.timings. version is the schema version, or 0 if it was never raised.
func (a storedTimings) encode(version int) (string, error) {
	text, err := json.Marshal(a)
	if version > 0 {
		return fmt.Sprintf(versionedFormat, version, text), err
	}
	return string(text), err
}

// decodeTimings reverses encode. It returns ErrMisconfigured for a schema version that this build doesn't support, and
// for a store that has moved.
func decodeTimings(text string, h hooks) (a storedTimings, version int, err error) {
	wrapped := struct {
		Version   int
		Agreement json.RawMessage
		MovedTo   string // written by pawl migrate --from
	}{Agreement: []byte(text)}
	err = json.Unmarshal([]byte(text), &wrapped)
	if wrapped.MovedTo != "" { // [A15]
		return a, 0, &driver.Error{
			Class: driver.ErrMisconfigured,
			Text:  storemove.StoreMovedMessage(wrapped.MovedTo),
			Cause: storemove.ErrSealed,
		}
	}
	if version = wrapped.Version; version != 0 && version != rules.PausedVersion &&
		!slices.ContainsFunc(h.capabilities(), func(c capability) bool { return c.ruleVersion == version }) {
		return a, 0, driver.Errorf(driver.ErrMisconfigured,
			"the tables have the version %d: "+unknownVersionMessage, version)
	}
	if err == nil {
		err = json.Unmarshal(wrapped.Agreement, &a)
	}
	if err != nil {
		return a, 0, fmt.Errorf("the store's timings: %w", err)
	}
	return a, version, nil
}
