package record

import (
	"encoding/binary"
	"errors"

	"github.com/klauspost/compress/zstd"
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

	lz4BlockSizeBits = 0x70 // in the byte after the flags
	lz4Uncompressed  = 1 << 31
)

var (
	errLZ4Format    = errors.New("consumers need a single frame of version 1, without a dictionary or empty blocks")
	errLZ4Dependent = errors.New("consumers need independent blocks; switch off linked blocks in the producer")
	errZstdWindow   = errors.New("consumers need a window of at most 128 MiB")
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

// checkZstdFrames requires windows that libzstd accepts by default (ZSTD_WINDOWLOG_LIMIT_DEFAULT).
func checkZstdFrames(src []byte) error {
	for len(src) > 0 {
		var h zstd.Header
		if err := h.Decode(src); err != nil {
			return err
		}
		if h.WindowSize > largeWindowMax || h.SingleSegment && h.FrameContentSize > largeWindowMax {
			return errZstdWindow
		}
		size := zstdFrameSize(src, &h)
		if size > int64(len(src)) {
			return errMalformed
		}
		src = src[size:]
	}
	return nil
}

// zstdFrameSize returns the size of the frame at the start of src (RFC 8878, section 3.1). If the frame is incomplete,
// the size is larger than src.
func zstdFrameSize(src []byte, h *zstd.Header) int64 {
	const blockHeaderSize, repeatedByte = 3, 1
	at := int64(h.HeaderSize)
	if h.Skippable {
		return at + int64(h.SkippableSize)
	}
	for isLast := false; !isLast; {
		if at+blockHeaderSize > int64(len(src)) {
			return at + blockHeaderSize
		}
		header := int64(src[at]) | int64(src[at+1])<<8 | int64(src[at+2])<<16
		size := header >> 3
		if header>>1&3 == repeatedByte {
			size = 1
		}
		at, isLast = at+blockHeaderSize+size, header&1 != 0
	}
	if h.HasCheckSum {
		at += 4
	}
	return at
}
