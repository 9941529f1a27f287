//go:build !linux

package node

// growFileTable does nothing. The growth of the table of open files is only known to be slow on Linux.
func growFileTable() {}
