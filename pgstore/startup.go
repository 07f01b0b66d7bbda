package pgstore

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/text/audience"
)

// This file examines, creates, or migrates a store on a temporary connection, before the pools exist.

// startupTimeout limits each step of the startup, except for a scan of the keys.
const startupTimeout = time.Minute

// initStore validates the options, and examines the server and the store on a temporary connection. The Store
// that it returns has no pool yet. An inspection only lists problems in f. For other purposes, they are also an error.
func initStore(
	ctx context.Context, dsn string, o *Options, purpose storekit.Purpose,
) (s *Store, config *pgxpool.Config, f driver.Facts, err error) {
	s = &Store{}
	s.enableImport()
	if o != nil {
		s.options = *o
	}
	s.mode = storekit.ModeOf(s.options.modeHook, purpose)
	s.knownIndexes = allIndexes()
	if s.options.Schema == "" {
		s.options.Schema = "pawl"
	}
	if s.options.lookInterval == 0 {
		s.options.lookInterval = lookInterval
	}
	if s.options.Logger == nil {
		s.options.Logger = slog.Default()
	}
	if !regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`).MatchString(s.options.Schema) {
		return nil, nil, f, misconfigured(
			"the schema name is %q; use 1 to 63 lowercase letters, digits, and underscores%s",
			s.options.Schema, strayCharHint("it", s.options.Schema))
	}
	if err := s.options.Timings.Filled().Validate(); err != nil {
		return nil, nil, f, misconfigured("the timings don't fit together: %w", err)
	}
	if err := storekit.CheckKeysPerCaller(s.options.KeysPerCaller); err != nil {
		return nil, nil, f, err
	}
	connectCtx, cancel := context.WithTimeout(ctx, startupTimeout)
	defer cancel()
	if config, err = s.buildPoolConfig(connectCtx, dsn); err != nil {
		return nil, nil, f, err
	}
	if o == nil || o.Schema == "" {
		if err := rejectSearchPath(ctx, config.ConnConfig.RuntimeParams); err != nil {
			return nil, nil, f, err
		}
	}
	s.hostMonitor = newHostMonitor(config)
	defer s.hostMonitor.start()()
	conn, err := s.connectDirectly(connectCtx, config)
	if err != nil {
		return nil, nil, f, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	s.identity.Timings = s.options.Timings.Filled()
	s.buildStatements()
	if s.server, err = s.readServerInfo(connectCtx, newDirectSession(conn)); err != nil {
		return nil, nil, f, classifyError(err, driver.ErrUnavailable)
	}
	if s.mode.Purpose == storekit.ToInspect {
		f, err = s.inspect(ctx, conn)
	} else {
		f, err = s.prepare(ctx, conn)
	}
	return s, config, f, classifyError(err, driver.ErrUnavailable)
}

// inspect returns the facts of a store, and runs the scans that the mode requests.
func (s *Store) inspect(ctx context.Context, conn *pgx.Conn) (driver.Facts, error) {
	loadCtx, cancel := context.WithTimeout(ctx, startupTimeout)
	defer cancel()
	f, err := s.loadOrCreate(loadCtx, conn)
	if err != nil || s.mode.Scan == (storekit.KeyScan{}) || !s.server.canReadTables() {
		return f, err
	}
	sess := newDirectSession(conn)
	if err := sess.send(loadCtx, sess.rollback); err != nil {
		return f, err
	}
	return f, s.scanKeys(ctx, conn, s.mode.Scan, f.KeysPerCaller)
}

// prepare creates or migrates the store as the mode requires, and loads its identity. Problems are an error.
func (s *Store) prepare(ctx context.Context, conn *pgx.Conn) (f driver.Facts, err error) {
	isUsable := s.server.canReadTables() && s.server.findProblems(s.options.Schema) == nil
	if isUsable && s.mode.Purpose != storekit.ToCreate && !s.mode.NoMigration && !s.canClaim(s.server) {
		if err := s.checkCanAddClaims(ctx, conn); err != nil {
			return f, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startupTimeout)
	defer cancel()
	if f, err = s.loadOrCreate(ctx, conn); err != nil {
		return f, err
	}
	if len(f.Problems) > 0 {
		return f, misconfigured("%s", strings.Join(f.Problems, "; "))
	}
	if !s.canClaim(s.server) {
		if err := s.addClaims(ctx, conn); err != nil {
			return f, err
		}
	}
	if s.mode.Purpose == storekit.ToMigrate {
		return f, nil
	}
	if !s.canClaim(s.server) { // [A19]
		return f, claimsMissing()
	}
	s.roundTrip = measureRoundTrip(ctx, conn)
	started, err := readStartTime(ctx, conn.PgConn())
	if err != nil {
		return f, err
	}
	s.trust(started, readTimeline(ctx, conn.PgConn()))
	return f, nil
}

// startupSettings returns the statement that applies Pawl's settings to a transaction of the startup, which can take
// longer than the store's AdmissionBound.
func (s *Store) startupSettings() statement {
	return s.setStatement(pawlSettings(s.server.version, startupTimeout), true)
}

// rejectSearchPath returns ErrMisconfigured if the connection sets search_path, which seems to select the store, but
// applies only to a function in ExecuteTx.
func rejectSearchPath(ctx context.Context, params map[string]string) error {
	if params["search_path"] == "" && !strings.Contains(params["options"], "search_path") {
		return nil
	}
	option := audience.Text{Go: "Options.Schema", Command: "--schema, or schema in the configuration file"}
	return misconfigured("search_path doesn't select the store, so connections with different values would share "+
		"their used keys; set %s; an existing store is in the schema pawl, and another schema runs every key again, "+
		"so choose another one only for an environment that has never used Pawl", option.For(audience.Of(ctx)))
}

// connectDirectly opens a connection outside the pool, without Pawl's session settings.
func (s *Store) connectDirectly(ctx context.Context, config *pgxpool.Config) (*pgx.Conn, error) {
	connConfig := config.ConnConfig.Copy()
	connConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // a pooler may be in between
	conn, err := pgx.ConnectConfig(ctx, connConfig)
	// The monitor abandons a host only if it has found a primary elsewhere. That can be a host that this
	// attempt had already tried, so start over.
	if errors.Is(err, errHostUnresponsive) {
		conn, err = pgx.ConnectConfig(ctx, connConfig)
	}
	if err != nil {
		return nil, explainConnectError(err, connConfig)
	}
	if err := s.callAfterConnect(ctx, conn); err != nil {
		_ = conn.Close(context.WithoutCancel(ctx))
		return nil, classifyError(err, driver.ErrUnavailable)
	}
	return conn, nil
}

// loadOrCreate reads the store's identity, and makes the changes that the mode allows. All changes are in one
// transaction, which commits only if f.Problems is empty.
func (s *Store) loadOrCreate(ctx context.Context, conn *pgx.Conn) (f driver.Facts, err error) {
	sess := newDirectSession(conn)
	f.Problems = s.server.findProblems(s.options.Schema)
	f.Warnings = s.server.versionWarnings()
	empty, write := len(s.server.tables) == 0, s.mode.Purpose != storekit.ToInspect
	switch {
	case len(f.Problems) > 0 && !s.server.canReadTables():
		return f, nil
	case empty && !write:
		f.Warnings = append(f.Warnings, s.noStoreProblem())
		return f, nil
	case empty && s.mode.Purpose != storekit.ToCreate: // [A1]
		f.Problems = append(f.Problems, s.noStoreProblem())
		return f, nil
	}
	if err := sess.send(ctx, sess.begin, []statement{s.startupSettings()}); err != nil {
		return f, err
	}
	before := s.server.tables
	if write && !s.mode.NoMigration {
		if err := s.createMissingTables(ctx, conn); err != nil {
			return f, err
		}
	}
	inTx := session{conn: conn}
	problems, err := s.loadMeta(ctx, inTx)
	if err != nil || len(problems) > 0 {
		f.Problems = append(f.Problems, problems...)
		return f, err
	}
	if err := s.initSettings(ctx, inTx); err != nil {
		return f, err
	}
	f, err = s.collectFacts(ctx, inTx)
	if s.isOutdated || !s.canClaim(s.server) && (!write || s.mode.NoMigration) {
		s.mode.ReportOutdated(&f, storekit.MigrateBesideInstances)
	}
	if err == nil && s.mode.Purpose == storekit.ToInspect && storekit.WantsCounts(ctx) {
		err = s.countUnsettled(ctx, inTx, &f)
	}
	if err != nil || !write || len(f.Problems) > 0 {
		return f, err // the caller closes the connection, which rolls back
	}
	if err := s.addKeyScopeColumns(ctx, inTx); err != nil { // late, to keep its lock short
		return f, err
	}
	if err := s.saveKeyScopes(ctx, inTx); err != nil {
		return f, err
	}
	added := !empty && len(s.server.tables) > len(before)
	if err := sess.send(ctx, sess.commit); err != nil {
		return f, s.explainCommitError(err, added)
	}
	if s.cutoffEpoch != nil {
		storekit.WarnGrantCutoff(ctx, s.options.Logger, *s.cutoffEpoch)
	}
	if s.raisedRetention {
		storekit.WarnRetentionRaised(ctx, s.options.Logger, "")
	}
	if added {
		s.options.Logger.InfoContext(ctx, "added missing tables",
			"schema", s.options.Schema, "before", before, "now", s.server.tables)
	}
	return f, nil
}

// explainCommitError adds to the error of loadOrCreate's commit what that commit may have changed. A commit
// that times out while it waits for a standby still takes effect on the primary.
func (s *Store) explainCommitError(err error, added bool) error {
	err = s.addStandbyAdvice(classifyError(err, driver.ErrUnavailable))
	var changes []string
	if s.createdStore {
		changes = append(changes, "created the store")
	}
	if added {
		changes = append(changes, "added tables")
	}
	if s.adoptedSettings || s.raisedRetention {
		changes = append(changes, "changed the store's timings or replication setting")
	}
	if s.declaredKeys {
		changes = append(changes, "changed the declaration of keys per caller")
	}
	if s.cutoffEpoch != nil {
		changes = append(changes,
			"invalidated the grants that other issuers signed before "+s.cutoffEpoch.Since.UTC().Format(time.RFC3339))
	}
	if changes == nil {
		return err
	}
	return storekit.WrapPartial("the server may have "+strings.Join(changes, " and "), err)
}
