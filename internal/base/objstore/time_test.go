package objstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/testkit/tests3"
)

// The tests of this file run in simulated time.

// pipes is a listener without sockets.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func served(t *testing.T, handle http.HandlerFunc) Store {
	s, listener := open(t, "s3://bkt?region=r&endpoint=http://127.0.0.1", saved(t, tests3.Keys)).(s3), make(pipes)
	s.transport.base.DialContext = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		listener <- far
		return near, nil
	}
	server := &http.Server{Handler: handle}
	go server.Serve(listener)
	t.Cleanup(func() { must(t, server.Shutdown(context.Background())) })
	return s
}

// slow has a pause before each read.
type slow struct {
	io.Reader
	io.Seeker
	pause time.Duration
}

func (s slow) Read(p []byte) (int, error) {
	time.Sleep(s.pause) // simulated time
	return s.Reader.Read(p)
}

var large = bytes.Repeat([]byte("12345678"), 1<<17)

// serveLarge takes any upload, and has large at each key.
func serveLarge(pause time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", `"1"`)
		w.Header().Set("Content-Type", contentType)
		if r.Method == http.MethodPut {
			_, _ = io.Copy(io.Discard, slow{r.Body, nil, pause})
			return
		}
		object := bytes.NewReader(large)
		http.ServeContent(w, r, "", time.Now(), slow{object, object, pause})
	}
}

func TestSlowTransfersFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		s, began := served(t, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			serveLarge(5*time.Second)(w, r)
		}), time.Now()
		must(t, s.Put(t.Context(), "a/1", large))
		got, err := s.Get(t.Context(), "a/1")
		if err != nil || !bytes.Equal(got, large) || requests.Load() != 2 || time.Since(began) < 10*time.Minute {
			t.Errorf("%d bytes in %d requests and %v: %v", len(got), requests.Load(), time.Since(began), err)
		}
	})
}

func TestSilenceEndsARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := served(t, func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }), time.Now()
		_, listErr := s.List(t.Context(), "a", "")
		putErr := s.Put(t.Context(), "a/1", large)
		if !errors.Is(listErr, errSilent) || !errors.Is(putErr, errSilent) || time.Since(began) > 125*time.Second {
			t.Errorf("after %v: %v; %v", time.Since(began), listErr, putErr)
		}
	})
}

func TestOnlySilenceEndsACallOfADirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := openDir(t.TempDir()).do(t.Context(), func(_ context.Context, w watchdog) error {
			for range 10 {
				time.Sleep(time.Minute) // simulated time
				w.progress()
			}
			<-t.Context().Done()
			return nil
		})
		if !errors.Is(err, errSilent) || !mayPass(err) || time.Since(began) != 12*time.Minute {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestATenthOfFailingRequestsCostsLittleTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads, latency = 1000, 10 * time.Millisecond
		faults := []tests3.Fault{tests3.Refuse(503, "SlowDown"), tests3.Page(404, "not found"),
			func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }}
		var requests atomic.Uint64
		s, began := served(t, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(latency) // simulated time
			if n := rand.New(rand.NewPCG(requests.Add(1), 1)).IntN(10 * len(faults)); n < len(faults) {
				faults[n](w, r, nil)
			} else {
				serveLarge(0)(w, r)
			}
		}), time.Now()
		for range reads {
			must(t, Patient(s, nil).ReadAt(t.Context(), "a/1", make([]byte, 8), 0))
		}
		if factor := float64(time.Since(began)) / float64(reads*latency); factor > 1.3 {
			t.Errorf("it takes %.2f times as long", factor)
		}
	})
}

func TestUploadsShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, uploads = 16 << 10, 4
		want := time.Duration(uploads*len(large)/rate) * time.Second // longer than any silence
		for _, s := range []Store{served(t, serveLarge(0)), openDir(t.TempDir())} {
			ctx, began := WithLimit(t.Context(), &Limit{Rate: func() int64 { return rate }}), time.Now()
			var all sync.WaitGroup
			for n := range uploads {
				all.Go(func() {
					err := s.Put(ctx, fmt.Sprint("a/", n), large)
					if took := time.Since(began); err != nil || (took-want).Abs() > time.Second {
						t.Errorf("%T: upload %d took %v, want %v: %v", s, n, took, want, err)
					}
				})
			}
			all.Wait()
		}
	})
}

func TestALimitedUploadIsSmoothAndFollowsAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rate atomic.Int64
		rate.Store(100_000)
		began := time.Now()
		s := served(t, func(w http.ResponseWriter, r *http.Request) {
			for n := range time.Duration(5) {
				_, _ = io.CopyN(io.Discard, r.Body, 100_000)
				if took := time.Since(began); (took - (n+1)*time.Second).Abs() > 2*turn {
					t.Errorf("part %d has arrived after %v", n, took)
				}
			}
			rate.Store(0)
			serveLarge(0)(w, r)
		})
		must(t, s.Put(WithLimit(t.Context(), &Limit{Rate: rate.Load}), "a/1", large))
		if took := time.Since(began); took > 6*time.Second {
			t.Error(took)
		}
	})
}

func TestALongListRepeatsOnlyTheFailedPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages = 20
		var requests atomic.Int32
		s := served(t, func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1)%2 == 1 {
				tests3.Page(404, "not found")(w, r, nil)
				return
			}
			next := r.URL.Query().Get("continuation-token") + "x"
			fmt.Fprintf(w, "<ListBucketResult><Contents><Key>a/%s</Key></Contents><IsTruncated>%v</IsTruncated>"+
				"<NextContinuationToken>%[1]s</NextContinuationToken></ListBucketResult>", next, len(next) < pages)
		})
		objects, err := s.List(t.Context(), "a", "")
		if err != nil || len(objects) != pages || requests.Load() != 2*pages {
			t.Errorf("%d objects in %d requests: %v", len(objects), requests.Load(), err)
		}
	})
}

func TestSilenceEndsABody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := served(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "9")
			w.Header().Set("Content-Type", contentType)
			w.Header().Set("Last-Modified", time.Now().Format(http.TimeFormat))
			w.(http.Flusher).Flush()
			<-t.Context().Done()
		}), time.Now()
		_, listErr := s.List(t.Context(), "a", "")
		_, getErr := s.Get(t.Context(), "a/1")
		if !errors.Is(listErr, errSilent) || !errors.Is(getErr, errSilent) || time.Since(began) > 125*time.Second {
			t.Errorf("after %v: %v; %v", time.Since(began), listErr, getErr)
		}
	})
}
