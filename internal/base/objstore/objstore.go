// Package objstore is the port to object storage: a bucket of an S3-compatible service, or a directory.
package objstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"klamm/internal/base/objurl"
)

// Store holds objects, which never change. Keys have the form FOLDER/NAME. It is safe for concurrent use.
// A Put that has failed may still read its buffer. ReadAt never writes to its buffer after it has returned.
type Store interface {
	// Put stores an object durably, in whole or not at all.
	Put(ctx context.Context, key string, data []byte) error
	// Get returns an object.
	Get(ctx context.Context, key string) ([]byte, error)
	// ReadAt fills dst from a position in an object. It returns ErrShort if the object ends before.
	ReadAt(ctx context.Context, key string, dst []byte, position int64) error
	// List returns the objects in a folder that sort after a key, in order.
	List(ctx context.Context, folder, after string) ([]Object, error)
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, key string) error
}

// Object is an entry of a list.
type Object struct {
	Key          string
	Size         int64
	StorageClass string    // empty in a directory, and at some servers
	Written      time.Time // by the server's clock, which may have whole seconds
}

// NeedsThaw reports whether objects of this class can only be read after a request to restore them. A list does not
// say whether that has happened, and does not show the archive tiers of INTELLIGENT_TIERING. So only ErrArchived proves
// that an object cannot be read. Google's ARCHIVE and Amazon's GLACIER_IR need no thaw.
func (o Object) NeedsThaw() bool {
	return o.StorageClass == "GLACIER" || o.StorageClass == "DEEP_ARCHIVE"
}

// Errors for a single object. They are not returned if the bucket or directory itself is missing.
var (
	ErrNotFound = errors.New("the object is missing")
	ErrShort    = errors.New("the object is too short")
	ErrArchived = errors.New("the object is in an archive storage class, and must be thawed before it can be read")
)

// ErrSetup matches the errors that only a person can cure: wrong credentials or rights, a missing bucket or directory,
// and an endpoint at which S3 has never responded. Errors that are neither this nor about one object may pass.
var ErrSetup = errors.New("the bucket is not set up correctly")

// ErrEmptyDir takes the place of ErrNotFound in a directory without any folder, which may be a bare mount point. Its
// lists are empty, as those of a new backup.
var ErrEmptyDir = errors.New("the directory is empty; mount its file system")

func exceptNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

type setupError struct{ error }

func (e setupError) Unwrap() []error { return []error{e.error, ErrSetup} }

func setupErrorf(format string, args ...any) error { return setupError{fmt.Errorf(format, args...)} }

// Open returns the store at a URL, without a request to it. credentials is the path of a credentials file,
// objurl.Instance, or empty for the usual variables and file of AWS.
func Open(rawURL, credentials string) (Store, error) {
	l, err := objurl.Parse(rawURL)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the URL of the bucket is not valid: %w", err)
	case l.Dir != "":
		return openDir(l.Dir), nil
	}
	return openS3(l, credentials)
}
