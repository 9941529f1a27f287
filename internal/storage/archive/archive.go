// Package archive has the formats of a backup in a bucket, and reads them. A backup is a series of restore points. A
// point names the cluster's state, and for each partition the extents of objects that hold its batches.
// docs/internals/bucket.md describes how they are written.
package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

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

// Folders has the points last. So a list in this order has each point that is older than a listed object.
var Folders = []string{States, Pieces, Tails, Points}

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

// Random returns the random part of a key that is not a point's.
func (k Key) Random() string { return string(k[strings.IndexByte(string(k), '-')+1:]) }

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
	objects, err := listFolder(ctx, s, folder, from)
	for _, o := range objects {
		keys = append(keys, Key(o.Key))
	}
	return keys, err
}

func listFolder(ctx context.Context, s objstore.Store, folder string, from int64) ([]objstore.Object, error) {
	all, err := s.List(ctx, folder, fmt.Sprintf("%s/%012d", folder, from))
	return slices.DeleteFunc(all, func(o objstore.Object) bool { return !Key(o.Key).IsValid() }), err
}

// Listing has klamm's objects in a bucket.
type Listing map[Key]objstore.Object

// ListAll lists all folders from a number on.
func ListAll(ctx context.Context, s objstore.Store, from int64) (Listing, error) {
	all := Listing{}
	for _, folder := range Folders {
		objects, err := listFolder(ctx, s, folder, from)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			all[Key(o.Key)] = o
		}
	}
	return all, nil
}

// Errors about the content of an object.
var (
	ErrDamaged = errors.New("the object is damaged")
	ErrLater   = errors.New("a later release of klamm has written the object")
)

// IsLost reports whether an error proves that an object is missing or damaged. Other errors may pass.
func IsLost(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrShort)
}

// Exists returns nil if an object exists. Unlike a list, its ErrNotFound is certain.
func Exists(ctx context.Context, s objstore.Store, key Key) error {
	return s.ReadAt(ctx, string(key), make([]byte, len(plainHeader)), 0)
}
