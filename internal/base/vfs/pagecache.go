package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"unsafe"
)

// If the disk refuses a write-back, Linux keeps the pages readable and marks them clean, so nothing writes them again.
// It reports the error once to each descriptor that was open then. A later descriptor only gets it if nobody has seen
// it, and if the file has stayed in the cache. So neither a read nor a later sync proves that bytes are on the disk.

// AwaitWriteBack writes a file's changes to the disk, and returns the errors that a Sync would return for them. It is
// cheaper where it can leave out the journal and the disk's cache, so it makes nothing durable.
func AwaitWriteBack(f File) error {
	if w, ok := f.(interface{ awaitWriteBack() error }); ok {
		return w.awaitWriteBack()
	}
	return SyncData(f)
}

const (
	// diskAlignment is a multiple of the usual block sizes. Reads that bypass the cache are aligned to it.
	diskAlignment = 4096
	// compareChunk is the number of bytes that are compared at once.
	compareChunk = 1 << 20
)

// readDisk is like ReadAt, but bypasses the cache, after it has written changed pages back. b and off must be aligned,
// and nobody else may use f. A short read is no error.
func readDisk(f File, b []byte, off int64) (int, error) {
	if d, ok := f.(interface {
		readDisk([]byte, int64) (int, error)
	}); ok {
		return d.readDisk(b, off)
	}
	return 0, errors.ErrUnsupported
}

// RewriteIfLost makes sure that reads of a file, from a position on, return nothing that the disk has lost. If the disk
// lacks bytes of the cache, it durably replaces the file with a copy, by way of <name>.tmp. Either way, later syncs
// report no error of the past. Nobody may write to the file meanwhile.
//
// If the file system cannot bypass its cache, the cached pages are dropped instead.
func RewriteIfLost(fsys FS, name string, from int64) (rewritten bool, err error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }() // opened for reading
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	same, err := isOnDisk(f, min(from, size), size)
	if errors.Is(err, errors.ErrUnsupported) {
		if d, ok := f.(interface{ dropCache() }); ok {
			d.dropCache()
		}
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if same {
		_ = AwaitWriteBack(f) // an error is from the past, and reads show what it has left
		return false, nil
	}
	err = replaceFile(fsys, name, io.NewSectionReader(f, 0, size))
	return err == nil, err
}

// isOnDisk reports whether the disk has the same bytes as the cache. It lacks those that it cannot read.
func isOnDisk(f File, from, size int64) (bool, error) {
	from -= from % diskAlignment
	stored := alignedBuffer(int(min(size-from+1, compareChunk)))
	cached := make([]byte, len(stored))
	for at := from; at <= size; at += int64(len(stored)) {
		n, err := f.ReadAt(cached, at)
		if err != nil && err != io.EOF {
			return false, err
		}
		m, err := readDisk(f, stored, at)
		if errors.Is(err, errors.ErrUnsupported) {
			return false, err
		}
		if err != nil || !bytes.Equal(cached[:n], stored[:m]) {
			return false, nil
		}
	}
	return true, nil
}

// alignedBuffer returns at least n bytes for readDisk.
func alignedBuffer(n int) []byte {
	n = (n + diskAlignment - 1) / diskAlignment * diskAlignment
	b := make([]byte, n+diskAlignment)
	skip := -uintptr(unsafe.Pointer(&b[0])) % diskAlignment
	return b[skip:][:n]
}
