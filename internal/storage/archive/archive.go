// Package archive has the formats of a backup in a bucket, and reads them. A backup is a series of restore points. A
// point names the cluster's state, and for each partition the extents of objects that hold its batches.
// docs/internals/bucket.md describes how they are written.
package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"

	"klamm/internal/base/lazy"
	"klamm/internal/base/objstore"
)

// The folders of a backup.
const (
	Points = "points"
	States = "states"
	Pieces = "pieces" // batches of one partition
	Tails  = "tails"  // batches of several partitions
)

// Key names an object: FOLDER/NUMBER-RANDOM, and for a point points/NUMBER-RANDOM-TIME.whole or .partial. The number
// is that of the first point that can name the object.
type Key string

const timeLayout = "20060102T150405.000Z"

var keyPattern = lazy.Regexp(`^((states|pieces|tails)/\d{12}-[0-9a-f]{16}|` +
	`points/\d{12}-[0-9a-f]{16}-\d{8}T\d{6}\.\d{3}Z\.(whole|partial))$`)

// NewKey returns a key. With a random number, no other writer chooses the same.
func NewKey(folder string, number int64, random uint64) Key {
	return Key(fmt.Sprintf("%s/%012d-%016x", folder, number, random))
}

// NewPointKey returns the key of a point that began at a time.
func NewPointKey(number int64, random uint64, began time.Time, whole bool) Key {
	key := NewKey(Points, number, random) + Key("-"+began.UTC().Format(timeLayout))
	if whole {
		return key + ".whole"
	}
	return key + ".partial"
}

// IsValid tells klamm's keys from those of other programs.
func (k Key) IsValid() bool { return keyPattern().MatchString(string(k)) }

// In reports whether the object is in a folder.
func (k Key) In(folder string) bool { return strings.HasPrefix(string(k), folder) }

// Number returns the number in a key, or 0 for the empty key.
func (k Key) Number() int64 {
	_, name, _ := strings.Cut(string(k), "/")
	digits, _, _ := strings.Cut(name, "-")
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}

// Time returns when a point began, or zero for the empty key.
func (k Key) Time() time.Time {
	text := string(k[strings.LastIndexByte(string(k), '-')+1:])
	t, _ := time.Parse(timeLayout, text[:min(len(text), len(timeLayout))])
	return t
}

// IsWhole reports whether a point has all partitions, in one consistent cut.
func (k Key) IsWhole() bool { return strings.HasSuffix(string(k), ".whole") }

// List returns klamm's keys in a folder from a number on, in order.
func List(ctx context.Context, s objstore.Store, folder string, from int64) (keys []Key, _ error) {
	all, err := s.List(ctx, folder, fmt.Sprintf("%s/%012d", folder, from))
	for _, o := range all {
		if Key(o.Key).IsValid() {
			keys = append(keys, Key(o.Key))
		}
	}
	return keys, err
}

// Each object begins with Header, which has the version of the format, and ends with the CRC-32C of all other bytes.
const (
	Header       = headerPrefix + "1\n"
	headerPrefix = "klamm bucket "
)

// Errors about the content of an object.
var (
	ErrDamaged = errors.New("the object is damaged")
	ErrLater   = errors.New("a later release of klamm has written the object")
)

// IsLost reports whether an error proves that an object is missing or damaged. Other errors may pass.
func IsLost(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrShort)
}

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// Seal completes an object that begins with Header.
func Seal(object []byte) []byte { return binary.BigEndian.AppendUint32(object, checksum(object)) }

// unseal checks an object and returns its content.
func unseal(key Key, object []byte) ([]byte, error) {
	var version int
	_, _ = fmt.Fscanf(bytes.NewReader(object), headerPrefix+"%d\n", &version) // 0 counts as damage
	end := len(object) - crc32.Size
	switch {
	case version > 1:
		return nil, fmt.Errorf("%s: %w: its format has version %d, and this release reads version 1; use that release",
			key, ErrLater, version)
	case version < 1 || end < len(Header) || checksum(object[:end]) != binary.BigEndian.Uint32(object[end:]):
		return nil, fmt.Errorf("%s: %w: its checksum does not match", key, ErrDamaged)
	}
	return object[len(Header):end], nil
}

var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// PutText stores the compressed output of write, as for states and points.
func PutText(ctx context.Context, s *Bucket, key Key, write func(io.Writer) error) error {
	object := bytes.NewBufferString(Header)
	z := compressors.Get().(*gzip.Writer)
	defer compressors.Put(z)
	z.Reset(object)
	if err := errors.Join(write(z), z.Close()); err != nil {
		return err
	}
	return s.Put(ctx, string(key), Seal(object.Bytes()))
}

// GetText returns the text that PutText has stored.
func GetText(ctx context.Context, s *Bucket, key Key) (io.Reader, error) {
	object, err := s.Get(ctx, string(key))
	if err != nil {
		return nil, err
	}
	content, err := unseal(key, object)
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", key, ErrDamaged, err)
	}
	return z, nil
}

// Exists returns nil if an object exists. Unlike a list, its ErrNotFound is certain.
func Exists(ctx context.Context, s objstore.Store, key Key) error {
	return s.ReadAt(ctx, string(key), make([]byte, len(Header)), 0)
}
