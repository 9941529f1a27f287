package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// s3 is a Store below a prefix of a bucket. A proxy in front of the server can send any status and any page, so a
// list must confirm what the transport cannot judge.
type s3 struct{ *client }

const contentType = "application/octet-stream"

func (s s3) Put(ctx context.Context, key string, data []byte) error {
	sum := md5.Sum(data) // the one checksum that all servers verify; object lock requires it
	o := minio.PutObjectOptions{ContentType: contentType, DisableContentSha256: true}
	if s.SSE != "" {
		o.ServerSideEncryption = encryption{s.SSE, s.KMSKey}
	}
	return s.explain("write", key, s.call(ctx, func(ctx context.Context) error {
		info, err := s.core.PutObject(ctx, s.Bucket, s.prefix+key, bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(sum[:]), "", o)
		if err != nil || info.ETag != "" {
			return err
		}
		return s.confirm(ctx, http.StatusOK, object{key: key}, func(size int64) bool { return size == int64(len(data)) })
	}))
}

// encryption is an encrypt.ServerSide. Those of the library lack aws:kms:dsse.
type encryption struct{ method, key string }

func (e encryption) Type() encrypt.Type { return encrypt.Type(e.method) }

func (e encryption) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, e.method)
	if e.key != "" {
		h.Set(encrypt.SseKmsKeyID, e.key)
	}
}

func (s s3) Delete(ctx context.Context, key string) error {
	err := s.call(ctx, func(ctx context.Context) error {
		return s.core.RemoveObject(ctx, s.Bucket, s.prefix+key, minio.RemoveObjectOptions{})
	})
	return exceptNotFound(s.explain("delete", key, err))
}

// object is what a request is about.
type object struct {
	key     string
	version *version // nil for the present one
}

// confirm accepts a doubtful response only if a list has the object with a size that fits it.
func (s s3) confirm(ctx context.Context, status int, o object, fits func(size int64) bool) (err error) {
	ok := o.version != nil && fits(o.version.Size)
	if o.version == nil {
		err = s.try(ctx, func(ctx context.Context) error {
			return s.each(ctx, minio.ListObjectsOptions{Prefix: o.key}, func(listed Object, _ minio.ObjectInfo) {
				ok = ok || listed.Key == o.key && fits(listed.Size)
			})
		})
	}
	if err == nil && !ok {
		return foreignResponse(status)
	}
	return err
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

func (d *download) options() (o minio.GetObjectOptions) {
	if d.version != nil {
		o.VersionID = d.version.id
	}
	if !d.wantsAll {
		o.Set("Range", fmt.Sprintf("bytes=%d-%d", d.next(), d.end()-1))
	}
	return o
}

func (s s3) read(ctx context.Context, d *download) error {
	for d.wantsAll || d.filled < len(d.dst) {
		before := d.filled
		err := retry(ctx, func() error {
			const beyond = http.StatusRequestedRangeNotSatisfiable
			err := s.try(ctx, func(ctx context.Context) error { return s.receive(ctx, d) })
			if err == foreignResponse(beyond) {
				return cmp.Or(s.confirm(ctx, beyond, d.object, func(size int64) bool { return size < d.end() }), ErrShort)
			}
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

func (s s3) receive(ctx context.Context, d *download) error {
	body, info, header, err := s.core.GetObject(ctx, s.Bucket, s.prefix+d.key, d.options())
	if err != nil {
		return err
	}
	defer body.Close()
	status, first, size := http.StatusOK, int64(0), info.Size // first is the position of the body in the object
	if text := header.Get("Content-Range"); text != "" {
		status = http.StatusPartialContent
		_, err = fmt.Sscanf(text, "bytes %d-%d/%d", &first, new(int64), &size)
	}
	if err != nil || first < 0 || first > min(size, d.next()) {
		return foreignResponse(status)
	}
	// A tool that has copied the backup may have changed the types of its objects.
	if size < d.end() || !strings.Contains(header.Get("Content-Type"), "/octet-stream") {
		if err := s.confirm(ctx, status, d.object, func(listed int64) bool { return listed == size }); err != nil {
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
	if _, err := io.CopyN(io.Discard, body, d.next()-first); err != nil { // a proxy may ignore the range
		return err
	}
	n, err := io.ReadFull(body, d.dst[d.filled:])
	d.filled += n
	return err
}
