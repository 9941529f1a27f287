package cli

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
)

// replayMemory is the number of bytes for which a replay needs no file.
const replayMemory = 8 << 20

// replay keeps what was read from a pipe, so that it can be read again. The zero value is ready, and must be closed.
type replay struct {
	first bytes.Buffer
	rest  *os.File // temporary; nil while first has all
	err   error    // of a write; the bytes then have a gap
}

// Write implements io.Writer.
func (r *replay) Write(p []byte) (int, error) {
	if r.err == nil && r.rest == nil && r.first.Len()+len(p) <= replayMemory {
		return r.first.Write(p)
	}
	if r.err == nil {
		r.err = r.writeFile(p)
	}
	if r.err != nil {
		return 0, r.err
	}
	return len(p), nil
}

func (r *replay) writeFile(p []byte) (err error) {
	if r.rest == nil {
		if r.rest, err = os.CreateTemp("", "klamm-import-"); err == nil {
			_ = os.Remove(r.rest.Name()) // so that a killed process leaves no records behind; close does it on Windows
		}
	}
	if err == nil {
		_, err = r.rest.Write(p)
	}
	if err != nil {
		return fmt.Errorf("could not keep the input for its check: %w; set TMPDIR to a directory with room for it", err)
	}
	return nil
}

// reader returns the bytes that were written, once.
func (r *replay) reader() (io.Reader, error) {
	if r.rest == nil {
		return &r.first, r.err
	}
	return io.MultiReader(&r.first, io.NewSectionReader(r.rest, 0, math.MaxInt64)), r.err
}

func (r *replay) close() {
	if r.rest != nil {
		_ = r.rest.Close() // the data is no longer needed
		_ = os.Remove(r.rest.Name())
	}
}
