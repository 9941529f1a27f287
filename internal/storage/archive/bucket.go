package archive

import (
	"klamm/internal/base/objstore"
)

// Bucket is a store with the keys of its backup. It is safe for concurrent use.
type Bucket struct {
	objstore.Store
}

// Open returns the backup at a URL, without a request to it. credentials and keyFile are like the settings
// bucket.credentials and bucket.key.file, and may be empty.
func Open(url, credentials, keyFile string) (*Bucket, error) {
	store, err := objstore.Open(url, credentials)
	if err != nil {
		return nil, err
	}
	return &Bucket{Store: store}, nil
}

// Plain returns the backup in a store, without keys.
func Plain(s objstore.Store) *Bucket { return &Bucket{Store: s} }

// Via returns a Bucket with the same keys and another store, which usually wraps b.Store.
func (b *Bucket) Via(s objstore.Store) *Bucket {
	other := *b
	other.Store = s
	return &other
}
