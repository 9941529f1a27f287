package main

import (
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/objstore"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/cli"
)

// bucketAccess has the flags of a command that reads a backup without a cluster.
type bucketAccess struct{ credentials, keyFile string }

func (a *bucketAccess) define(f *pflag.FlagSet) {
	f.StringVar(&a.credentials, "credentials", "", "a credentials file, or instance, as in bucket.credentials")
	f.StringVar(&a.keyFile, "key-file", "", "the keys of an encrypted backup, as in bucket.key.file")
}

func (a *bucketAccess) open(place string) (*archive.Bucket, error) {
	b, err := archive.Open(dirAsURL(place), a.credentials, a.keyFile)
	if err != nil {
		return nil, cli.Usage(err)
	}
	return b, nil
}

// attended returns a bucket that waits out errors, and says so.
func attended(b *archive.Bucket, out io.Writer) *archive.Bucket {
	var said time.Time
	return b.Via(objstore.Attended(b.Store, func(cause error) {
		if cause != nil && time.Since(said) >= 10*time.Second {
			said = time.Now()
			fmt.Fprintf(out, "Waiting for the bucket: %v\n", cause)
		}
	}))
}

// dirAsURL returns the URL of a directory, and any other argument unchanged.
func dirAsURL(arg string) string {
	info, statErr := os.Stat(arg)
	dir, err := filepath.Abs(arg)
	if statErr != nil || err != nil || !info.IsDir() {
		return arg
	}
	return (&url.URL{Scheme: "file", Path: dir}).String()
}
