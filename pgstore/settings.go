package pgstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl/driver"
)

// setting is a setting of a session that Pawl depends on. Pawl sets it on each connection.
type setting struct {
	name  string
	value string
	use   use
}

// use says what a setting is for.
type use uint8

const (
	guarantee use = iota // each statement compares it again [A11]; also for the caller's own statements in InTx
	meaning              // the same, but only for Pawl's own statements
	required             // Pawl can't or mustn't set it, so it must be right already; each statement compares it
	comfort              // against outages and slowness
)

// The settings that need more than their value.
const (
	durability = "synchronous_commit" // remote_apply is stronger than on, and stays
	readOnly   = "default_transaction_read_only"
)

// needed returns the settings that Pawl needs. bound is the longest admission.
func needed(version int, bound time.Duration) []setting {
	milliseconds := func(d time.Duration) string { return strconv.FormatInt(max(1, d.Milliseconds()), 10) }
	list := []setting{
		{"client_encoding", "UTF8", guarantee},                           // different bytes are different grants [A5]
		{"default_transaction_isolation", "read committed", guarantee},   // the loser of a race gets no row, not an error
		{durability, "on", guarantee},                                    // an acknowledged commit is durable [A3]
		{"client_min_messages", "warning", guarantee},                    // shows that a wait for a standby was canceled [A3]
		{"statement_timeout", milliseconds(bound - bound/10), guarantee}, // an admission ends before a purge can hurt it [P1]
		{"search_path", "pg_catalog", meaning},                           // no functions and operators of others
		{"row_security", "off", meaning},                                 // an error instead of missing rows
		{"session_replication_role", "origin", required},                 // all constraints count [A2]
		{"zero_damaged_pages", "off", required},                          // it loses rows, and their grants could be used again [A2]
		{"fsync", "on", required},                                        // an acknowledged commit survives a crash [A3]
		{"full_page_writes", "on", required},                             // so does each page [A3]
		{readOnly, "off", required},                                      // a copy of a frozen database can be in use [A1]

		{"idle_in_transaction_session_timeout", milliseconds(bound), comfort},
		{"idle_session_timeout", "0", comfort},
		{"lock_timeout", "0", comfort},
		{"jit", "off", comfort},
		// Planning takes longer than the rest of an admission, so plans are kept. One that was made while a table was
		// empty must not read the whole table later.
		{"plan_cache_mode", "force_generic_plan", comfort},
		{"enable_seqscan", "off", comfort},
		{"enable_nestloop", "off", comfort},
	}
	if version >= 170000 {
		list = append(list, setting{"transaction_timeout", milliseconds(bound), guarantee})
	}
	return list
}

// withoutTimeouts returns the settings for an operator's statement that can take longer than an admission may.
func (s *Store) withoutTimeouts() []setting {
	list := []setting{{name: "statement_timeout", value: "0"}, {name: "lock_timeout", value: "0"}}
	if s.server.version >= 170000 {
		list = append(list, setting{name: "transaction_timeout", value: "0"})
	}
	return list
}

// shown returns the name of the setting for Pawl's transactions, which isn't always their default.
func (p setting) shown() string { return strings.TrimPrefix(p.name, "default_") }

// compared returns the expression that reads the setting, and the value that it must have.
func (p setting) compared() (read, want string) {
	read = "current_setting('" + p.name + "')"
	if p.name == durability {
		return "replace(" + read + ", 'remote_apply', 'on')", "on"
	}
	return read, p.value
}

// set returns the statement that changes settings, for the present transaction or for the session.
func (s *Store) set(list []setting, local bool) step {
	names, values := []string{}, []string{}
	for _, p := range list {
		if p.use != required {
			names, values = append(names, p.name), append(values, p.value)
		}
	}
	return step{sql: s.sql["set"], args: []any{names, values, local}}
}

// prepare sets the settings for the present transaction, notes how the server spells them, and builds all
// statements with that.
func (s *Store) prepare(ctx context.Context, on session) error {
	s.settings = needed(s.server.version, s.identity.Timings.AdmissionBound)
	if s.durable {
		s.settings = slices.DeleteFunc(s.settings, func(p setting) bool { return p.name == "fsync" || p.name == "full_page_writes" })
	}
	set, i := s.set(s.settings, true), -1
	set.row = func(rows pgx.Rows) error {
		for i++; s.settings[i].use == required; i++ { // it wasn't set
		}
		return rows.Scan(&s.settings[i].value)
	}
	if err := on.run(ctx, set); err != nil {
		return err
	}
	usual := s.usualSettings()
	var given, others []string
	triggered := true // if in doubt
	if s.server.catalogs {
		if err := on.run(ctx, step{sql: s.sql["given"], row: func(rows pgx.Rows) error { return rows.Scan(&given, &others, &triggered) }}); err != nil {
			return err
		}
	}
	shared := s.server.pooled || triggered || s.options.AfterConnect != nil
	s.ours = step{sql: "SELECT " + assign(s.settings, "true")}
	s.usual, s.lending = step{sql: "SELECT " + assign(usual, "true")}, s.newLending(usual, shared, given, others)
	s.frame = s.newFrame()
	s.load()
	s.pin = s.set(s.settings, false)
	return nil
}

// usualNames are the settings that the caller's own statements in InTx keep. The server shows an unknown one as "".
func usualNames() []string {
	names := []string{"statement_timeout", "transaction_timeout"}
	for _, p := range needed(0, 0) {
		if p.use == meaning || p.use == comfort {
			names = append(names, p.name)
		}
	}
	return names
}

// usualSettings returns the settings for the caller's own statements. Of Pawl's time limits and the operator's, the
// shorter ones apply. It notes the limit for the whole function, because the server can't shorten one that has begun.
func (s *Store) usualSettings() (usual []setting) {
	bound := s.identity.Timings.AdmissionBound
	s.longestFunction = bound
	for i, name := range usualNames() {
		value := s.server.usual[i]
		limit := durationOf(value)
		switch name {
		case "transaction_timeout":
			s.longestFunction = min(bound, cmp.Or(limit, bound))
		case "statement_timeout":
			if limit > 0 && limit < bound-bound/10 {
				usual = append(usual, setting{name: name, value: value})
			}
		default:
			usual = append(usual, setting{name: name, value: value})
		}
	}
	return usual
}

// durationOf reads a time limit as the server shows it, such as 1500ms or 2min. It returns 0 for none, and for days.
func durationOf(value string) time.Duration {
	d, _ := time.ParseDuration(strings.Replace(value, "min", "m", 1))
	return d
}

// conditions returns the SQL that reads the settings, and the condition that each statement checks: it is
// this store, all instances still agree on what this one read, it knows all rules, and the settings are right. One
// comparison of arrays takes a tenth of the time of one for each setting.
func (s *Store) conditions() (settings, session string) {
	var all, read, want []string
	for _, p := range s.settings {
		expression, value := p.compared()
		all = append(all, expression)
		if p.use != comfort {
			read = append(read, expression)
			want = append(want, "'"+strings.ReplaceAll(value, "'", "''")+"'")
		}
	}
	if s.replicated { // [A3] commits must wait for a standby
		read, want = append(read, "(current_setting('synchronous_standby_names') <> '')::text"), append(want, "'true'")
	}
	newest, _ := s.newest(s.assumed())
	return "ARRAY[" + strings.Join(all, ", ") + "]::text[]",
		fmt.Sprintf("m.store_id = '%x' AND m.revision - m.version = %d AND m.version <= %d AND ARRAY[%s]::text[] = ARRAY[%s]::text[]",
			s.identity.StoreID, s.revision, newest, strings.Join(read, ", "), strings.Join(want, ", "))
}

// fault explains why a statement read or wrote nothing. It returns nil if that is simply so.
func (s *Store) fault(ctx context.Context, on session) error {
	var id uuid.UUID
	var version, revision int
	var standbys string
	var values []string
	err := on.run(ctx, step{sql: s.sql["session"], row: func(rows pgx.Rows) error {
		return rows.Scan((*[16]byte)(&id), &version, &revision, &standbys, &values)
	}})
	switch {
	case err != nil:
		return err
	case id == uuid.Nil:
		return misconfigured("the store's row in the table meta is missing; restore a backup")
	case id != s.identity.StoreID:
		return misconfigured("the connection string leads to the store %s, and not to %s any more; correct it, or restart to use the other store", id, uuid.UUID(s.identity.StoreID))
	case s.obeys(s.assumed(), version) != nil:
		return s.obeys(s.assumed(), version)
	case revision-version != s.revision:
		return misconfigured("what all instances agree on was changed; restart this instance")
	}
	var faults []string
	if s.replicated && standbys == "" {
		faults = append(faults, "synchronous_standby_names is empty, so no commit waits for a standby; name the standbys, or give them up with AdoptReplicated or pawl migrate --no-replicated")
	}
	for i, p := range s.settings {
		switch _, want := p.compared(); {
		case values[i] == want:
		case p.name == readOnly:
			_ = on.conn.Close(ctx) // only a new connection looks for the primary
			return errReadOnly
		default:
			faults = append(faults, fmt.Sprintf("%s is %q and must be %q; "+
				"remove it from the settings of the role, the database, and the server", p.shown(), values[i], want))
		}
	}
	if faults == nil {
		return nil
	}
	if on.single { // the next connection gets the right settings again
		_ = on.conn.Close(ctx)
	}
	return &driver.Error{Class: driver.ErrMisconfigured, Text: strings.Join(faults, "; ")}
}
