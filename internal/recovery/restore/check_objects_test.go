package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"klamm/internal/base/objstore"
	"klamm/internal/storage/archive"
)

// oneObject has a fixed list, and a fixed result for each read.
type oneObject struct {
	objstore.Store
	listed objstore.Object
	read   error
}

func (o oneObject) List(context.Context, string, string) ([]objstore.Object, error) {
	return []objstore.Object{o.listed}, nil
}

func (o oneObject) ReadAt(context.Context, string, []byte, int64) error { return o.read }

func TestOnlyAReadProvesThatAnObjectIsUnusable(t *testing.T) {
	const key = "pieces/1"
	p := &archive.Point{Topics: map[string]archive.Topic{"t": {Partitions: []archive.Partition{
		{Span: archive.Span{End: 5}, Extents: []archive.Extent{{Object: key, Position: 10, Size: 90, To: 5}}}}}}}
	frozen := objstore.Object{Key: key, Size: 100, StorageClass: "GLACIER"}
	for _, c := range []struct {
		store oneObject
		want  string
	}{
		{oneObject{listed: objstore.Object{Key: key, Size: 100}, read: errors.New("it needs no read")}, "[] <nil>"},
		{oneObject{}, "[] <nil>"},               // the list is incomplete
		{oneObject{listed: frozen}, "[] <nil>"}, // it is thawed
		{oneObject{listed: frozen, read: objstore.ErrArchived}, "Restore all archived"},
		{oneObject{read: errors.New("404 page not found")}, "[] 404"},
		{oneObject{read: objstore.ErrNotFound}, "offsets 0 to 4 of t-0"},
		{oneObject{listed: objstore.Object{Key: key, Size: 99}, read: objstore.ErrShort}, "offsets 0 to 4 of t-0"},
	} {
		got := fmt.Sprint(checkObjects(t.Context(), archive.Plain(c.store), p, func(string) bool { return true }, true))
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c.store, got)
		}
	}
}
