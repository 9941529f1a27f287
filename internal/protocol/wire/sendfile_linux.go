package wire

import (
	"errors"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// sendFile copies n bytes of a file, from position on, to a socket inside the kernel. It passes the position to the
// kernel, so many connections can share one open file. Without wait it stops when the socket is full. In all other
// cases with fewer bytes it returns an error, which is io.ErrUnexpectedEOF at the end of the file.
func sendFile(socket syscall.RawConn, file syscall.Conn, position int64, n int, wait bool) (sent int, err error) {
	raw, err := file.SyscallConn()
	if err != nil {
		return 0, err
	}
	var fileErr, sendErr, waitErr error
	fileErr = raw.Control(func(from uintptr) { // keeps the file open during the call
		waitErr = socket.Write(func(to uintptr) (done bool) {
			for sent < n {
				k, err := unix.Sendfile(int(to), int(from), &position, n-sent)
				switch {
				case err == unix.EINTR:
				case err == unix.EAGAIN:
					return !wait // after false, the poller waits until the socket has room
				case err != nil:
					sendErr = err
					return true
				case k == 0:
					sendErr = io.ErrUnexpectedEOF
					return true
				default:
					sent += k
				}
			}
			return true
		})
	})
	return sent, errors.Join(fileErr, sendErr, waitErr)
}
