//go:build unix

package wire

import "syscall"

// immediateWriter writes to a socket without waiting for it. It keeps its callback, which would otherwise be allocated
// for each write.
type immediateWriter struct {
	b        []byte
	n        int
	callback func(fd uintptr) bool
}

// write returns the number of bytes that the socket has accepted. That is 0 after any error.
func (w *immediateWriter) write(socket syscall.RawConn, b []byte) int {
	if w.callback == nil {
		w.callback = func(fd uintptr) bool {
			w.n, _ = syscall.Write(int(fd), w.b)
			return true
		}
	}
	w.b, w.n = b, 0
	_ = socket.Write(w.callback)
	w.b = nil
	return max(w.n, 0)
}
