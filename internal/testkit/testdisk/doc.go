// Package testdisk keeps the temporary directories of tests in memory, where a sync costs nothing. A test package
// imports it for this effect alone. Without enough free memory, or with TMPDIR set, directories stay where they are.
package testdisk
