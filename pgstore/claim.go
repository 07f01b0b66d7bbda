package pgstore

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// claimArg returns an admission's parameter claim, which is empty if the key excludes no other caller.
func claimArg(c *driver.Claim) *[]byte {
	if c.Name == "" {
		return &[]byte{}
	}
	return new(c.Hash[:])
}

// lostRaceForName reports whether an admission failed because a concurrent one has taken its claim [A19]. ON CONFLICT
// can name only one index, and without a name, it would also hide a lost primary key.
func lostRaceForName(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == "23505" && e.ConstraintName == uniqueKeyIndex
}

// Holders returns the IDs that are in use under each claim's name. It takes one statement, which concurrent calls
// share. Holders implements [driver.Claimer].
func (s *Store) Holders(ctx context.Context, claims []driver.Claim) ([][]driver.OperationID, error) {
	all := make([][]driver.OperationID, len(claims))
	read := newHoldersRequest(claims, func(claim int, holder driver.OperationID) {
		if !slices.Contains(all[claim], holder) { // a rejected batch is sent again
			all[claim] = append(all[claim], holder)
		}
	})
	if err := s.sendRead(ctx, read); err != nil {
		return nil, err // the request may still be running, so don't read all
	}
	return all, nil
}

// A claimRecord is one element of the parameter claims of "find_holders".
type claimRecord struct {
	Index   int       `json:"i"`
	Tenant  string    `json:"tenant"`
	Kind    string    `json:"kind"`
	Name    string    `json:"name"`
	Hash    string    `json:"hash"`
	Own     uuid.UUID `json:"own"`
	Request uuid.UUID `json:"request"`
}

// newHoldersRequest returns the request that calls add with each holder, and the index of its claim.
func newHoldersRequest(claims []driver.Claim, add func(claim int, holder driver.OperationID)) *rowRequest {
	records := make([]claimRecord, len(claims))
	for i, c := range claims {
		records[i] = claimRecord{
			Index: i, Tenant: c.Tenant, Kind: c.Kind, Name: c.Name,
			Hash: hex.EncodeToString(c.Hash[:]), Own: c.Own, Request: c.Request,
		}
	}
	text, _ := json.Marshal(records) // strings and numbers can't fail
	r := &rowRequest{name: "find_holders", outageClass: driver.ErrUnavailable, id: uuid.New()}
	r.args = []any{(*[16]byte)(&r.id), new(string(text))}
	r.readColumns = func(row columns) {
		const indexSize = 2
		for holder := range slices.Chunk(row.next(), indexSize+len(driver.OperationID{})) {
			add(int(binary.BigEndian.Uint16(holder)), driver.OperationID(holder[indexSize:]))
		}
	}
	return r
}

// readKeyScopes returns the declaration of keys per caller, which is empty before the migration.
func (s *Store) readKeyScopes(ctx context.Context, sess session, v serverInfo) (d storekit.KeyScopes, err error) {
	if !v.hasKeyScopes {
		return d, nil
	}
	err = sess.run(ctx, statement{
		sql:     s.sql["key_scopes"],
		scanRow: func(rows pgx.Rows) error { return rows.Scan(&d.PerCaller, &d.Undone) },
	})
	return d, err
}

// saveKeyScopes applies the option KeysPerCaller in the current transaction [A20].
func (s *Store) saveKeyScopes(ctx context.Context, sess session) error {
	// Most starts change nothing, and so need no lock.
	_, changes, err := s.planKeyScopes(ctx, sess)
	if err != nil || changes == nil {
		return err
	}
	if err := sess.run(ctx, statement{sql: s.sql["lock_meta"]}); err != nil {
		return err
	}
	next, changes, err := s.planKeyScopes(ctx, sess)
	if err != nil {
		return err
	}
	stmts := []statement{{sql: s.sql["update_key_scopes"], args: []any{next.PerCaller, next.Undone}}}
	for _, e := range changes {
		stmts = append(stmts, s.auditStatements(e)...)
	}
	s.declaredKeys = true
	return sess.run(ctx, stmts...)
}

func (s *Store) planKeyScopes(ctx context.Context, sess session) (storekit.KeyScopes, []driver.AdminEntry, error) {
	stored, err := s.readKeyScopes(ctx, sess, s.server)
	if err != nil {
		return stored, nil, err
	}
	return stored.Apply(ctx, s.options.KeysPerCaller, s.mode)
}

// scanKeys reads every key, in a transaction without a time limit. perCaller has the kinds with keys per caller.
func (s *Store) scanKeys(ctx context.Context, conn *pgx.Conn, scan storekit.KeyScan, perCaller []string) error {
	var reads []statement
	if scan.Callers != nil {
		reads = append(reads, statement{sql: s.sql["list_key_callers"], scanRow: func(rows pgx.Rows) error {
			var kind string
			var c driver.Caller
			err := rows.Scan(&kind, &c.Tenant, &c.IdentityProvider, &c.Principal)
			scan.Callers.Add(kind, c)
			return err
		}})
	}
	if scan.Shared != nil {
		scanRow := func(rows pgx.Rows) error {
			var op driver.Operation
			err := rows.Scan((*[16]byte)(&op.ID), &op.Use.Name, &op.Intent.Kind, &op.Caller.Tenant,
				&op.Caller.Principal, &op.Status)
			scan.Shared.Add(op)
			return err
		}
		reads = append(reads, statement{sql: s.sql["list_shared_keys"], args: []any{perCaller}, scanRow: scanRow})
	}
	if reads == nil {
		return nil
	}
	settings := append(s.withoutTimeouts(), setting{name: "search_path", value: "pg_catalog"})
	sess := newDirectSession(conn)
	if err := sess.send(ctx, sess.begin, []statement{s.setStatement(settings, true)}); err != nil {
		return err
	}
	return sess.send(ctx, reads, sess.rollback)
}
