package archive

import (
	"slices"

	"klamm/internal/base/objstore"
)

// Bucket is a store with the keys of its backup. It is safe for concurrent use.
type Bucket struct {
	objstore.Store
	Keys   func() (*Keyring, error)
	Format func() Format // of new states and points
}

// Open returns the backup at a URL, without a request to it. credentials and keyFile are like the settings
// bucket.credentials and bucket.key.file, and may be empty.
func Open(url, credentials, keyFile string) (*Bucket, error) {
	store, err := objstore.Open(url, credentials)
	if err != nil {
		return nil, err
	}
	keys, err := ReadKeyring(keyFile) // only once, since it may be a pipe
	if err != nil {
		return nil, err
	}
	return keys.Open(store), nil
}

// Open returns the backup in a store.
func (r *Keyring) Open(s objstore.Store) *Bucket {
	return &Bucket{s, func() (*Keyring, error) { return r, nil }, func() Format { return Format{true, r.IDs[0]} }}
}

// Plain returns the backup in a store, without keys.
func Plain(s objstore.Store) *Bucket { return noKeys().Open(s) }

// Via returns a Bucket with the same keys and another store, which usually wraps b.Store.
func (b *Bucket) Via(s objstore.Store) *Bucket {
	other := *b
	other.Store = s
	return &other
}

// checkKeys returns ErrKey unless all records of a point can be decrypted.
func (b *Bucket) checkKeys(p *Point) error {
	keys, err := b.Keys()
	if err != nil {
		return err
	}
	for _, partition := range p.All() {
		for _, e := range partition.AllExtents() {
			if err := keys.Check(e.Object, e.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// formatOf keeps a point of version 1 from naming frames, which klamm 0.4.0 would take for damage.
func (b *Bucket) formatOf(p *Point) Format {
	f := b.Format()
	for _, t := range p.Topics {
		for _, partition := range t.Partitions {
			f.Framed = f.Framed || slices.ContainsFunc(partition.Extents, Extent.isFramed)
		}
	}
	return f
}
