package objstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// s3 is a Store below a prefix of a bucket. A proxy in front of the server can send any status and any page, so each
// method checks that a response is S3's own.
type s3 struct{ *client }

const contentType = "application/octet-stream"

func (s s3) Put(ctx context.Context, key string, data []byte) error {
	sum := md5.Sum(data) // the one checksum that all servers verify; object lock requires it
	header := http.Header{"Content-Type": {contentType}, "Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}}
	if s.SSE != "" {
		header.Set("X-Amz-Server-Side-Encryption", s.SSE)
	}
	if s.KMSKey != "" {
		header.Set("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", s.KMSKey)
	}
	q := request{method: http.MethodPut, key: key, header: header, body: data}
	return s.explain("write", key, s.call(ctx, q, func(r *http.Response) error {
		if r.Header.Get("Etag") != "" && r.ContentLength == 0 {
			return nil
		}
		return s.confirm(ctx, r, object{key: key}, func(size int64) bool { return size == int64(len(data)) })
	}))
}

func (s s3) Delete(ctx context.Context, key string) error {
	err := s.call(ctx, request{method: http.MethodDelete, key: key}, func(r *http.Response) error {
		if r.StatusCode != http.StatusNoContent {
			return foreignResponse(r.StatusCode)
		}
		return nil
	})
	return exceptNotFound(s.explain("delete", key, err))
}

// object is what a request is about.
type object struct {
	key     string
	version *version // nil for the present one
}

// confirm accepts a doubtful response only if a list has the object with a size that fits it.
func (s s3) confirm(ctx context.Context, r *http.Response, o object, fits func(size int64) bool) error {
	var p page
	if o.version != nil {
		p.Contents = []Object{o.version.Object}
	} else {
		query := url.Values{"list-type": {"2"}}
		if err := s.send(ctx, s.listRequest(o.key, query), s.receivePage(&p)); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(p.Contents, func(listed Object) bool { return listed.Key == o.key && fits(listed.Size) }) {
		return foreignResponse(r.StatusCode)
	}
	return nil
}

func (s s3) Get(ctx context.Context, key string) ([]byte, error) { return s.get(ctx, object{key: key}) }

func (s s3) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	return s.read(ctx, &download{object: object{key: key}, dst: dst, position: position})
}

func (s s3) get(ctx context.Context, o object) ([]byte, error) {
	d := &download{object: o, wantsAll: true}
	if err := s.read(ctx, d); err != nil {
		return nil, err
	}
	return d.dst, nil
}

// download is the state of a read, which takes several requests if responses break off.
type download struct {
	object
	wantsAll bool // dst is yet to be made, with the size of the object
	dst      []byte
	position int64 // of dst in the object
	filled   int
}

func (d *download) next() int64 { return d.position + int64(d.filled) }
func (d *download) end() int64  { return d.position + int64(len(d.dst)) }

func (d *download) request() request {
	q := request{method: http.MethodGet, key: d.key}
	if d.version != nil {
		q.query = url.Values{"versionId": {d.version.ID}}
	}
	if !d.wantsAll {
		q.header = http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", d.next(), d.end()-1)}}
	}
	return q
}

func (s s3) read(ctx context.Context, d *download) error {
	for d.wantsAll || d.filled < len(d.dst) {
		before := d.filled
		err := s.retry(ctx, func() error {
			err := s.send(ctx, d.request(), func(r *http.Response) error { return s.receive(ctx, r, d) })
			if d.filled > before { // the next request continues, with all its attempts
				s.hasResponded.Store(true)
				return nil
			}
			return err
		})
		if err != nil {
			return partialRead{s.explain("read", d.key, err), d.filled}
		}
	}
	return nil
}

// sizeMax is far above the size of any object.
const sizeMax = 1 << 31

func (s s3) receive(ctx context.Context, r *http.Response, d *download) error {
	if r.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return cmp.Or(s.confirm(ctx, r, d.object, func(size int64) bool { return size < d.end() }), ErrShort)
	}
	first, size, ok := rangeOf(r)
	if !ok || first > d.next() || r.Header.Get("Last-Modified") == "" {
		return foreignResponse(r.StatusCode)
	}
	// A tool that has copied the backup may have changed the types of its objects.
	if size < d.end() || !strings.Contains(r.Header.Get("Content-Type"), "/octet-stream") {
		if err := s.confirm(ctx, r, d.object, func(listed int64) bool { return listed == size }); err != nil {
			return err
		}
	}
	switch {
	case size < d.end():
		return ErrShort
	case d.wantsAll && size > sizeMax:
		return setupErrorf("it has %d bytes, so another program has overwritten it", size)
	case d.wantsAll:
		d.dst, d.wantsAll = make([]byte, size), false
	}
	if _, err := io.CopyN(io.Discard, r.Body, d.next()-first); err != nil { // a proxy may ignore the range
		return err
	}
	n, err := io.ReadFull(r.Body, d.dst[d.filled:])
	d.filled += n
	return err
}

// rangeOf returns the position of a response's body in its object, and the size of that.
func rangeOf(r *http.Response) (first, size int64, ok bool) {
	text := r.Header.Get("Content-Range")
	if text == "" {
		return 0, r.ContentLength, r.StatusCode == http.StatusOK && r.ContentLength >= 0
	}
	var last int64
	_, err := fmt.Sscanf(text, "bytes %d-%d/%d", &first, &last, &size)
	return first, size, err == nil && 0 <= first && first < size
}
