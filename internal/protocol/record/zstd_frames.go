package record

import (
	"bytes"
	"errors"
	"math/bits"

	"github.com/klauspost/compress/zstd"
)

// The layout of a frame (RFC 8878, section 3.1).
const (
	zstdWindowAt        = 5 // position of the window's size, unless the frame is a single segment
	zstdWindowLogMin    = 10
	zstdBlockHeaderSize = 3
	zstdBlockMax        = 128 << 10
	zstdChecksumSize    = 4

	zstdRepeatedBlock   = 1
	zstdCompressedBlock = 2
)

var errZstdWindow = errors.New("consumers need a window of at most 128 MiB")

// zstdFrame has the facts that the headers of a frame and of its blocks give.
type zstdFrame struct {
	zstd.Header
	size      int
	outputMax uint64 // the blocks cannot produce more, whatever the frame claims
}

// readZstdFrame reads the headers of the frame at the start of src.
func readZstdFrame(src []byte) (f zstdFrame, err error) {
	if err := f.Decode(src); err != nil {
		return f, err
	}
	at := int64(f.HeaderSize) + int64(f.SkippableSize)
	for isLast := f.Skippable; !isLast; {
		if at+zstdBlockHeaderSize > int64(len(src)) {
			return f, errMalformed
		}
		header := int64(src[at]) | int64(src[at+1])<<8 | int64(src[at+2])<<16
		size, output := header>>3, header>>3
		switch header >> 1 & 3 {
		case zstdRepeatedBlock:
			size = 1
		case zstdCompressedBlock:
			output = zstdBlockMax
		}
		f.outputMax += uint64(min(output, zstdBlockMax))
		at, isLast = at+zstdBlockHeaderSize+size, header&1 != 0
	}
	if f.HasCheckSum {
		at += zstdChecksumSize
	}
	if at > int64(len(src)) || f.FrameContentSize > f.outputMax {
		return f, errMalformed
	}
	f.size = int(at)
	return f, nil
}

// zstdOutputMax returns an upper bound for the output of all frames. Those of Java and librdkafka state no size.
func zstdOutputMax(src []byte) (total uint64, err error) {
	for len(src) > 0 {
		f, err := readZstdFrame(src)
		if err != nil {
			return 0, err
		}
		if f.HasFCS {
			total += f.FrameContentSize
		} else {
			total += f.outputMax
		}
		src = src[f.size:]
	}
	return total, nil
}

// window returns the memory that the frame asks of a decoder.
func (f *zstdFrame) window() uint64 {
	if f.SingleSegment {
		return f.FrameContentSize
	}
	return f.WindowSize
}

// checkZstdFrames requires windows that libzstd accepts by default (ZSTD_WINDOWLOG_LIMIT_DEFAULT).
func checkZstdFrames(src []byte) error {
	for len(src) > 0 {
		f, err := readZstdFrame(src)
		if err != nil {
			return err
		}
		if f.window() > largeWindowMax {
			return errZstdWindow
		}
		src = src[f.size:]
	}
	return nil
}

// fitZstdWindows returns frames with the same content as src, and their largest window. A decoder allocates the whole
// window at once, so a large one is reduced to the size that the blocks of its frame can fill. src is not changed.
func fitZstdWindows(src []byte) (fitted []byte, largest uint64, err error) {
	fitted = src
	for at, isCopy := 0, false; at < len(src); {
		f, err := readZstdFrame(src[at:])
		if err != nil {
			return nil, 0, err
		}
		if log := bits.Len64(max(f.outputMax, windowMax) - 1); !f.SingleSegment && f.WindowSize > 1<<log {
			if !isCopy {
				fitted, isCopy = bytes.Clone(src), true
			}
			f.WindowSize, fitted[at+zstdWindowAt] = 1<<log, byte(log-zstdWindowLogMin)<<3
		}
		at, largest = at+f.size, max(largest, f.window())
	}
	return fitted, largest, nil
}
