package archive

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeSample writes two points, each with one more record in partition t-0.
func writeSample(t *testing.T) (dir string, s *Bucket, last *Point) {
	t.Parallel()
	return writeSampleIn(t, false, "")
}

func writeSampleIn(t *testing.T, framed bool, keyFile string) (dir string, s *Bucket, last *Point) {
	dir = t.TempDir()
	s, err := Open("file://"+dir, "", keyFile)
	must(t, err)
	if !framed {
		s.Format = func() Format { return Format{} }
	}
	state := NewKey(States, 1, 0)
	must(t, PutText(t.Context(), s, state, func(io.Writer) error { return nil }))
	var extents []Extent
	for n := range int64(2) {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: n})
		b.Append(0, nil, []byte("value"))
		batch, err := b.Build()
		must(t, err)
		extents = append(extents, putExtent(t, s, NewKey(Tails, n+1, 0), n, batch))
		p := &Point{Key: NewPointKey(n+1, 0, time.Unix(60*n, 0), true), Gone: map[string]Gone{},
			Topics: map[string]Topic{"t": {cluster.TopicID{1}, []Partition{{Span: Span{End: n + 1}, Extents: extents}}}}}
		p.State, p.Whole = state, p.Key
		if last != nil {
			p.Chain = []Key{last.Key}
		}
		must(t, p.Put(t.Context(), s, last))
		last = p
	}
	return dir, s, last
}

// A release must read what an earlier one has written.
func TestTheTextOfAPoint(t *testing.T) {
	_, s, p := writeSample(t)
	text, err := GetText(t.Context(), s, p.Key)
	must(t, err)
	const want = `{"cluster_id":"","state":"states/000000000001-0000000000000000",` +
		`"chain":["points/000000000001-0000000000000000-19700101T000000.000Z.whole"],` +
		`"whole":"points/000000000002-0000000000000000-19700101T000100.000Z.whole"}` + "\n" +
		`{"topic":"t","keep":[0,1],"copy":{"end":2,"extents":[{"object":"tails/000000000002-0000000000000000",` +
		`"position":15,"size":73,"from":1,"to":2,"crc":14878579,"epoch":0,"copied":0}]}}` + "\n"
	if got, _ := io.ReadAll(text); string(got) != want {
		t.Errorf("got %s", got)
	}
	if got, err := Load(t.Context(), s, p.Key); err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestVerifyFindsEveryChangedByteAndMissingObject(t *testing.T) {
	t.Run("version 1", func(t *testing.T) { testVerify(t, false, "") })
	t.Run("version 2", func(t *testing.T) { testVerify(t, true, "") })
	t.Run("encrypted", func(t *testing.T) { testVerify(t, true, keyFile(t, firstKey)) })
}

func testVerify(t *testing.T, framed bool, keyFile string) {
	t.Parallel()
	dir, s, last := writeSampleIn(t, framed, keyFile)
	faults := func() string {
		r, err := Verify(t.Context(), s, func(int, int) {})
		must(t, err)
		return strings.Join(r.Damage, "\n")
	}
	keys, _ := fs.Glob(os.DirFS(dir), "*/*")
	if got := faults(); got != "" || len(keys) != 5 {
		t.Fatalf("%v: %s", keys, got)
	}
	for _, key := range keys {
		name := filepath.Join(dir, key)
		sound, err := os.ReadFile(name)
		must(t, err)
		for i := range sound {
			changed := slices.Clone(sound)
			changed[i]++
			for _, data := range [][]byte{changed, sound[:i]} {
				must(t, errors.Join(os.Remove(name), os.WriteFile(name, data, 0o600)))
				if got := faults(); !strings.Contains(got, key) {
					t.Fatalf("%s, at byte %d of %d: %q", key, i, len(data), got)
				}
			}
		}
		must(t, os.Remove(name))
		got := faults()
		if Key(key) != last.Key && !strings.Contains(got, key) || Key(key).In(Tails) && !strings.Contains(got, "t-0, offsets") {
			t.Errorf("without %s: %q", key, got)
		}
		must(t, os.WriteFile(name, sound, 0o600))
	}
}

func TestNewest(t *testing.T) {
	_, s, last := writeSample(t)
	partial := &Point{Key: NewPointKey(3, 0, time.Unix(120, 0), false)}
	must(t, partial.Put(t.Context(), s, nil))
	for at, want := range map[time.Time][2]Key{{}: {partial.Key, last.Key}, time.Unix(60, 0): {last.Key, last.Key},
		time.Unix(59, 0): {last.Chain[0], last.Chain[0]}, time.Unix(-1, 0): {}} {
		newest, whole, err := Newest(t.Context(), s, at)
		if got := [2]Key{newest, whole}; got != want || (err != nil) != (newest == "") {
			t.Errorf("at %v: %v, %v", at, got, err)
		}
	}
}
