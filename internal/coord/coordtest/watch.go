package coordtest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"klamm/internal/coord"
)

var watchTests = map[string]func(*testing.T, *fixture){
	"a node watch fires on creation, data and deletion": watchNode,
	"a child watch fires when the set of names changes": watchChildren,
	"other paths do not fire":                           watchOtherPaths,
	"pending events coalesce":                           watchCoalesces,
	"a removed watch is silent":                         watchRemoved,
	"a closed watcher ends Next":                        watchClosed,
	"no change after Add is missed":                     watchMissesNothing,
	"every client sees the change":                      watchAcrossClients,
	"a change is readable at its event":                 watchThenRead,
	"changed children are named or unknown":             watchNamesChildren,
}

func (f *fixture) wantEvents(w coord.Watcher, want ...coord.WatchEvent) {
	f.Helper()
	got := map[coord.WatchEvent]bool{}
	for len(got) < len(want) {
		for _, e := range f.next(w) {
			got[e] = true
		}
	}
	for _, e := range want {
		if !got[e] {
			f.Errorf("events %v lack %v", got, e)
		}
	}
}

// createBeforeWatch creates nodes and waits for their events. Otherwise a later watch could still receive these.
func (f *fixture) createBeforeWatch(paths ...string) {
	f.Helper()
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/created", coord.WatchNode)
	f.create(paths...)
	f.create("/created")
	f.next(w)
}

func watchNode(t *testing.T, f *fixture) {
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/a", coord.WatchNode)
	fired := coord.WatchEvent{Path: "/a", Kind: coord.WatchNode}
	for _, op := range []coord.Op{coord.Create("/a", nil), coord.Set("/a", []byte("x"), 0), coord.Delete("/a", 1), coord.Create("/a", nil)} {
		f.multi(op)
		f.wantEvents(w, fired)
	}
}

func watchChildren(t *testing.T, f *fixture) {
	f.createBeforeWatch("/p", "/p/a")
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/p", coord.WatchChildren)
	fired := coord.WatchEvent{Path: "/p", Kind: coord.WatchChildren}
	f.multi(coord.Create("/p/b", nil))
	f.wantEvents(w, fired)
	f.multi(coord.Delete("/p/b", 0))
	f.wantEvents(w, fired)
	f.batch(nil, coord.Create("/p/c", nil))
	f.wantEvents(w, fired)
	if err := f.s.DeleteTree(f.ctx, nil, "/p/c"); err != nil {
		t.Fatal(err)
	}
	f.wantEvents(w, fired)
}

func watchOtherPaths(t *testing.T, f *fixture) {
	f.createBeforeWatch("/p", "/p/a", "/q")
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/p", coord.WatchChildren)
	w.Add("/p", coord.WatchNode)
	w.Add("/q", coord.WatchNode)
	f.multi(coord.Set("/p/a", []byte("x"), 0))
	f.create("/p/a/deep", "/q/child", "/pp")
	f.multi(coord.Set("/q", []byte("x"), 0))
	if got := f.next(w); len(got) != 1 || got[0] != (coord.WatchEvent{Path: "/q", Kind: coord.WatchNode}) {
		t.Errorf("events are %v", got)
	}
}

func watchCoalesces(t *testing.T, f *fixture) {
	f.createBeforeWatch("/a", "/b", "/end")
	w, last := f.s.NewWatcher(), f.s.NewWatcher()
	defer w.Close()
	defer last.Close()
	w.Add("/a", coord.WatchNode)
	w.Add("/b", coord.WatchNode)
	last.Add("/end", coord.WatchNode)
	for i := range int32(20) {
		f.multi(coord.Set("/b", nil, i))
		f.multi(coord.Set("/a", nil, i))
	}
	f.multi(coord.Set("/end", nil, 0))
	f.next(last) // both watchers receive the changes in the same order
	f.multi(coord.Set("/end", nil, 1))
	f.next(last)
	got := f.next(w)
	if len(got) != 2 || got[0].Path != "/b" || got[1].Path != "/a" {
		t.Errorf("events are %v", got)
	}
}

func watchRemoved(t *testing.T, f *fixture) {
	f.createBeforeWatch("/a", "/b")
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/a", coord.WatchNode)
	w.Add("/b", coord.WatchNode)
	w.Remove("/a", coord.WatchNode)
	f.multi(coord.Set("/a", nil, 0))
	f.multi(coord.Set("/b", nil, 0))
	if got := f.next(w); len(got) != 1 || got[0].Path != "/b" {
		t.Errorf("events are %v", got)
	}
}

func watchClosed(t *testing.T, f *fixture) {
	w := f.s.NewWatcher()
	w.Add("/a", coord.WatchNode)
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := w.Next(f.ctx); !errors.Is(err, coord.ErrClosed) {
			t.Errorf("got %v", err)
		}
	})
	w.Close()
	wg.Wait()
	w.Close() // closing twice is allowed
}

// watchMissesNothing reads the node after each event. In the end it must have read the last value.
func watchMissesNothing(t *testing.T, f *fixture) {
	const writes = 300
	f.create("/a", "/p")
	other := f.Connect()
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/a", coord.WatchNode)
	w.Add("/p", coord.WatchChildren)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for i := range writes {
			_, err := other.Multi(f.ctx, coord.Set("/a", []byte(strconv.Itoa(i)), int32(i)), coord.Create(fmt.Sprintf("/p/%d", i), nil))
			if err != nil {
				t.Errorf("write %d: %v", i, err)
			}
		}
	})
	data, children := "", 0
	for data != strconv.Itoa(writes-1) || children != writes {
		for _, e := range f.next(w) {
			if e.Kind == coord.WatchNode {
				data = string(f.get("/a").Data)
				continue
			}
			names, err := f.s.Children(f.ctx, "/p")
			if err != nil {
				t.Fatal(err)
			}
			children = len(names)
		}
	}
}

func watchAcrossClients(t *testing.T, f *fixture) {
	f.create("/a")
	var watchers []coord.Watcher
	for range 3 {
		w := f.Connect().NewWatcher()
		defer w.Close()
		w.Add("/a", coord.WatchNode)
		watchers = append(watchers, w)
	}
	f.multi(coord.Set("/a", nil, 0))
	for _, w := range watchers {
		f.wantEvents(w, coord.WatchEvent{Path: "/a", Kind: coord.WatchNode})
	}
}

// watchThenRead reads the node immediately after an event, while the writer may still wait for its answer. If an event
// came before its change was visible, the reader would miss the last change. Events without a change are allowed.
func watchThenRead(t *testing.T, f *fixture) {
	f.create("/p")
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/p", coord.WatchChildren)
	for i := range f.size(2000) {
		op, want := coord.Create("/p/x", nil), 1
		if i%2 == 1 {
			op, want = coord.Delete("/p/x", coord.AnyVersion), 0
		}
		written := make(chan error, 1)
		go func() {
			_, err := f.s.Multi(f.ctx, op)
			written <- err
		}()
		for shown := -1; shown != want; {
			f.next(w)
			names, err := f.s.Children(f.ctx, "/p")
			if err != nil {
				t.Fatal(err)
			}
			shown = len(names)
		}
		if err := <-written; err != nil {
			t.Fatal(err)
		}
	}
}

func watchNamesChildren(t *testing.T, f *fixture) {
	f.createBeforeWatch("/p", "/p/old", "/p/stays")
	w := f.s.NewWatcher()
	defer w.Close()
	w.Add("/p", coord.WatchChildren)
	if _, known := w.TakeChildren("/p"); known {
		t.Fatal("the changes before the first call are known")
	}
	f.multi(coord.Create("/p/new", nil), coord.Delete("/p/old", coord.AnyVersion), coord.Create("/p/stays/below", nil))
	var all []string
	for len(all) < 2 {
		f.next(w)
		names, known := w.TakeChildren("/p")
		if !known {
			return
		}
		all = append(all, names...)
	}
	if slices.Sort(all); !slices.Equal(all, []string{"new", "old"}) {
		t.Errorf("changed children: %v", all)
	}
}
