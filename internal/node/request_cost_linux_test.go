//go:build !race

package node_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// A cost is what a whole broker spends on one request. Unlike a time, it is the same on every machine.
type cost struct {
	allocations, bytes uint64
	reads, writes      uint64 // system calls on sockets and files; sendfile counts as both
	syncs              uint64
	otherFileCalls     uint64 // such as open and stat
}

func (c cost) combine(other cost, f func(a, b uint64) uint64) cost {
	return cost{f(c.allocations, other.allocations), f(c.bytes, other.bytes), f(c.reads, other.reads),
		f(c.writes, other.writes), f(c.syncs, other.syncs), f(c.otherFileCalls, other.otherFileCalls)}
}

func smaller(a, b uint64) uint64 { return min(a, b) }

// The limits are today's costs, with a tenth to spare for memory. Raise one only with figures of "make bench". The race
// detector makes pools forget at random, so they hold only without it.
//
// The reads of a request are its first 4 KiB, its rest, and the one that finds the socket empty. A fetch also reads
// the header of its first batch.
func TestTheMostFrequentRequestsStayCheap(t *testing.T) {
	t.Run("with syncs", func(t *testing.T) { checkCosts(t, true) })
	t.Run("without syncs", func(t *testing.T) { checkCosts(t, false) })
}

func checkCosts(t *testing.T, syncs bool) {
	settings := map[string]string{}
	if !syncs {
		settings["log.flush.interval.messages"] = config.NoSyncs
	}
	var counts fileCounts
	machine := node.RealMachine()
	machine.Disks = countedDisks{machine.Disks, &counts}
	b := testbroker.StartWith(t, node.Options{Config: testbroker.Config(t, t.TempDir(), settings), Machine: machine,
		Coordination: testbroker.Coordination(memstore.New().Client())})
	cl := b.Client(t)
	adm := kadm.NewClient(cl)
	for topic, partitions := range map[string]int32{"single": 1, "batched": 1, "wide": 100} {
		if _, err := adm.CreateTopic(t.Context(), partitions, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	testcluster.AwaitNil(t, "the group's coordinator", func() error {
		_, err := adm.FetchOffsets(t.Context(), "readers")
		return err
	})
	cl.Close()

	// A round of the journal reads the new bytes of each partition, and has one write and one sync.
	oneSync := cost{5, 400, 1, 1, 1, 0}
	// A fetch reads what the produce before it has written.
	for _, c := range []struct {
		name    string
		request func(i int) kmsg.Request
		limit   cost
		ofSyncs cost // comes on top
	}{
		{"produce 1 record", produceOf(t, "single", 1, 1), cost{22, 1650, 2, 2, 0, 0}, oneSync},
		{"fetch 1 record", fetchOf("single", 1), cost{31, 2750, 4, 1, 0, 0}, cost{}},
		{"produce 600 records", produceOf(t, "batched", 1, 600), cost{22, 1650, 3, 2, 0, 0}, oneSync},
		{"fetch 600 records", fetchOf("batched", 600), cost{39, 3100, 5, 3, 0, 0}, cost{}},
		{"produce to 100 partitions", produceOf(t, "wide", 100, 1), cost{31, 63_000, 3, 101, 0, 0}, cost{5, 14_000, 100, 1, 1, 0}},
		{"commit 1 offset", commitOf("single", 1), cost{58, 4100, 2, 2, 0, 0}, oneSync},
		{"commit 100 offsets", commitOf("wide", 100), cost{58, 73_000, 2, 2, 0, 0}, oneSync},
	} {
		if syncs {
			c.limit = c.limit.combine(c.ofSyncs, func(a, b uint64) uint64 { return a + b })
		}
		got := costOf(t, b.Addr, c.request, &counts)
		if got.combine(c.limit, smaller) != got || got.syncs != c.limit.syncs {
			t.Errorf("%s costs %+v, and the limit is %+v", c.name, got, c.limit)
		}
	}
}

// costOf returns the least cost in several rounds, because background work and first uses only add to it.
func costOf(t *testing.T, addr string, request func(int) kmsg.Request, counts *fileCounts) (least cost) {
	const rounds, each = 10, 40
	conn := dialUncounted(t, addr)
	formatter, response := kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")), make([]byte, 1<<20)
	for round := range rounds {
		var frames [][]byte
		for i := range each {
			frames = append(frames, formatter.AppendRequest(nil, request(round*each+i), 1))
		}
		before := spentSoFar(t, counts)
		var err error
		for i := 0; i < each && err == nil; i++ {
			response, err = conn.exchange(frames[i], response)
		}
		got := spentSoFar(t, counts).combine(before, func(now, then uint64) uint64 { return (now - then) / each })
		if err == nil {
			err = errorOf(request(0).ResponseKind(), response)
		}
		if err != nil {
			t.Fatal(err)
		}
		least = got.combine(cmp.Or(least, got), smaller)
	}
	return least
}

func spentSoFar(t *testing.T, files *fileCounts) cost {
	c := cost{syncs: files.syncs.Load(), otherFileCalls: files.others.Load()}
	text, err := os.ReadFile("/proc/self/io")
	if os.IsNotExist(err) {
		t.Skip("this kernel does not count reads and writes")
	}
	_, counts, _ := strings.Cut(string(text), "syscr:")
	if _, scanErr := fmt.Sscanf(counts, "%d\nsyscw: %d", &c.reads, &c.writes); scanErr != nil {
		t.Fatal(err, scanErr)
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	c.allocations, c.bytes = memory.Mallocs, memory.TotalAlloc
	return c
}

// produceOf returns the requests of an idempotent producer, with a batch for each partition.
func produceOf(t *testing.T, topic string, partitions int32, records int) func(int) kmsg.Request {
	value := bytes.Repeat([]byte("x"), 100)
	return func(i int) kmsg.Request {
		b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: 7, BaseSequence: int32(i * records)})
		for range records {
			b.Append(record.NoTimestamp, []byte("key"), value)
		}
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		of := kmsg.ProduceRequestTopic{Topic: topic}
		for p := range partitions {
			of.Partitions = append(of.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
		}
		return &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{of}}
	}
}

// fetchOf returns requests for one batch after the other.
func fetchOf(topic string, records int) func(int) kmsg.Request {
	return func(i int) kmsg.Request {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = int64(i*records), 1
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		return req
	}
}

func commitOf(topic string, partitions int32) func(int) kmsg.Request {
	return func(i int) kmsg.Request {
		of := kmsg.OffsetCommitRequestTopic{Topic: topic}
		for p := range partitions {
			of.Partitions = append(of.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: int64(i)})
		}
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group, req.Topics = 9, "readers", []kmsg.OffsetCommitRequestTopic{of}
		return req
	}
}

// errorOf decodes a response, and returns the error of its first partition. A refusal would be cheap, too.
func errorOf(resp kmsg.Response, frame []byte) error {
	const header = 4 + 1 // the correlation id, and no tagged fields
	if err := resp.ReadFrom(frame[header:]); err != nil {
		return err
	}
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.OffsetCommitResponse:
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]; len(p.RecordBatches) == 0 {
		return fmt.Errorf("a fetch has no records: %+v", p)
	}
	return nil
}

// An uncountedConn is a blocking socket that adds nothing to a cost. It allocates nothing, and Linux counts neither
// sendto nor recvfrom as a write or a read.
type uncountedConn int

func dialUncounted(t *testing.T, addr string) uncountedConn {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	to := netip.MustParseAddrPort(addr)
	if err := unix.Connect(fd, &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}); err != nil {
		t.Fatal(err)
	}
	return uncountedConn(fd)
}

// exchange sends a request, and returns the frame of the response in the memory of buf.
func (c uncountedConn) exchange(request, buf []byte) ([]byte, error) {
	for len(request) > 0 {
		n, err := unix.SendmsgN(int(c), request, nil, nil, 0)
		if err != nil && err != unix.EINTR {
			return nil, err
		}
		request = request[n:]
	}
	if err := c.receive(buf[:4]); err != nil {
		return nil, err
	}
	buf = buf[:binary.BigEndian.Uint32(buf)]
	return buf, c.receive(buf)
}

func (c uncountedConn) receive(b []byte) error {
	for len(b) > 0 {
		switch n, _, err := unix.Recvfrom(int(c), b, 0); {
		case err == unix.EINTR:
		case n <= 0:
			return cmp.Or(err, io.ErrUnexpectedEOF)
		default:
			b = b[n:]
		}
	}
	return nil
}

// fileCounts has the operations in log dirs that are neither reads nor writes.
type fileCounts struct{ syncs, others atomic.Uint64 }

type countedDisks struct {
	vfs.Disks
	count *fileCounts
}

func (d countedDisks) OpenDir(path string) (vfs.Dir, error) {
	dir, err := d.Disks.OpenDir(path)
	if err != nil {
		return nil, err
	}
	count := func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir || op.Kind == vfs.OpSyncAll {
			d.count.syncs.Add(1)
		} else {
			d.count.others.Add(1)
		}
		return nil
	}
	return countedDir{vfs.NewFault(dir, count), dir, d.count}, nil
}

type countedDir struct {
	vfs.FS
	inner vfs.Dir
	count *fileCounts
}

func (d countedDir) SetGuard(g vfs.Guard) { d.inner.SetGuard(g) }

// OpenFile returns a file that sendfile can read, unlike those of vfs.Fault.
func (d countedDir) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	d.count.others.Add(1)
	f, err := d.inner.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return countedFile{f, f.(syscall.Conn), d.count}, nil
}

type countedFile struct {
	vfs.File
	syscall.Conn
	count *fileCounts
}

func (f countedFile) Sync() error {
	f.count.syncs.Add(1)
	return f.File.Sync()
}

func (f countedFile) Size() (int64, error) {
	f.count.others.Add(1)
	return f.File.Size()
}
