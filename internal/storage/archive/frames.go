package archive

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// From version 2, an object's content is in frames. A frame has the size of its content, the size of its body, and the
// body: the content, in zstd if that is shorter, and then encrypted if the object has a key.
const (
	frameHeaderBytes = 8
	frameOverheadMax = frameHeaderBytes + 12 + 16 // with the nonce and the tag of GCM
)

// compressor is pooled, so that an idle broker has none.
type compressor struct {
	*zstd.Encoder
	output []byte
}

var compressors = sync.Pool{New: func() any {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(512<<10), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false),
		zstd.WithAllLitEntropyCompression(true))
	if err != nil {
		panic("archive: " + err.Error()) // the options are constant
	}
	return &compressor{Encoder: e}
}}

// compressing leaves half of the processors to clients, since the uploads of a round all begin at once.
var compressing = make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))

// compressed returns a compressor from the pool, with its output for the content.
func compressed(content []byte) *compressor {
	compressing <- struct{}{}
	defer func() { <-compressing }()
	c := compressors.Get().(*compressor)
	c.output = c.EncodeAll(content, c.output[:0])
	return c
}

// decompressors never exceed the capacity of their output.
var decompressors = sync.Pool{New: func() any {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic("archive: " + err.Error())
	}
	return d
}}

// frameContext is authenticated with a frame, so that it is only valid at its position.
func frameContext(position int, header []byte) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(position)), header...)
}

// appendFrame appends a frame to an object. aead may be nil.
func appendFrame(object []byte, aead cipher.AEAD, content []byte, compress bool) (_ []byte, hasShrunk bool) {
	body, position := content, len(object)
	if compress {
		c := compressed(content)
		defer compressors.Put(c)
		if len(c.output) < len(content)-len(content)/16 {
			body, hasShrunk = c.output, true
		}
	}
	object = binary.BigEndian.AppendUint32(grow(object, len(body)+frameOverheadMax), uint32(len(content)))
	if aead == nil {
		return append(binary.BigEndian.AppendUint32(object, uint32(len(body))), body...), hasShrunk
	}
	object = binary.BigEndian.AppendUint32(object, uint32(len(body)+aead.Overhead()))
	return aead.Seal(object, nil, body, frameContext(position, object[position:])), hasShrunk
}

// appendContent appends the content of the frames at a position in an object, up to a limit. It overwrites encrypted
// frames.
func appendContent(dst []byte, aead cipher.AEAD, frames []byte, position, limit int) (_ []byte, err error) {
	for len(frames) > 0 {
		if len(frames) < frameHeaderBytes {
			return nil, errors.New("it ends within a frame")
		}
		header, rest := frames[:frameHeaderBytes], frames[frameHeaderBytes:]
		size, stored := int64(binary.BigEndian.Uint32(header)), int64(binary.BigEndian.Uint32(header[4:]))
		if stored > int64(len(rest)) || size > int64(limit-len(dst)) {
			return nil, fmt.Errorf("the frame at byte %d is too large", position)
		}
		body := rest[:stored]
		if aead != nil {
			body, err = aead.Open(body[:0], nil, body, frameContext(position, header))
		}
		if err == nil {
			dst, err = appendBody(dst, body, int(size))
		}
		if err != nil {
			return nil, fmt.Errorf("the frame at byte %d was changed: %w", position, err)
		}
		frames, position = rest[stored:], position+frameHeaderBytes+int(stored)
	}
	return dst, nil
}

func appendBody(dst, body []byte, size int) ([]byte, error) {
	if len(body) == size {
		return append(dst, body...), nil
	}
	d := decompressors.Get().(*zstd.Decoder)
	defer decompressors.Put(d)
	all, err := d.DecodeAll(body, slices.Grow(dst, size))
	if err == nil && len(all)-len(dst) != size {
		err = fmt.Errorf("it has %d bytes instead of %d", len(all)-len(dst), size)
	}
	return all, err
}
