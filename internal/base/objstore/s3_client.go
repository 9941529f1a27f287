package objstore

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"klamm/internal/base/httpclient"
	"klamm/internal/base/objurl"
	"klamm/internal/base/wait"
)

// client sends signed requests to a bucket. It takes only signatures and credentials from minio-go, whose own client
// invents S3's error codes for a proxy's responses, sleeps after each failure, and replaces named hosts.
type client struct {
	objurl.Location
	prefix   string // of keys, with its slash
	http     *http.Client
	keys     *credentials.Credentials
	silence  time.Duration
	trustErr error // why AWS_CA_BUNDLE is not in use

	foundRegion  atomic.Value // a string, if Region is empty
	hasResponded atomic.Bool  // with a response of S3, so the endpoint is no typo
}

func openS3(l objurl.Location, source string) (Store, error) {
	l, err := withDefaults(l)
	if err != nil {
		return nil, err
	}
	trust, trustErr := trustedCAs()
	transport := httpclient.Outside(trust)
	transport.DisableCompression, transport.MaxIdleConnsPerHost = true, 32
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP1(true) // HTTP/2 would repeat a silent request on the same dead connection
	jar, _ := cookiejar.New(nil)       // for sticky load balancers; it never fails
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s := s3{&client{Location: l, prefix: strings.TrimPrefix(l.Prefix+"/", "/"), keys: newCredentials(source),
		http:    &http.Client{Transport: transport, Jar: jar, CheckRedirect: noRedirect},
		silence: 30 * time.Second, trustErr: trustErr}}
	if !l.VersionsAt.IsZero() {
		return &past{s3: s, folders: map[string]*pastFolder{}}, nil
	}
	return s, nil
}

type request struct {
	method string
	key    string // empty for the bucket
	query  url.Values
	header http.Header
	body   []byte
}

// call is send with retries.
func (c *client) call(ctx context.Context, q request, receive func(*http.Response) error) error {
	return c.retry(ctx, func() error { return c.send(ctx, q, receive) })
}

// attempts limits the tries of a request. Their pauses add up to 0.6 s, so that a round of the backup fails soon, and
// shows the cause. Patient waits for longer.
const attempts = 6

func (c *client) retry(ctx context.Context, try func() error) (err error) {
	began := time.Now()
	for left, pause := attempts-1, firstPause; ; left, pause = left-1, 3*pause {
		err = try()
		if errors.Is(err, errSilent) {
			c.http.CloseIdleConnections() // they are probably dead, too
			if time.Since(began) >= 2*c.silence {
				return err
			}
		}
		if !mayPass(err) || left == 0 || ctx.Err() != nil {
			return err
		}
		if !wait.Sleep(ctx, pause) {
			return fmt.Errorf("%w (%w)", err, ctx.Err())
		}
	}
}

// send sends a request to the bucket's region. receive gets a response of success, or of a range beyond the end.
func (c *client) send(ctx context.Context, q request, receive func(*http.Response) error) error {
	region, err := c.findRegion(ctx)
	if err != nil {
		return err
	}
	err = c.sendTo(ctx, region, q, receive)
	if r, ok := errors.AsType[*refusal](err); ok && c.Region == "" && r.Region != "" && r.Region != region {
		c.foundRegion.Store(r.Region)
		return c.sendTo(ctx, r.Region, q, receive)
	}
	return err
}

func (c *client) sendTo(ctx context.Context, region string, q request, receive func(*http.Response) error) error {
	ctx, w, stop := watch(ctx, c.silence)
	defer stop()
	keys, err := c.keys.GetWithContext(&credentials.CredContext{Context: ctx, Client: c.http, Endpoint: c.Endpoint.String()})
	if err != nil {
		return credentialsError{err}
	}
	req := &http.Request{Method: q.method, URL: c.urlOf(region, q), Header: http.Header{"User-Agent": {"klamm"}}}
	maps.Copy(req.Header, q.header)
	if len(q.body) > 0 {
		req.Body, req.ContentLength = io.NopCloser(&upload{watchdog: w, ctx: ctx, data: q.body}), int64(len(q.body))
	}
	r, err := c.http.Do(sign(req, keys, region).WithContext(ctx))
	if err != nil {
		return cmp.Or(context.Cause(ctx), errors.Unwrap(err)) // without the long URL
	}
	defer r.Body.Close()
	r.Body = watchedBody{r.Body, w}
	if r.StatusCode/100 == 2 || r.StatusCode == http.StatusRequestedRangeNotSatisfiable && q.header["Range"] != nil {
		err = receive(r)
	} else {
		err = readRefusal(r, keys)
	}
	if q.key == "" && err != nil && isDefinite(err) {
		return setupErrorf("the server takes the bucket for an object (%v); check endpoint and addressing in the URL", err)
	}
	refused, isRefusal := errors.AsType[*refusal](err)
	if isRefusal && refused.isOfKeys() {
		c.keys.Expire() // they may have been rotated
	}
	if isRefusal || isDefinite(err) {
		c.hasResponded.Store(true)
		return err
	}
	return cmp.Or(context.Cause(ctx), err)
}

func sign(r *http.Request, keys credentials.Value, region string) *http.Request {
	const sumOfNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	sum, signV4 := sumOfNothing, signer.SignV4
	if r.Body != nil {
		sum = "UNSIGNED-PAYLOAD" // its MD5 is signed
	}
	if s3utils.IsAmazonOutpostsEndpoint(*r.URL) {
		signV4 = signer.SignV4Outposts
	}
	r.Header.Set("X-Amz-Content-Sha256", sum)
	return signV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, cmp.Or(region, defaultRegion))
}

// decodeXML reads a body that is XML if it is from S3.
func decodeXML(r *http.Response, into any) error {
	const most = 16 << 20 // far above a list of 1,000 keys
	body, err := io.ReadAll(io.LimitReader(r.Body, most))
	if err == nil && xml.Unmarshal(body, into) != nil {
		return foreignResponse(r.StatusCode)
	}
	return err
}
