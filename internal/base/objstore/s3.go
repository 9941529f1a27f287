package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"klamm/internal/base/httpclient"
	"klamm/internal/base/objurl"
)

// s3 is a Store below a prefix of a bucket.
type s3 struct {
	client         *minio.Core
	bucket, prefix string
}

// attempts is the number of tries of a request that fails for a passing reason.
const attempts = 4

func openS3(l objurl.Location, source string) (Store, error) {
	transport := httpclient.Outside(nil)
	transport.DisableCompression, transport.MaxIdleConnsPerHost, transport.ResponseHeaderTimeout = true, 32, 30*time.Second
	host, secure := "s3.amazonaws.com", true
	if l.Endpoint != nil {
		host, secure = l.Endpoint.Host, l.Endpoint.Scheme == "https"
	}
	client, err := minio.NewCore(host, &minio.Options{Creds: newCredentials(source), Secure: secure, Transport: transport,
		Region: cmp.Or(l.Region, os.Getenv("AWS_REGION")), MaxRetries: attempts})
	if err != nil {
		return nil, fmt.Errorf("the endpoint of the bucket is not valid: %w", err)
	}
	return &s3{client, l.Bucket, strings.TrimPrefix(l.Prefix+"/", "/")}, nil
}

// explain names the cause of an error. It leaves out the text of the server, which may repeat the access key.
func (s *s3) explain(verb, key string, err error) error {
	r, responded := errors.AsType[minio.ErrorResponse](err)
	server := s.client.EndpointURL().Host
	switch {
	case err == nil:
		return nil
	case !responded || r.StatusCode == 0:
		return fmt.Errorf("cannot %s %s in bucket %s: %w", verb, key, s.bucket, err)
	case r.Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", key, ErrNotFound)
	case r.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%s: %w", key, ErrShort)
	case r.Code == "InvalidObjectState":
		return fmt.Errorf("%s: %w", key, ErrArchived)
	case r.Code == minio.NoSuchBucket:
		return setupErrorf("the bucket %s does not exist at %s; create it, or correct the URL", s.bucket, server)
	case slices.Contains([]string{"InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken"}, r.Code):
		return setupErrorf("%s refuses the credentials (%s); check the access key and its secret", server, r.Code)
	case slices.Contains([]string{"AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion"}, r.Code):
		return setupErrorf("the bucket %s is in another region (%s); set region=%s in the URL", s.bucket, r.Code,
			cmp.Or(r.Region, "NAME"))
	case r.Code == minio.AccessDenied:
		return setupErrorf("%s does not allow these credentials to %s %s in bucket %s (%s); check them and their policy",
			server, verb, key, s.bucket, r.Code)
	}
	return fmt.Errorf("cannot %s %s in bucket %s: %s responds with status %d (%s)", verb, key, s.bucket, server,
		r.StatusCode, r.Code)
}

func (s *s3) Put(ctx context.Context, key string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	sum := md5.Sum(data) // the one checksum that all servers verify; object lock requires it
	_, err := s.client.PutObject(ctx, s.bucket, s.prefix+key, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	return s.explain("write", key, err)
}

// get reads a response into the buffer that alloc returns for its size. It repeats a response that breaks off, which
// the library does not.
func (s *s3) get(ctx context.Context, key string, o minio.GetObjectOptions, alloc func(size int64) ([]byte, error)) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for left := attempts - 1; ; left-- {
		body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+key, o)
		if err != nil {
			return s.explain("read", key, err)
		}
		dst, err := alloc(info.Size)
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w", key, err), body.Close())
		}
		_, err = io.ReadFull(body, dst)
		_ = body.Close() // it was only read
		if err == nil || left == 0 {
			return s.explain("read", key, err)
		}
	}
}

func (s *s3) Get(ctx context.Context, key string) (data []byte, err error) {
	err = s.get(ctx, key, minio.GetObjectOptions{}, func(size int64) ([]byte, error) {
		if size < 0 || size > 1<<31 {
			return nil, fmt.Errorf("the server reports the size %d", size)
		}
		data = make([]byte, size)
		return data, nil
	})
	return data, err
}

func (s *s3) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	var o minio.GetObjectOptions
	if err := o.SetRange(position, position+int64(len(dst))-1); err != nil {
		return err
	}
	return s.get(ctx, key, o, func(size int64) ([]byte, error) {
		if size >= 0 && size < int64(len(dst)) {
			return nil, ErrShort
		}
		return dst, nil
	})
}

func (s *s3) List(ctx context.Context, folder, after string) (objects []Object, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(Timeout, cancel) // a long list takes many requests
	defer silence.Stop()
	o := minio.ListObjectsOptions{Prefix: s.prefix + folder + "/", Recursive: true}
	if after != "" {
		o.StartAfter = s.prefix + after
	}
	for object := range s.client.ListObjectsIter(ctx, s.bucket, o) {
		if object.Err != nil {
			return nil, s.explain("list", folder, object.Err)
		}
		silence.Reset(Timeout)
		if key := strings.TrimPrefix(object.Key, s.prefix); key > after {
			objects = append(objects, Object{key, object.Size, object.StorageClass})
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return cmp.Compare(a.Key, b.Key) })
	return objects, s.explain("list", folder, ctx.Err()) // the library ends such a list without an error
}

func (s *s3) Delete(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	err := s.client.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
	return exceptNotFound(s.explain("delete", key, err))
}
