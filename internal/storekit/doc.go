// Package storekit has what the built-in stores share with each other and with their callers, and what isn't public
// API: hints in a context, messages for operators, health checks, named SQL statements, the writes of pawl import, and
// the two ends of a move from SQLite to PostgreSQL.
package storekit
