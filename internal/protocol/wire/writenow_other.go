//go:build !unix

package wire

import "syscall"

// immediateWriter writes nothing on this system, so the writer sends all responses.
type immediateWriter struct{}

func (*immediateWriter) write(syscall.RawConn, []byte) int { return 0 }
