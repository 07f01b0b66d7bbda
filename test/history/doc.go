// Package history checks that no call reads more as a store's history grows. It runs every route, console page,
// command, and background job at two sizes of each real store, and compares the pages or rows that the database read.
//
//	PAWL_TIER=2 go test ./test/history
//
// The first size is 21,000 approved actions, and the second is twice that. With PAWL_LONG=1, it is ten times the first,
// and MongoDB runs too. Only that size reveals a scan in a call that already reads hundreds of pages.
//
// The test fails if a call reads over 1.5 times as much at the second size, or twice as much with PAWL_LONG=1, beyond a
// small allowance. It counts buffers on PostgreSQL, pages on SQLite, and documents and index keys on MongoDB. The whole
// history is past its retention period, so purges have a backlog. A scan of a fixed number of rows costs the same at
// both sizes, so the test also compares an approval in a nearly empty store with one at the first size. calls_test.go
// lists what isn't measured, and why.
//
// Another test doubles a backlog of 63,000 unsent actions. Only the first page of an export and the inbox may then read
// more.
package history
