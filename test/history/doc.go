// Package history checks that no call reads more as a store's history grows. It runs every route, console page,
// command, and background job at two sizes of each real store, and compares the pages or rows that the database read.
//
// By default, the second size is twice the first. With PAWL_LONG=1, it is ten times the first, and MongoDB runs too.
// Only that size reveals a scan in a call that already reads hundreds of pages.
package history
