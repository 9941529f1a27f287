// Package simtime runs a test in simulated time, with all chance drawn from a seed. That needs changes of Go's runtime,
// which the command in the folder run makes for `make whole`. See docs/internals/simulated-time.md.
package simtime
