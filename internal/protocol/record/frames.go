package record

import (
	"encoding/binary"
	"errors"
)

// The libraries of the codecs decode more formats than Kafka's consumers do. A batch in such a format would stop the
// consumers of its partition, so producers must not send it. interop/wirecheck compares both sides.

// checkFrames returns an error if Kafka's consumers do not support the format of src. It reads only headers.
func checkFrames(src []byte, c Codec) error {
	switch c {
	case LZ4:
		return checkLZ4Frame(src)
	case Zstd:
		return checkZstdFrames(src)
	}
	return nil
}

const (
	lz4Magic = 0x184D2204

	// The flags of a frame.
	lz4Version         = 0x40
	lz4Independent     = 0x20
	lz4BlockChecksum   = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04
	lz4Dictionary      = 0x01

	lz4BlockSizeBits = 0x70 // in the byte after the flags
	lz4Uncompressed  = 1 << 31
)

var (
	errLZ4Format    = errors.New("consumers need a single frame of version 1, without a dictionary or empty blocks")
	errLZ4Dependent = errors.New("consumers need independent blocks; switch off linked blocks in the producer")
)

// checkLZ4Frame requires a single frame with independent blocks (Kafka: Lz4BlockInputStream).
func checkLZ4Frame(src []byte) error {
	if len(src) < lz4MagicSize+2 || binary.LittleEndian.Uint32(src) != lz4Magic {
		return errLZ4Format
	}
	flags, blockSize := src[lz4MagicSize], src[lz4MagicSize+1]
	if flags&^(lz4Independent|lz4BlockChecksum|lz4ContentSize|lz4ContentChecksum) != lz4Version || blockSize&^lz4BlockSizeBits != 0 {
		return errLZ4Format
	}
	if flags&lz4Independent == 0 {
		return errLZ4Dependent
	}
	optional := func(flag byte, size int64) int64 {
		if flags&flag == 0 {
			return 0
		}
		return size
	}
	for at := lz4MagicSize + 3 + optional(lz4ContentSize, 8); at+4 <= int64(len(src)); {
		size := int64(binary.LittleEndian.Uint32(src[at:]))
		at += 4
		if size == 0 && at+optional(lz4ContentChecksum, 4) == int64(len(src)) {
			return nil
		}
		if size &^= lz4Uncompressed; size == 0 {
			return errLZ4Format
		}
		at += size + optional(lz4BlockChecksum, 4)
	}
	return errMalformed
}
