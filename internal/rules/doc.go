// Package rules holds the decisions of Pawl once, for all stores and all owners: which request is admitted, who may
// call the provider, which outcome counts, and what recovery does next.
//
// Its functions are pure: they read no clock, and call no store. Those that take an operation and the store's time
// run under the store's lock, through driver.Decision.
package rules
