// Package fetchsize limits the memory of a consumer of the client library.
//
// The library decodes each response at once, and only limits its compressed size. So this package measures what the
// records of a response need, and chooses the size of the next ones by that. If the records suddenly compress far
// better, it stops the decoding, and the library fetches the rest again.
package fetchsize

import (
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// usualMemory is what the decoded responses of all brokers should need together. A consumer has those that its
	// caller works on, and the next ones.
	usualMemory = 8 << 20
	// mostDecompressed is the size after which no further batch of a response is decompressed.
	mostDecompressed = 4 * usualMemory

	firstBytes, leastBytes = 256 << 10, 1 << 10 // a response always has one whole batch
	growth                 = 4                  // from one response to the next

	recordMemory = 200 // a kgo.Record and the pointers to it
	batchHeader  = 61
)

// ErrPostponed is in the error of a partition whose other batches come with a later poll. Callers must ignore it.
var ErrPostponed = errors.New("the response needs too much memory")

// Options returns the options for one client, whose responses have at most the given bytes for one partition.
func Options(partitionBytes int32) []kgo.Opt {
	l := &limiter{Decompressor: kgo.DefaultDecompressor(), partitionBytes: partitionBytes, size: firstBytes,
		brokers: map[int32]bool{}}
	return []kgo.Opt{kgo.FetchMaxBytes(firstBytes), kgo.FetchMaxPartitionBytes(min(partitionBytes, firstBytes)),
		kgo.WithDecompressor(l), kgo.WithHooks(l)}
}

// limiter counts the batches since the arrival of the last response. Those of several brokers may be mixed.
type limiter struct {
	kgo.Decompressor
	partitionBytes int32

	mu              sync.Mutex
	client          *kgo.Client
	brokers         map[int32]bool // those that have sent batches
	size, next      int64          // the limit for responses when the last one arrived, and since then
	fetched, memory int64
	decompressed    int
}

// OnNewClient implements kgo.HookNewClient.
func (l *limiter) OnNewClient(client *kgo.Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.client = client
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (l *limiter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key != kmsg.Fetch.Int16() && key != kmsg.ShareFetch.Int16() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fetched > 0 {
		l.size = l.next
	}
	l.fetched, l.memory, l.decompressed = 0, 0, 0
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (l *limiter) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if batch.NumRecords == 0 || l.client == nil { // such as a postponed one
		return
	}
	l.brokers[from.NodeID] = true
	l.fetched += int64(batchHeader + batch.CompressedBytes)
	l.memory += int64(batchHeader + batch.UncompressedBytes + batch.NumRecords*recordMemory)
	fitting := usualMemory / int64(len(l.brokers)) * l.fetched / l.memory
	l.next = max(min(fitting, growth*l.size), leastBytes)
	l.client.UpdateFetchMaxBytes(int32(l.next), l.partitionBytes)
}

// Decompress implements kgo.Decompressor.
func (l *limiter) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	l.mu.Lock()
	// In a share group, a batch that is given back would count as delivered. Its broker limits the records instead.
	isFull := l.decompressed > mostDecompressed && l.client != nil && l.client.OptValue(kgo.ShareGroup) == ""
	l.mu.Unlock()
	if isFull {
		return nil, ErrPostponed
	}
	out, err := l.Decompressor.Decompress(src, codec)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.decompressed += len(out)
	return out, err
}
