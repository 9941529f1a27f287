package objstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const s3Silence = 30 * time.Second

// transport carries the requests of minio-go. It ends silent ones and limits uploads. It also judges each response
// first, because the library takes any 404 for NoSuchKey, and any XML for an empty list.
type transport struct {
	base        *http.Transport
	keys        *credentials.Credentials
	findsRegion bool // none is set
}

// attempt is in the context of each call of the library.
type attempt struct {
	end      context.CancelCauseFunc // without it, the library would sleep after a failure, even after its last try
	lastPage string                  // the query
}

type attemptKey struct{}

func (t *transport) currentKeys(ctx context.Context) (credentials.Value, error) {
	keys, err := t.keys.GetWithContext(&credentials.CredContext{Context: ctx})
	if err != nil {
		return keys, credentialsError{err}
	}
	return keys, nil
}

func (t *transport) RoundTrip(q *http.Request) (r *http.Response, err error) {
	a, query := q.Context().Value(attemptKey{}).(*attempt), q.URL.Query()
	switch {
	case !query.Has("prefix"): // not a list
		r, err = t.send(q)
	case query.Has("start-after") && query.Has("continuation-token"):
		err = errSecondPage
	case a.lastPage == q.URL.RawQuery:
		err = errEndlessList
	case a.lastPage == "":
		a.lastPage = q.URL.RawQuery
		r, err = t.send(q)
	default: // the library could only begin again, so a long list might never end
		a.lastPage = q.URL.RawQuery
		err = retry(q.Context(), func() error {
			r, err = t.send(q)
			return err
		})
	}
	if err != nil {
		a.end(err)
	}
	return r, err
}

func (t *transport) send(q *http.Request) (*http.Response, error) {
	keys, err := t.currentKeys(q.Context())
	if err != nil {
		return nil, err
	}
	ctx, w, stop := watch(q.Context(), s3Silence)
	q = q.WithContext(ctx)
	if q.Body != nil {
		q.Body = &upload{ReadCloser: q.Body, watchdog: w, ctx: ctx, size: int(q.ContentLength)}
	}
	release := func() {
		stop()
		if context.Cause(ctx) == errSilent {
			t.base.CloseIdleConnections() // they are probably dead, too
		}
	}
	r, err := t.base.RoundTrip(q)
	if err != nil {
		defer release()
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	r.Body = releasingBody{watchedBody{r.Body, w}, release}
	err = judge(q, r, keys)
	if err == nil || t.findsRegion && passRegion(q, r, err) {
		return r, nil
	}
	_ = r.Body.Close() // it was only read
	if refused, ok := errors.AsType[*refusal](err); ok && refused.isOfKeys() {
		t.keys.Expire() // they may have been rotated
	}
	return nil, err
}

// releasingBody ends the watch of its request when it is closed.
type releasingBody struct {
	io.ReadCloser
	release func()
}

func (b releasingBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}

// judge returns nil for a response that looks like a success of S3.
func judge(q *http.Request, r *http.Response, keys credentials.Value) error {
	query, ok := q.URL.Query(), r.StatusCode == http.StatusOK
	isOfBucket := len(query) > 0 && !query.Has("versionId")
	switch {
	case r.StatusCode == http.StatusRequestedRangeNotSatisfiable: // only a list can confirm it
	case r.StatusCode/100 != 2:
		err := readRefusal(r, keys)
		if isOfBucket && isDefinite(err) {
			return setupErrorf("the server takes the bucket for an object (%v); check endpoint and addressing in the URL", err)
		}
		return err
	case isOfBucket:
		var root struct{ XMLName xml.Name }
		if err := peekXML(r, &root); err != nil {
			return err
		}
		name := root.XMLName.Local
		isList := strings.HasPrefix(name, "List") && name != "ListAllMyBucketsResult"
		ok = ok && !strings.EqualFold(name, "html") && (isList || !query.Has("prefix"))
		if ok && query.Has("versions") {
			return dropUnknownElements(r)
		}
	case q.Method == http.MethodGet:
		isPart := r.StatusCode == http.StatusPartialContent && r.Header.Get("Content-Range") != ""
		ok = (ok || isPart) && r.Header.Get("Last-Modified") != ""
	case q.Method == http.MethodDelete:
		ok = r.StatusCode == http.StatusNoContent
	case q.Method == http.MethodPut && r.ContentLength != 0:
		r.Header.Del("Etag") // it may be that of a page
	}
	if !ok {
		return foreignResponse(r.StatusCode)
	}
	return nil
}

// passRegion reports whether the library needs a failure to find the region. It gives the response the code at which
// the library takes the named region or its default, which it would not do at PermanentRedirect or NotImplemented.
func passRegion(q *http.Request, r *http.Response, err error) bool {
	asks := q.URL.Query().Has("location")
	e, isRefusal := errors.AsType[*refusal](err)
	switch {
	case !isRefusal:
		return asks && err == foreignResponse(http.StatusForbidden) // a gateway that allows only some requests
	case asks && e.has("NotImplemented") && r.Header.Get("Server") == "AmazonSnowball": // it has a region of its own
		return true
	case asks && (e.has("AccessDenied", "NotImplemented") || e.isOfRegion()),
		!asks && e.Region != "" && !strings.Contains(q.Header.Get("Authorization"), "/"+e.Region+"/"):
		r.Header.Set("X-Minio-Error-Code", minio.InvalidRegion)
		return true
	}
	return false
}

// peekXML decodes a body that is XML if it is from S3, and leaves a copy for the library.
func peekXML(r *http.Response, into any) error {
	const most = 16 << 20 // far above a list of 1,000 keys
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, most))
	r.Body = io.NopCloser(bytes.NewReader(body))
	if err == nil && xml.Unmarshal(body, into) != nil {
		return foreignResponse(r.StatusCode)
	}
	return err
}
