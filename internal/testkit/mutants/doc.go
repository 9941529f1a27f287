// Package mutants plants small faults in the source, one at a time, and demands that a test finds each. The faults are
// the files in patches. See docs/internals/simulator.md.
package mutants
