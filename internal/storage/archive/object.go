package archive

import (
	"bytes"
	"context"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/gzip"

	"klamm/internal/base/objstore"
	"klamm/internal/protocol/record"
)

// Each object begins with a line that has the version of its format, and ends with the CRC-32C of all other bytes.
// Later versions must keep both, because only the checksum tells them from damage. In version 2, the id of its key
// follows the line.
const (
	headerPrefix      = "klamm bucket "
	plainHeader       = headerPrefix + "1\n"
	framedHeader      = headerPrefix + "2\n"
	framedHeaderBytes = len(framedHeader) + len(KeyID{})
)

// Format says how an object is written. The zero value is version 1, which klamm 0.4.0 reads.
type Format struct {
	Framed bool  `json:",omitempty"` // version 2, with compression
	Key    KeyID `json:",omitzero"`  // it implies Framed
}

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// grow makes room for n more bytes. It doubles the size, so that only a busy broker has large buffers.
func grow(object []byte, n int) []byte {
	size := len(object) + n + crc32.Size
	if size <= cap(object) {
		return object
	}
	return append(make([]byte, 0, max(size, min(2*size, UploadBytes()))), object...)
}

// Builder fills an object with extents.
type Builder struct {
	Uncompressed bool // turns compression off

	key    Key
	format Format
	aead   cipher.AEAD
	data   []byte
	ended  int // the size of the batches in finished extents

	// These describe the open extent.
	position, size int
	unpacked       int // the number of frames for which compression is not tried
}

// NewObject begins an object in a buffer, which may be nil.
func (b *Bucket) NewObject(key Key, f Format, buf []byte) (*Builder, error) {
	keys, err := b.Keys()
	if err != nil {
		return nil, err
	}
	if f.Key == Unencrypted && keys.IDs[0] != Unencrypted {
		return nil, fmt.Errorf("%w: the controller does not encrypt the backup, and %s forbids that; give all brokers "+
			"the same bucket.key.file", ErrKey, keys.file)
	}
	f.Framed = f.Framed || f.Key != Unencrypted
	o := &Builder{key: key, format: f, data: append(buf[:0], plainHeader...)}
	if f.Framed {
		o.data = append(append(buf[:0], framedHeader...), f.Key[:]...)
	}
	o.position = len(o.data)
	if o.aead, err = keys.cipher(key, f.Key); err != nil {
		return nil, err
	}
	return o, nil
}

// Fits reports whether n more bytes of batches stay within a limit, in a log and in the object. The first always do.
func (o *Builder) Fits(n, limit int) bool {
	batches := o.ended + o.size
	return batches == 0 || max(batches, len(o.data))+n+frameOverheadMax+crc32.Size < limit
}

// Add appends whole batches to the open extent. Those of one call are compressed together.
func (o *Builder) Add(batches []byte) {
	const pause = 15 // in frames, after one that has not shrunk
	switch {
	case len(batches) == 0:
	case o.unpacked > 0:
		o.unpacked--
		o.add(batches, false)
	case o.Uncompressed || !mayShrink(batches):
		o.add(batches, false)
	case !o.add(batches, true) && len(batches) >= 16<<10: // a few bytes say little about the next ones
		o.unpacked = pause
	}
}

// mayShrink reports whether a good part of the batches has no codec.
func mayShrink(batches []byte) bool {
	plain := 0
	_ = EachBatch(batches, func(b record.Batch) error { // they are whole
		if b.Codec() == record.None {
			plain += b.Size()
		}
		return nil
	})
	return plain > len(batches)/8
}

func (o *Builder) add(content []byte, compress bool) (hasShrunk bool) {
	o.size += len(content)
	if o.format.Framed {
		o.data, hasShrunk = appendFrame(o.data, o.aead, content, compress)
	} else {
		o.data = append(grow(o.data, len(content)), content...)
	}
	return hasShrunk
}

// Extent describes the open extent, which has a range of offsets.
func (o *Builder) Extent(from, to int64) Extent {
	stored := o.data[o.position:]
	e := Extent{Object: o.key, Position: int32(o.position), Size: int32(o.size), From: from, To: to, CRC: checksum(stored)}
	if o.format.Framed {
		e.Stored, e.Key = int32(len(stored)), o.format.Key
	}
	return e
}

// EndExtent keeps the open extent, and opens the next one.
func (o *Builder) EndExtent() {
	o.ended, o.position = o.ended+o.size, len(o.data)
	o.size, o.unpacked = 0, 0
}

// DropExtent removes the batches of the open extent.
func (o *Builder) DropExtent() { o.data, o.size, o.unpacked = o.data[:o.position], 0, 0 }

// Seal returns the finished object.
func (o *Builder) Seal() []byte { return binary.BigEndian.AppendUint32(o.data, checksum(o.data)) }

func damaged(key Key, cause error) error { return fmt.Errorf("%s: %w: %w", key, ErrDamaged, cause) }

// Content checks an object, and returns its batches or its compressed text. It overwrites an encrypted object.
func (r *Keyring) Content(key Key, object []byte) ([]byte, error) {
	var version int
	_, _ = fmt.Fscanf(bytes.NewReader(object), headerPrefix+"%d\n", &version) // 0 counts as damage
	start, end := len(plainHeader), len(object)-crc32.Size
	if version == 2 {
		start = framedHeaderBytes
	}
	switch {
	case version < 1 || end < start || checksum(object[:end]) != binary.BigEndian.Uint32(object[end:]):
		return nil, damaged(key, errors.New("its checksum does not match"))
	case version > 2:
		return nil, fmt.Errorf("%s: %w: its format has version %d, and this release reads up to 2; use that release",
			key, ErrLater, version)
	}
	aead, err := r.cipher(key, keyIn(object))
	if err != nil {
		return nil, err
	}
	if version == 1 {
		return object[start:end], nil
	}
	content, err := appendContent(nil, aead, object[start:end], start, math.MaxInt32)
	if err != nil {
		return nil, damaged(key, err)
	}
	return content, nil
}

func keyIn(object []byte) (id KeyID) {
	if rest, ok := bytes.CutPrefix(object, []byte(framedHeader)); ok {
		copy(id[:], rest)
	}
	return id
}

// KeyOf returns the id of the key that a point names in its header.
func KeyOf(ctx context.Context, s objstore.Store, point Key) (KeyID, error) {
	header := make([]byte, framedHeaderBytes)
	err := s.ReadAt(ctx, string(point), header, 0)
	return keyIn(header), err
}

func (b *Bucket) content(ctx context.Context, key Key) ([]byte, error) {
	keys, err := b.Keys()
	if err != nil {
		return nil, err
	}
	object, err := b.Get(ctx, string(key))
	if err != nil {
		return nil, err
	}
	return keys.Content(key, object)
}

var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// PutText stores the compressed output of write, as for states and points.
func PutText(ctx context.Context, s *Bucket, key Key, write func(io.Writer) error) error {
	return putText(ctx, s, key, s.Format(), write)
}

func putText(ctx context.Context, s *Bucket, key Key, f Format, write func(io.Writer) error) error {
	o, err := s.NewObject(key, f, nil)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	z := gzipWriters.Get().(*gzip.Writer)
	defer gzipWriters.Put(z)
	z.Reset(&text)
	if err := errors.Join(write(z), z.Close()); err != nil {
		return err
	}
	o.add(text.Bytes(), false)
	return s.Put(ctx, string(key), o.Seal())
}

// GetText returns the text that PutText has stored.
func GetText(ctx context.Context, s *Bucket, key Key) (io.Reader, error) {
	content, err := s.content(ctx, key)
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return nil, damaged(key, err)
	}
	return z, nil
}
