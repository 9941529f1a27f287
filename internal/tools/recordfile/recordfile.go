// Package recordfile writes and reads records as JSON Lines: the files of klamm topic export, and the downloads of the
// console. docs/internals/formats.md describes the format.
package recordfile

import (
	"klamm/internal/protocol/record"
)

const (
	// MaxLine is the limit for the bytes of a line, without its ending and its mark.
	MaxLine = 64 << 20
	// maxHeaders is the limit for the headers of a record, which need far more memory than their text.
	maxHeaders = 1_000_000
	// version is that of a line without one.
	version = 1
)

// Record is a record with its place. A nil key or value is null.
type Record struct {
	Partition  int32
	Offset     int64
	Timestamp  int64 // in milliseconds, as in a batch
	Key, Value []byte
	Headers    []record.Header
	Line       int // in the file that it was read from, counted from 1
}

// Form says what the console has done to a record of a download.
type Form string

// The forms. Only a stored record can be imported.
const (
	Stored  Form = "stored"
	Decoded Form = "decoded" // with a schema
	Masked  Form = "masked"  // by web.mask
	Aborted Form = "aborted" // unchanged, but its transaction was aborted
	Lossy   Form = "lossy"   // the name of a header is not UTF-8
)
