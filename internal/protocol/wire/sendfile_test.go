//go:build linux

package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// segmentSource is a part of a real file that records how it was read.
type segmentSource struct {
	*trackedSource
	f        *os.File
	position int64
	none     bool // pretend that there is no file
}

func (s segmentSource) File() (syscall.Conn, int64, bool) { return s.f, s.position, !s.none }

func segmentFile(tb testing.TB, size int) (*os.File, []byte) {
	tb.Helper()
	data := make([]byte, size)
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	path := filepath.Join(tb.TempDir(), "segment")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		tb.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = f.Close() })
	return f, data
}

// fetchOnce sends one request on its own connection. It returns the frame of the response, or the bytes that arrived
// before the connection was closed.
func fetchOnce(t *testing.T, addr string) ([]byte, error) {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Write(fetchFrameOf(7)); err != nil {
		t.Fatal(err)
	}
	var length [4]byte
	if _, err := io.ReadFull(nc, length[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	n, err := io.ReadFull(nc, frame)
	return frame[:n], err
}

func TestLongRecordsOfFilesArriveAsTheyAre(t *testing.T) {
	const whole = 12 << 20
	f, data := segmentFile(t, whole)
	// Short ones between long ones, one too large for the socket's buffers, and one whose file is not to be had.
	stretches := [][2]int{{100, 10}, {5, 3 << 20}, {77, 4096}, {0, sendFileBytes}, {1, sendFileBytes - 1}, {300, 11 << 20}, {9, 1 << 20}, {3, 1}}
	var sources []segmentSource
	resp := &FetchResponse{Topics: []FetchTopic{{Topic: "t"}}}
	for i, s := range stretches {
		src := segmentSource{&trackedSource{data: data[s[0] : s[0]+s[1]]}, f, int64(s[0]), i == 6}
		sources = append(sources, src)
		p := NewFetchPartition(int32(i))
		p.Records = src
		resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, p)
	}
	addr, _ := serveTCP(t, fetchTable(), func(_ context.Context, r *Request) { r.Respond(resp, 0) })
	frame, err := fetchOnce(t, addr)
	if err != nil {
		t.Fatal(err)
	}
	var got kmsg.FetchResponse
	got.Version = 12
	if err := got.ReadFrom(frame[5:]); err != nil {
		t.Fatal(err)
	}
	for i, s := range stretches {
		if !bytes.Equal(got.Topics[0].Partitions[i].RecordBatches, data[s[0]:s[0]+s[1]]) {
			t.Errorf("records %d, %d bytes from %d, arrived changed", i, s[1], s[0])
		}
		copied := s[1] < sendFileBytes || sources[i].none
		if (sources[i].reads.Load() == 1) != copied {
			t.Errorf("records %d, %d bytes: read %d times", i, s[1], sources[i].reads.Load())
		}
	}
	var tracked []*trackedSource
	for _, s := range sources {
		tracked = append(tracked, s.trackedSource)
	}
	checkReleased(t, tracked)
}

func TestAFileThatEndsEarlyClosesTheConnection(t *testing.T) {
	f, data := segmentFile(t, 1<<20)
	for name, position := range map[string]int64{"in the records": 1 << 19, "before the records": 2 << 20} {
		t.Run(name, func(t *testing.T) {
			src := segmentSource{&trackedSource{data: data, short: 1}, f, position, false}
			behind := &trackedSource{data: make([]byte, 10)}
			p, q := NewFetchPartition(0), NewFetchPartition(1)
			p.Records, q.Records = src, behind
			resp := &FetchResponse{Topics: []FetchTopic{{Topic: "t", Partitions: []FetchPartition{p, q}}}}
			addr, log := serveTCP(t, fetchTable(), func(_ context.Context, r *Request) { r.Respond(resp, 0) })
			if frame, err := fetchOnce(t, addr); err == nil {
				t.Fatalf("got an answer of %d bytes", len(frame))
			}
			if lines := log.lines(); len(lines) != 1 || !strings.Contains(lines[0], "records could not be read") {
				t.Errorf("log is %q", lines)
			}
			checkReleased(t, []*trackedSource{src.trackedSource, behind})
		})
	}
}

// Only a read tells the source of its file's error. Here the file ends early, and the read succeeds.
func TestRecordsAreReadFromWhereTheKernelStops(t *testing.T) {
	for _, size := range []int{fetchNowBytes / 2, 3 << 20} { // sent by the reader, and by the writer
		f, data := segmentFile(t, size)
		if err := os.Truncate(f.Name(), int64(size/2)); err != nil {
			t.Fatal(err)
		}
		p := NewFetchPartition(0)
		p.Records = segmentSource{&trackedSource{data: data}, f, 0, false}
		resp := &FetchResponse{Topics: []FetchTopic{{Topic: "t", Partitions: []FetchPartition{p}}}}
		addr, _ := serveTCP(t, fetchTable(), func(_ context.Context, r *Request) { r.Respond(resp, 0) })
		if frame, err := fetchOnce(t, addr); err != nil || !bytes.Contains(frame, data) {
			t.Errorf("%d of %d bytes have arrived: %v", len(frame), size, err)
		}
	}
}

// vanishingSource has a file only for the first call. The rest of its records must then be copied.
type vanishingSource struct{ segmentSource }

func (s *vanishingSource) File() (syscall.Conn, int64, bool) {
	defer func() { s.none = true }()
	return s.segmentSource.File()
}

// randomFileResponse returns a response with short and long parts of a file, its expected frame, and its sources.
func randomFileResponse(rng *rand.Rand, id int32, f *os.File, data []byte) (resp *FetchResponse, frame []byte, sources []*trackedSource) {
	resp = answerWith()
	plain := &kmsg.FetchResponse{Version: 12, Topics: []kmsg.FetchResponseTopic{{Topic: "t"}}}
	sizes := []int{0, 100, 20_000, sendFileBytes, sendFileBytes + 1, 190_000, 300_000}
	for i := range rng.Int32N(4) {
		from, p := rng.IntN(1000), NewFetchPartition(i)
		src := segmentSource{&trackedSource{data: data[from : from+sizes[rng.IntN(len(sizes))]]}, f, int64(from), false}
		p.RecordBatches, p.Records = src.data, src
		if rng.IntN(3) == 0 {
			p.Records = &vanishingSource{src}
		}
		sources = append(sources, src.trackedSource)
		resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, p)
		plain.Topics[0].Partitions = append(plain.Topics[0].Partitions, p.FetchResponseTopicPartition)
	}
	return resp, AppendResponse(nil, plain, id), sources
}

// The client reads nothing until all requests were handled. So the socket gets full at some point of some response,
// and the writer has to continue where the reader has stopped.
func TestFetchResponsesStayWholeWhenTheSocketIsFull(t *testing.T) {
	f, data := segmentFile(t, 1<<20)
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			var all []*trackedSource
			t.Cleanup(func() { checkReleased(t, all) }) // after the server has stopped
			rng, responses := rand.New(rand.NewPCG(seed, 0)), make(chan *FetchResponse)
			addr, _ := serveTCP(t, fetchTable(), func(_ context.Context, r *Request) { r.Respond(<-responses, 0) }, Limits{SendBufferBytes: 40 << 10})
			nc, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			var want []byte
			for id := range int32(5) {
				resp, frame, sources := randomFileResponse(rng, id, f, data)
				want, all = append(want, frame...), append(all, sources...)
				if _, err := nc.Write(fetchFrameOf(id)); err != nil {
					t.Fatal(err)
				}
				responses <- resp
			}
			got := make([]byte, len(want))
			if n, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, want) {
				t.Errorf("the responses differ: %d of %d bytes, %v", n, len(want), err)
			}
		})
	}
}

func BenchmarkFetchByTheKernel(b *testing.B) {
	const size = 1 << 20
	f, data := segmentFile(b, size)
	nc := benchServer(b, func(_ context.Context, r *Request) {
		p := NewFetchPartition(0)
		p.Records = segmentSource{&trackedSource{data: data}, f, 0, false}
		r.Respond(&FetchResponse{Topics: []FetchTopic{{Topic: "t", Partitions: []FetchPartition{p}}}}, 0)
	})
	ask(b, nc, fetchFrameOf(1), size)
}
