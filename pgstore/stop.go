package pgstore

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
)

// This file stops a store that has lost confirmed writes, and ends the stop [A23].

// stopOffset is added to meta.version and meta.revision while the store is stopped. Earlier releases then see a later
// format, and neither start nor answer. The columns' difference stays, so running instances continue afterward.
const stopOffset = 1_000_000

// formatOf splits a value of meta.version.
func formatOf(version int) (_ int, isStopped bool) {
	if version/stopOffset == 1 {
		return version - stopOffset, true
	}
	return version, false
}

// stoppedSetting doesn't exist. The session condition reads it in a stopped store, so that the statement fails. An
// empty result would look real if the stop ended before checkSession ran.
const stoppedSetting = "pawl: stopped store"

// errStopped is the error of a call to a stopped store, before classifyError gives it the call's class.
var errStopped = errors.New("the store is stopped")

func isStopped(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, errStopped) ||
		ok && e.Code == undefinedObjectCode && strings.Contains(e.Message, stoppedSetting)
}

// errServerChanged means that a pooler led a check to another server than the one that it was about.
var errServerChanged = errors.New("the server changed again")

// checkBatchSize keeps each statement of a check far below its timeout.
const checkBatchSize = 1024

// stopIfLost looks for the remembered writes on the server that started at this time. It stops the store if any is
// missing, and saves their IDs. It fails if the server has another store, or an unfinished copy.
func (s *Store) stopIfLost(ctx context.Context, conn *pgx.Conn, started time.Time) error {
	saved := 0
	defer func() {
		if saved > 0 {
			s.options.Logger.ErrorContext(ctx, rules.StoreStopped(driver.ErrUnavailable).Error(),
				"realm", s.identity.Realm, "saved_ids", saved)
		}
	}()
	for writes := range slices.Chunk(s.witness.recent(), checkBatchSize) {
		count, err := s.checkWrites(ctx, conn, started, writes)
		if err != nil {
			return err
		}
		saved += count
	}
	return nil
}

// checkWrites does the work of stopIfLost for some writes, and returns the number of IDs that it has saved. It uses one
// transaction, so that it reads and stops the same server.
func (s *Store) checkWrites(
	ctx context.Context, conn *pgx.Conn, started time.Time, writes []confirmedWrite,
) (saved int, _ error) {
	direct, tx := newDirectSession(conn), session{conn: conn}
	if err := direct.send(ctx, direct.begin, []statement{s.setPawlSettings}); err != nil {
		return 0, err
	}
	rows, err := s.readWitnessed(ctx, tx, started, writes)
	if err != nil {
		return 0, err
	}
	if missing := findMissing(writes, rows); len(missing.ids) > 0 {
		if saved, err = s.saveLost(ctx, tx, missing); err != nil {
			return 0, err
		}
	}
	return saved, direct.send(ctx, direct.commit)
}

// readWitnessed returns the rows of the writes' operations, with only the fields that findMissing compares.
func (s *Store) readWitnessed(
	ctx context.Context, tx session, started time.Time, writes []confirmedWrite,
) (map[driver.OperationID]*driver.Operation, error) {
	ids := make([][16]byte, len(writes))
	for i := range writes {
		ids[i] = writes[i].id
	}
	var current time.Time
	rows := map[driver.OperationID]*driver.Operation{}
	err := tx.run(ctx, statement{
		sql: s.sql["start_time_of_store"], args: []any{s.identity.StoreID, stopOffset, format},
		scanRow: func(r pgx.Rows) error { return r.Scan(&current) },
	}, statement{sql: s.sql["witnessed"], args: []any{ids}, scanRow: scanColumns(func(c columns) {
		row := &driver.Operation{
			ID: c.id(), CreatedAt: c.time(), CallBy: c.time(), RecoverAt: c.time(),
			Status: driver.Status(c.number()), Fence: uint64(c.number()), Entries: int(c.number()),
			Permits: int(c.number()), Permitted: uint64(c.number()),
		}
		rows[row.ID] = row
	})})
	switch {
	case err != nil:
		return nil, err
	case current.IsZero():
		if err := s.checkSession(ctx, tx); err != nil {
			return nil, err
		}
		return nil, errServerChanged
	case !current.Equal(started):
		return nil, errServerChanged
	}
	return rows, nil
}

// missingWrites are the parameters of "save_lost", with one element for each operation.
type missingWrites struct {
	ids     [][16]byte
	kinds   []string
	claims  []string
	created []nullTime // zero if the operation exists, so that no purge can explain the loss
}

// findMissing returns the operations whose rows lack one of the writes.
func findMissing(writes []confirmedWrite, rows map[driver.OperationID]*driver.Operation) (m missingWrites) {
	isListed := map[driver.OperationID]bool{}
	for _, w := range writes {
		row := rows[w.id]
		exists := row != nil && row.CreatedAt.Equal(w.created)
		isRepaired := row != nil && (rules.IsImported(*row) || rules.HasAssumedCalls(*row))
		if isRepaired || exists && w.isReflectedBy(row) || isListed[w.id] {
			continue
		}
		isListed[w.id] = true
		claim, created := "", nullTime(w.created)
		if w.claim != [32]byte{} {
			claim = hex.EncodeToString(w.claim[:])
		}
		if exists {
			created = nullTime{}
		}
		m.ids, m.kinds = append(m.ids, w.id), append(m.kinds, w.kind)
		m.claims, m.created = append(m.claims, claim), append(m.created, created)
	}
	return m
}

// saveLost saves the IDs that are neither saved already nor possibly purged. If there are any, it stops the store, and
// returns their number.
func (s *Store) saveLost(ctx context.Context, tx session, m missingWrites) (saved int, _ error) {
	err := tx.run(ctx, statement{sql: s.sql["lock_meta"]}, statement{
		sql: s.sql["save_lost"],
		args: []any{
			m.ids, m.kinds, m.claims, m.created, witnessedFor, stopOffset, rules.KindStore, auditlog.StopReason,
		},
		scanRow: func(r pgx.Rows) error { return r.Scan(&saved) },
	})
	return saved, err
}

// listLost returns the saved IDs of the current stop that no import has listed since.
func (s *Store) listLost(ctx context.Context) ([]storekit.LostOperation, error) {
	q := query{name: "unimported", args: []any{rules.KindStore, stopOffset}, workload: workloadList}
	return queryRows(ctx, s, q, func(c columns) storekit.LostOperation {
		return storekit.LostOperation{ID: c.id(), Kind: c.text(), Claim: c.text()}
	})
}

// endStop ends the stop, and returns false if there is none. It returns ErrRefused until the store is repaired.
func (s *Store) endStop(ctx context.Context) (wasStopped bool, _ error) {
	var isInvalidated bool
	var unimported int
	var refusal error
	state := statement{
		sql: s.sql["repair_state"], args: []any{rules.KindStore, stopOffset},
		scanRow: func(r pgx.Rows) error { return r.Scan(&isInvalidated, &unimported) },
	}
	// The lock comes first, so that the state includes the IDs that another instance is saving.
	err := s.lockAndWrite(ctx, workloadDefault, state, func() []statement {
		if refusal = rules.CheckRepaired(isInvalidated, unimported); refusal != nil {
			return nil
		}
		wasStopped = true
		return append(s.auditStatements(auditlog.ResumeEntry(ctx, rules.KindStore)),
			statement{sql: s.sql["end_stop"], args: []any{stopOffset}})
	}, statement{sql: s.sql["lock_meta"]})
	if err != nil {
		return false, err
	}
	return wasStopped, refusal
}
