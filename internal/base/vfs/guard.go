package vfs

import (
	"errors"
	"syscall"
)

// Guard looks after the writes to a volume.
type Guard interface {
	// Retry is called after a write of n bytes has found no space. It repeats the write, and returns its last result.
	Retry(n int, write func() error) error
	// Wrote is called after each completed write of a file's content.
	Wrote()
}

// SetGuard implements Dir.
func (o *OS) SetGuard(g Guard) { o.guard = g }

// IsFull reports whether an error means that a volume or a quota has no space or no inodes left.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// guarded runs an operation that creates a name.
func (o *OS) guarded(create func() error) error {
	err := create()
	if o.guard != nil && IsFull(err) {
		err = o.guard.Retry(0, create)
	}
	return o.full(err)
}

// WriteAt implements File.
func (f osFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	switch {
	case f.guard == nil:
	case err == nil:
		f.guard.Wrote()
	case IsFull(err):
		return f.writeAgain(b, at)
	}
	return n, err
}

// writeAgain is separate from WriteAt, because its closure costs an allocation.
func (f osFile) writeAgain(b []byte, at int64) (n int, err error) {
	err = f.guard.Retry(len(b), func() (err error) {
		n, err = f.File.WriteAt(b, at)
		return err
	})
	return n, err
}
