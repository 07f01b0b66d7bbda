// Package pgstore keeps operations and grants in PostgreSQL 15 to 18. All instances that connect to the
// same database share them.
//
//	store, err := pgstore.Open(ctx, "postgres://app:secret@db/app", &pgstore.Options{MustExist: true})
//	if err != nil {
//		return err
//	}
//	defer store.Close()
//
// Create the store once, with pawl migrate or [Migrate]. Without MustExist, [Open] creates one if there is none, even after a
// wrong database name or a dropped schema. That suits tests and development.
//
// # What survives
//
// A used grant stays used after a crash of an instance or of the server. It stays used after a failover only
// if the new primary was a synchronous standby: set synchronous_standby_names, and [Options].Replicated. After
// a restore from a backup, or another failover, invalidate all grants before any instance starts.
//
// # Settings
//
// The store sets what it depends on in each session, such as synchronous_commit and client_encoding. It
// overrides the settings of the connection string, the role, and the database. If something changes them
// later, the store confirms nothing in that session.
//
// A pooler such as PgBouncer can be in between, in the pool mode transaction or session. Each transaction then
// also sets its settings, which makes it slower. The store leaves prepared statements in the pooler's sessions,
// and prepares them again if they are missing. To turn that off, add default_query_exec_mode=cache_describe to
// the connection string.
//
// # Your own writes
//
// To write to your own tables and use a grant in one commit, pass a function with a pgx.Tx to pawl.ExecuteTx.
// Its statements run with your own search_path and other settings.
package pgstore
