package coordtest

import (
	"errors"
	"fmt"
	"testing"

	"klamm/internal/coord"
)

// bulkWithExceptions covers the faster ways that engines have for many similar operations.
func bulkWithExceptions(t *testing.T, f *fixture) {
	const nodes, odd = 1100, 700
	path := func(i int) string { return fmt.Sprint("/a/b/", i) }
	f.create("/a", "/a/b", path(odd))
	var creates, sets []coord.Op
	var paths []string
	for i := range nodes {
		creates, sets = append(creates, coord.Create(path(i), nil)), append(sets, coord.Set(path(i), []byte(path(i)), 0))
		paths = append(paths, path(i))
	}
	sets[odd].Version = 5
	for want, ops := range [][]coord.Op{creates, sets} {
		results, err := f.s.Batch(t.Context(), nil, ops)
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range results {
			if (r.Err != nil) != (i == odd) || r.Err == nil && (r.Stat.Version != int32(want) || r.Stat.Mzxid == 0) {
				t.Fatalf("%v of %s: %+v", ops[i].Kind, path(i), r)
			}
		}
	}
	reads, err := f.s.GetMany(t.Context(), append(paths, path(nodes), path(3)))
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range reads[:nodes] {
		if r.Err != nil || r.Node.Path != path(i) || string(r.Node.Data) != path(i) || (r.Node.Stat.Version == 0) != (i == odd) {
			t.Fatalf("read of %s: %+v", path(i), r)
		}
	}
	if absent, again := reads[nodes], reads[nodes+1]; !errors.Is(absent.Err, coord.ErrNoNode) || string(again.Node.Data) != path(3) {
		t.Errorf("an absent node: %+v; a repeated one: %+v", absent, again)
	}
}
