package simtime

import (
	"context"
	crand "crypto/rand"
	"crypto/sha256"
	"fmt"
	"hash/maphash"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"
)

func TestTimeAdvancesWhileAMutexIsAwaited(t *testing.T) {
	Run(t, 1, func(t *testing.T) {
		var plain sync.Mutex
		var rw sync.RWMutex
		for _, locks := range [][2]sync.Locker{{&plain, &plain}, {&rw, rw.RLocker()}, {rw.RLocker(), &rw}} {
			locks[0].Lock()
			began := time.Now()
			time.AfterFunc(time.Hour, locks[0].Unlock)
			locks[1].Lock()
			if waited := time.Since(began); waited != time.Hour || began.Year() != 2027 {
				t.Errorf("waited %v from %v, want an hour in 2027", waited, began)
			}
			locks[1].Unlock()
		}
	})
}

var initialized = time.Now()

func TestTheStartOfTheProcessIsFixed(t *testing.T) {
	Run(t, 1, func(t *testing.T) {
		if age := time.Since(initialized); age != 24*time.Hour {
			t.Errorf("the process is %v old, want a day", age)
		}
	})
}

func TestOnlyTheSeedDecides(t *testing.T) {
	trace := func(seed uint64, disturb func()) string {
		h := sha256.New()
		Run(t, seed, func(*testing.T) { useChance(h, disturb) })
		return fmt.Sprintf("%x", h.Sum(nil))
	}
	want := trace(1, func() {})
	t.Log("trace", want)
	if trace(2, func() {}) == want {
		t.Error("two seeds have the same trace")
	}
	var garbage []byte
	for name, disturb := range map[string]func(){
		"nothing":      func() {},
		"garbage":      func() { garbage = make([]byte, 4<<20) },
		"collections":  runtime.GC,
		"system calls": func() { _, _ = os.ReadDir(".") },
		"preemption":   func() { sha256.Sum256(make([]byte, 4<<20)) },
	} {
		if got := trace(1, disturb); got != want {
			t.Errorf("with %s the trace is %s, want %s", name, got, want)
		}
	}
	runtime.KeepAlive(garbage)
}

// useChance writes what goroutines see of each source of chance.
func useChance(w io.Writer, disturb func()) {
	type compound struct {
		p *int
		n int
	}
	var (
		mu         sync.Mutex
		wg         sync.WaitGroup
		pool       sync.Pool
		shared     sync.Map
		byPointer  = map[*int]int{}
		byCompound = map[compound]int{}
		byAny      = map[any]int{}
		byString   = map[string]int{}
	)
	parent, cancel := context.WithCancel(context.Background())
	time.AfterFunc(time.Second, cancel)
	for id := range 2000 {
		wg.Go(func() {
			ctx, stop := context.WithCancel(parent)
			defer stop()
			chosen := 0
			one := time.After(time.Second)
			if id%100 == 0 {
				disturb() // may change the order of the channels' addresses
			}
			select {
			case <-ctx.Done():
			case <-one:
				chosen = 1
			case <-time.After(time.Second):
				chosen = 2
			}
			runtime.Gosched()
			mu.Lock()
			defer mu.Unlock()
			if id%100 == 0 {
				disturb()
				disturb()
				time.Sleep(time.Millisecond)
			}
			byPointer[&id], byCompound[compound{&id, 1}], byAny[ctx], byString[crand.Text()] = id, id, id, id
			shared.Store(&id, id)
			fmt.Fprintln(w, id, chosen, time.Now(), rand.Int(), maphash.String(maphash.MakeSeed(), "a"), pool.Get())
			pool.Put(&[]int{id})
		})
	}
	wg.Wait()
	for _, ids := range []iter.Seq[int]{maps.Values(byPointer), maps.Values(byCompound), maps.Values(byAny), maps.Values(byString)} {
		next, stop := iter.Pull(ids)
		for id, ok := next(); ok; id, ok = next() {
			fmt.Fprintln(w, id)
			time.Sleep(time.Millisecond)
		}
		stop()
	}
	for _, id := range shared.Range {
		fmt.Fprintln(w, id)
	}
}
