package objstore

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

// past is a versioned bucket as it was at a time, whatever was deleted or overwritten since. It cannot be written.
type past struct {
	s3      s3
	mu      sync.Mutex
	folders map[string]*pastFolder
}

// pastFolder is listed once, because the past does not change.
type pastFolder struct {
	lock     chan struct{} // a mutex whose wait can end with a context
	versions map[string]version
}

// version is a version of an object, or a delete marker.
type version struct {
	Object
	id             string
	isDeleteMarker bool
}

// versions returns the objects that a folder had, by key.
func (p *past) versions(ctx context.Context, folder string) (_ map[string]version, err error) {
	p.mu.Lock()
	if p.folders[folder] == nil {
		p.folders[folder] = &pastFolder{lock: make(chan struct{}, 1)}
	}
	f := p.folders[folder]
	p.mu.Unlock()
	select {
	case f.lock <- struct{}{}:
		defer func() { <-f.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if f.versions == nil {
		f.versions, err = p.listVersions(ctx, folder)
	}
	return f.versions, err
}

func (p *past) listVersions(ctx context.Context, folder string) (map[string]version, error) {
	if p.s3.VersionsAt.After(time.Now()) {
		return nil, setupErrorf("versions-at is in the future; choose a time before the backup was damaged")
	}
	found, o := map[string]version{}, minio.ListObjectsOptions{Prefix: folder + "/", WithVersions: true}
	err := p.s3.call(ctx, func(ctx context.Context) error {
		return p.s3.each(ctx, o, func(listed Object, v minio.ObjectInfo) {
			// Times may have whole seconds. Among equal ones the first is the newest.
			if !v.LastModified.After(p.s3.VersionsAt) && v.LastModified.After(found[listed.Key].Written) {
				found[listed.Key] = version{listed, v.VersionID, v.IsDeleteMarker}
			}
		})
	})
	if err != nil {
		return nil, p.s3.explain("list the versions of", folder, err)
	}
	maps.DeleteFunc(found, func(_ string, v version) bool { return v.isDeleteMarker })
	return found, nil
}

var errNoVersions = setupErrorf("the server does not list versions as S3 does, so versions-at cannot be used; copy " +
	"the old versions to a new prefix with the provider's tools")

// dropUnknownElements reduces a list of versions to what the library needs, since it fails at any element that it does
// not know. Entries of another form are an error: without them the backup would seem empty.
func dropUnknownElements(r *http.Response) error {
	var list struct {
		Elements []struct {
			XMLName   xml.Name
			VersionID *string `xml:"VersionId"`
			Content   []byte  `xml:",innerxml"`
		} `xml:",any"`
	}
	if err := peekXML(r, &list); err != nil {
		return err
	}
	body := bytes.NewBufferString("<ListVersionsResult>")
	for _, e := range list.Elements {
		name := e.XMLName.Local
		if name == "Contents" || name == "Version" && e.VersionID == nil {
			return errNoVersions
		}
		switch name {
		case "Version", "DeleteMarker", "EncodingType", "IsTruncated", "NextKeyMarker", "NextVersionIdMarker":
			fmt.Fprintf(body, "<%s>%s</%[1]s>", name, e.Content)
		}
	}
	body.WriteString("</ListVersionsResult>")
	r.Body, r.ContentLength = io.NopCloser(body), int64(body.Len())
	return nil
}

func (p *past) find(ctx context.Context, key string) (object, error) {
	folder, _, _ := strings.Cut(key, "/")
	versions, err := p.versions(ctx, folder)
	v, ok := versions[key]
	if err == nil && !ok {
		err = fmt.Errorf("%s: %w", key, ErrNotFound)
	}
	return object{key, &v}, err
}

func (p *past) Get(ctx context.Context, key string) ([]byte, error) {
	o, err := p.find(ctx, key)
	if err != nil {
		return nil, err
	}
	return p.s3.get(ctx, o)
}

func (p *past) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	o, err := p.find(ctx, key)
	if err != nil {
		return err
	}
	return p.s3.read(ctx, &download{object: o, dst: dst, position: position})
}

func (p *past) List(ctx context.Context, folder, after string) (objects []Object, _ error) {
	versions, err := p.versions(ctx, folder)
	for _, v := range versions {
		objects = append(objects, v.Object)
	}
	return sortedAfter(objects, after), err
}

var errPast = setupErrorf("a URL with versions-at can only be read")

func (p *past) Put(context.Context, string, []byte) error { return errPast }
func (p *past) Delete(context.Context, string) error      { return errPast }
