package recovery_test

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/base/objstore"
	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/coord/memstore"
	"klamm/internal/coord/migrate"
	"klamm/internal/node"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/tests3"
)

// link is the way to a bucket, which all requests share.
type link struct {
	bytesPerSecond int   // 0 for no limit
	failsEvery     int64 // 0 for never

	requests atomic.Int64
	sending  sync.Mutex
}

// serve takes 20 ms for each request. A failure is by turns a 503, the 404 of a proxy, and a broken connection.
func (l *link) serve(w http.ResponseWriter, r *http.Request, server http.Handler) {
	wait.Sleep(r.Context(), 20*time.Millisecond)
	switch n := l.requests.Add(1); {
	case l.failsEvery == 0 || n%l.failsEvery != 0:
		server.ServeHTTP(&linkWriter{w, l, r, math.MaxInt}, r)
	case n/l.failsEvery%3 == 0:
		tests3.Refuse(http.StatusServiceUnavailable, "SlowDown")(w, r, server)
	case n/l.failsEvery%3 == 1:
		tests3.Page(http.StatusNotFound, "404 page not found")(w, r, server)
	default:
		server.ServeHTTP(&linkWriter{w, l, r, 1 << 20}, r)
		panic(http.ErrAbortHandler)
	}
}

type linkWriter struct {
	http.ResponseWriter
	link    *link
	request *http.Request
	left    int // bytes until the connection breaks
}

func (w *linkWriter) Write(data []byte) (int, error) {
	for chunk := range slices.Chunk(data, 32<<10) {
		w.left -= len(chunk)
		if w.left < 0 {
			panic(http.ErrAbortHandler)
		}
		if rate := w.link.bytesPerSecond; rate > 0 {
			w.link.sending.Lock()
			wait.Sleep(w.request.Context(), time.Duration(len(chunk))*time.Second/time.Duration(rate))
			w.link.sending.Unlock()
		}
		if _, err := w.ResponseWriter.Write(chunk); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}

// BenchmarkRestore measures the time from the checks of `klamm cluster restore` until the broker serves.
func BenchmarkRestore(b *testing.B) {
	b.Run("sound", func(b *testing.B) { benchmarkRestore(b, 400, &link{}) })
	b.Run("tenth-fails", func(b *testing.B) { benchmarkRestore(b, 400, &link{failsEvery: 10}) })
	b.Run("2Mbit", func(b *testing.B) { benchmarkRestore(b, 36, &link{bytesPerSecond: 250_000}) })
}

func benchmarkRestore(b *testing.B, megabytes int, way *link) {
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	ctx, s3 := b.Context(), tests3.Start(b)
	settings := map[string]string{"bucket.url": s3.URL, "bucket.credentials": s3.Credentials, "bucket.interval.ms": "2000"}
	source, err := archive.Open(s3.URL, s3.Credentials, "")
	check(err)
	source = source.Via(objstore.Attended(source.Store, nil))
	lost := testbroker.Start(b, testbroker.Config(b, b.TempDir(), settings))
	_, err = kadm.NewClient(lost.Client(b)).CreateTopic(ctx, 4, 1, nil, "t")
	check(err)
	writeRandom(b, lost, "t", megabytes)
	testcluster.Await(b, "the backup has all records", func() (bool, string) {
		p, err := restore.NewestPoint(ctx, source, time.Time{})
		return err == nil && p.Topics["t"].Bytes() > int64(megabytes)*1e6, fmt.Sprint(err)
	})
	check(lost.Stop())

	s3.Inject(way.serve)
	b.SetBytes(int64(megabytes) * 1e6)
	for b.Loop() {
		dir, engine := b.TempDir(), memstore.New()
		r := restore.Rebuilding{URL: s3.URL, Bucket: source, Config: testbroker.Config(b, dir, settings), Disks: vfs.OSDisks{},
			Brokers: func(former []cluster.BrokerID) ([]cluster.BrokerID, error) { return former, nil }}
		r.Point, err = restore.NewestPoint(ctx, source, time.Time{})
		check(err)
		plan, err := r.Plan(ctx)
		check(err)
		_, err = migrate.Copy(ctx, plan.State.Tree, engine.Client(), nil)
		check(err)
		restored := testbroker.StartWith(b, node.Options{Config: r.Config, Coordination: testbroker.Coordination(engine.Client())})
		b.StopTimer()
		check(errors.Join(restored.Stop(), os.RemoveAll(dir)))
		b.StartTimer()
	}
	b.ReportMetric(float64(way.requests.Load())/float64(b.N), "requests/op")
}
