package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"klamm/internal/base/httpclient"
	"klamm/internal/base/objurl"
	"klamm/internal/base/wait"
)

// client calls minio-go, which finds the region and the host, signs requests and parses lists. The retries are ours,
// because the library's pauses are long, and the same for the whole process.
type client struct {
	objurl.Location
	prefix    string // of keys, with its slash
	core      *minio.Core
	transport *transport
	trustErr  error // why AWS_CA_BUNDLE is not in use

	hasResponded atomic.Bool // with a response of S3, so the endpoint is no typo
}

var lookups = map[objurl.Addressing]minio.BucketLookupType{"": minio.BucketLookupAuto,
	objurl.PathStyle: minio.BucketLookupPath, objurl.VirtualHosted: minio.BucketLookupDNS}

func openS3(l objurl.Location, source string) (Store, error) {
	l, err := withDefaults(l)
	if err != nil {
		return nil, err
	}
	trust, trustErr := trustedCAs()
	base := httpclient.Outside(trust)
	base.DisableCompression, base.MaxIdleConnsPerHost = true, 32
	base.Protocols = new(http.Protocols)
	base.Protocols.SetHTTP1(true) // HTTP/2 would repeat a silent request on the same dead connection
	t := &transport{base: base, keys: newCredentials(source, base), findsRegion: l.Region == ""}
	core, err := minio.NewCore(l.Endpoint.Host, &minio.Options{Secure: l.Endpoint.Scheme == "https", Region: l.Region,
		BucketLookup: lookups[l.Addressing], Creds: t.keys, Transport: t, MaxRetries: 1})
	if err != nil {
		return nil, fmt.Errorf("the endpoint of the bucket is not valid: %w", err)
	}
	if s3utils.GetRegionFromURL(*l.Endpoint) != "" { // private DNS may have only the named host
		core.SetS3EnableDualstack(strings.Contains(l.Endpoint.Host, ".dualstack."))
	}
	s := s3{&client{Location: l, prefix: strings.TrimPrefix(l.Prefix+"/", "/"), core: core, transport: t,
		trustErr: trustErr}}
	if !l.VersionsAt.IsZero() {
		return &past{s3: s, folders: map[string]*pastFolder{}}, nil
	}
	return s, nil
}

// call is try with retries.
func (c *client) call(ctx context.Context, use func(context.Context) error) error {
	return retry(ctx, func() error { return c.try(ctx, use) })
}

// try runs a function that uses the library, and prefers the transport's error to the library's.
func (c *client) try(ctx context.Context, use func(context.Context) error) error {
	if _, err := c.transport.currentKeys(ctx); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	err := use(context.WithValue(ctx, attemptKey{}, &attempt{end: end}))
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	if _, isRefusal := errors.AsType[*refusal](err); isRefusal || isDefinite(err) {
		c.hasResponded.Store(true)
	}
	return err
}

// attempts limits the tries of a request. Their pauses add up to 0.6 s, so that a round of the backup fails soon, and
// shows the cause. Patient waits for longer.
const attempts = 6

func retry(ctx context.Context, try func() error) (err error) {
	began := time.Now()
	for left, pause := attempts-1, firstPause; ; left, pause = left-1, 3*pause {
		err = try()
		isDead := errors.Is(err, errSilent) && time.Since(began) >= 2*s3Silence
		if !mayPass(err) || isDead || left == 0 || ctx.Err() != nil {
			return err
		}
		if !wait.Sleep(ctx, pause) {
			return fmt.Errorf("%w (%w)", err, ctx.Err())
		}
	}
}
