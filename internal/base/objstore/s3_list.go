package objstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

var (
	// The library would repeat start-after beside the continuation token, and some servers refuse the pair. Its call
	// for a single page takes no context. So the transport stops it there, and List begins a new list.
	errSecondPage  = setupErrorf("a list with start-after has a second page")
	errEndlessList = setupErrorf("the server does not say how its list continues")
)

func (s s3) List(ctx context.Context, folder, after string) (objects []Object, _ error) {
	for from := after; ; {
		part, err := s.listFrom(ctx, folder, from)
		objects = append(objects, part...)
		switch {
		case err == nil:
			return sortedAfter(objects, after), nil
		case !errors.Is(err, errSecondPage):
			return nil, s.explain("list", folder, err)
		case len(part) > 0 && part[0].Key > from && slices.IsSortedFunc(part, byKey):
			from = part[len(part)-1].Key
		default: // only tokens lead past a page that is empty or out of order
			objects, from = nil, ""
		}
	}
}

// listFrom returns the first page along with errSecondPage.
func (s s3) listFrom(ctx context.Context, folder, after string) (objects []Object, err error) {
	o := minio.ListObjectsOptions{Prefix: folder + "/"}
	if after != "" {
		o.StartAfter = s.prefix + after
	}
	err = s.call(ctx, func(ctx context.Context) error {
		objects = nil
		return s.each(ctx, o, func(listed Object, _ minio.ObjectInfo) { objects = append(objects, listed) })
	})
	return objects, err
}

func byKey(a, b Object) int { return cmp.Compare(a.Key, b.Key) }

func sortedAfter(objects []Object, after string) []Object {
	objects = slices.DeleteFunc(objects, func(o Object) bool { return o.Key <= after })
	slices.SortFunc(objects, byKey)
	return objects
}

// each visits the entries of a list. Their keys and o.Prefix are as the Store has them.
func (s s3) each(ctx context.Context, o minio.ListObjectsOptions, visit func(Object, minio.ObjectInfo)) error {
	o.Prefix, o.Recursive = s.prefix+o.Prefix, true
	for info := range s.core.ListObjectsIter(ctx, s.Bucket, o) {
		switch {
		case minio.ToErrorResponse(info.Err).Code == minio.NotImplemented: // the library's word for a missing token
			return errEndlessList
		case info.Err != nil:
			return info.Err
		}
		s.hasResponded.Store(true)
		visit(Object{strings.TrimPrefix(info.Key, s.prefix), info.Size, info.StorageClass, info.LastModified}, info)
	}
	return ctx.Err() // the library ends such a list without an error
}
