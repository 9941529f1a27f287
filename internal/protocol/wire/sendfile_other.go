//go:build !linux

package wire

import (
	"errors"
	"syscall"
)

// sendFile only exists on Linux. On other systems records are copied.
func sendFile(syscall.RawConn, syscall.Conn, int64, int, bool) (int, error) {
	return 0, errors.ErrUnsupported
}
