package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fetch responses have versions 0 to 18. Before version 4 the records are message sets, which the caller must provide.
const (
	fetchMaxVersion           = 18
	fetchFlexibleVersion      = 12
	fetchTopicIDVersion       = 13
	fetchNodeEndpointsVersion = 16
)

// RecordSource is a sequence of record batches, usually in a segment file. Its length never changes. If it is an
// io.ReaderAt, long ones are read in pieces instead of by ReadInto.
type RecordSource interface {
	// Len returns the number of bytes.
	Len() int
	// ReadInto fills dst, which has Len bytes. It is called at most once, on a goroutine of the connection unless the
	// response is Direct. If it returns fewer bytes or an error, for instance because the segment was truncated, the
	// connection is closed.
	ReadInto(dst []byte) (int, error)
	// Release is called exactly once, after ReadInto or instead of it.
	Release()
}

// FileSource is a RecordSource whose bytes are in a file of the operating system. The kernel sends long ones from the
// page cache to the socket without a copy into this process.
type FileSource interface {
	RecordSource
	// File returns the file, which stays open until Release, and the position of the bytes in it. ok is false if there
	// is no such file. ReadInto is then used.
	File() (file syscall.Conn, position int64, ok bool)
}

// BytesSource is a RecordSource in memory.
type BytesSource []byte

// Len returns the number of bytes.
func (b BytesSource) Len() int { return len(b) }

// ReadInto copies the bytes to dst.
func (b BytesSource) ReadInto(dst []byte) (int, error) { return copy(dst, b), nil }

// Release does nothing.
func (b BytesSource) Release() {}

// FetchResponse is the response to a Fetch request of version 0 to 18. Its record bytes are read from their sources
// when the response is written. The encoding equals that of a kmsg.FetchResponse with the same records in memory.
type FetchResponse struct {
	Version        int16 // set by Respond
	ThrottleMillis int32
	ErrorCode      int16                      // v7+
	SessionID      int32                      // v7+
	Topics         []FetchTopic               // in the order of the response
	Brokers        []kmsg.FetchResponseBroker // node endpoints, v16+

	// Direct allows Respond to read the records and send a short response itself, which saves waking the writer. The
	// caller must hold no locks, and reading the records must not need the disk.
	Direct bool

	// Prepare, if set, is called with the response before it is encoded, on the connection's writer goroutine. It is
	// for work that would take too long for the caller of Respond. It may change all fields except Version. It
	// must call Pause between the parts of its work, and reserve the memory for the work and for the records that it
	// leaves in a BytesSource. It may skip the rest if Pause returns false.
	Prepare func(resp *FetchResponse, p *Preparation)
}

// FetchTopic is a topic of a FetchResponse. Topic is sent up to v12, TopicID from v13 on.
type FetchTopic struct {
	Topic      string
	TopicID    [16]byte
	Partitions []FetchPartition
}

// FetchPartition is a partition of a FetchResponse. NewFetchPartition sets the protocol's defaults. The records are
// those of Records, or RecordBatches if Records is nil. Like Kafka, the encoder sends missing records as empty, not as
// null.
type FetchPartition struct {
	kmsg.FetchResponseTopicPartition
	Records RecordSource
	// AppendTime, if set, is sent in a tagged field of klamm; see appendTimeTag.
	AppendTime int64
}

// NewFetchPartition returns a partition with the protocol's defaults and no records.
func NewFetchPartition(partition int32) FetchPartition {
	p := FetchPartition{FetchResponseTopicPartition: kmsg.NewFetchResponseTopicPartition()}
	p.Partition = partition
	return p
}

// Key returns the API key of Fetch.
func (f *FetchResponse) Key() int16 { return keyFetch }

// SetVersion sets the version to encode.
func (f *FetchResponse) SetVersion(v int16) { f.Version = v }

// IsFlexible reports whether the version has tagged fields.
func (f *FetchResponse) IsFlexible() bool { return f.Version >= fetchFlexibleVersion }

// SetThrottle sets the throttle time.
func (f *FetchResponse) SetThrottle(millis int32) { f.ThrottleMillis = millis }

// Release releases all sources. Call it only for a response that is not passed to Respond, which releases them itself.
func (f *FetchResponse) Release() {
	for t := range f.Topics {
		for p := range f.Topics[t].Partitions {
			part := &f.Topics[t].Partitions[p]
			if part.Records != nil {
				part.Records.Release()
				part.Records = nil
			}
		}
	}
}

// recordCut is a position in an encoded response where record bytes are inserted.
type recordCut struct {
	at  int // offset in the encoded bytes
	n   int // number of record bytes
	src RecordSource

	sent int // record bytes that the reader has sent
}

// file returns the place of the records in a file. ok is false if they have to be copied.
func (c *recordCut) file() (file syscall.Conn, position int64, ok bool) {
	if c.n >= sendFileBytes {
		if src, ok := c.src.(FileSource); ok {
			return src.File()
		}
	}
	return nil, 0, false
}

// fetchFrame is an encoded fetch response: all bytes except the records, and the positions of these.
type fetchFrame struct {
	head    *buffer
	cuts    []recordCut
	records int // number of bytes of all cuts
	sent    int // bytes of head that the reader has sent
}

// size returns the bytes of the frame with its records.
func (f *fetchFrame) size() int { return len(f.head.b) + f.records }

// release releases the buffer and the remaining sources.
func (f *fetchFrame) release() {
	for i := range f.cuts {
		if src := f.cuts[i].src; src != nil {
			f.cuts[i].src = nil
			src.Release()
		}
	}
	if f.head != nil {
		f.head.release()
		f.head = nil
	}
}

// encode takes ownership of the sources and encodes the rest as a complete frame. If it returns an error, it has
// released the sources.
func (f *FetchResponse) encode(correlationID int32) (*fetchFrame, error) {
	frame := &fetchFrame{head: getBuffer(512)}
	e := fetchEncoder{version: f.Version, flexible: f.IsFlexible(), frame: frame}
	e.dst = appendResponseHeader(frame.head.b, correlationID, e.flexible)
	e.response(f)
	frame.head.b = e.dst
	size := frame.size() - 4
	var err error
	switch {
	case f.Version < 0 || f.Version > fetchMaxVersion:
		err = fmt.Errorf("fetch response of version %d", f.Version)
	case size > math.MaxInt32:
		err = fmt.Errorf("fetch response of %d bytes", size)
	}
	if err != nil {
		frame.release()
		return nil, err
	}
	binary.BigEndian.PutUint32(e.dst, uint32(size))
	return frame, nil
}

// mustEncode is like encode, but panics on errors. These are programming errors.
func (f *FetchResponse) mustEncode(correlationID int32) *fetchFrame {
	frame, err := f.encode(correlationID)
	if err != nil {
		panic("wire: " + err.Error())
	}
	return frame
}

// fetchEncoder encodes a fetch response (Kafka: FetchResponse.json).
type fetchEncoder struct {
	dst      []byte
	version  int16
	flexible bool
	frame    *fetchFrame
}

func (e *fetchEncoder) response(f *FetchResponse) {
	if e.version >= 1 {
		e.int32(f.ThrottleMillis)
	}
	if e.version >= 7 {
		e.int16(f.ErrorCode)
		e.int32(f.SessionID)
	}
	e.length(len(f.Topics))
	for t := range f.Topics {
		topic := &f.Topics[t]
		if e.version >= fetchTopicIDVersion {
			e.dst = append(e.dst, topic.TopicID[:]...)
		} else {
			e.dst = appendString(e.dst, &topic.Topic, e.flexible)
		}
		e.length(len(topic.Partitions))
		for p := range topic.Partitions {
			e.partition(&topic.Partitions[p])
		}
		e.noTags()
	}
	if !e.flexible {
		return
	}
	if e.version < fetchNodeEndpointsVersion || len(f.Brokers) == 0 {
		e.noTags()
		return
	}
	brokers := e.brokers(f.Brokers)
	e.dst = append(e.dst, 1)
	e.tag(0, brokers)
}

func (e *fetchEncoder) partition(p *FetchPartition) {
	e.int32(p.Partition)
	e.int16(p.ErrorCode)
	e.int64(p.HighWatermark)
	if e.version >= 4 {
		e.transactions(p)
	}
	if e.version >= 11 {
		e.int32(p.PreferredReadReplica)
	}
	e.records(p)
	if e.flexible {
		e.partitionTags(p)
	}
}

func (e *fetchEncoder) transactions(p *FetchPartition) {
	e.int64(p.LastStableOffset)
	if e.version >= 5 {
		e.int64(p.LogStartOffset)
	}
	if p.AbortedTransactions == nil {
		e.length(-1)
	} else {
		e.length(len(p.AbortedTransactions))
	}
	for i := range p.AbortedTransactions {
		e.int64(p.AbortedTransactions[i].ProducerID)
		e.int64(p.AbortedTransactions[i].FirstOffset)
		e.noTags()
	}
}

// records stores the position of a source's bytes, or appends records in memory.
func (e *fetchEncoder) records(p *FetchPartition) {
	src := p.Records
	if src == nil {
		e.length(len(p.RecordBatches))
		e.dst = append(e.dst, p.RecordBatches...)
		return
	}
	p.Records = nil
	n := src.Len()
	e.length(n)
	e.frame.cuts = append(e.frame.cuts, recordCut{at: len(e.dst), n: n, src: src})
	e.frame.records += n
}

func (e *fetchEncoder) partitionTags(p *FetchPartition) {
	diverging := p.DivergingEpoch.Epoch != -1 || p.DivergingEpoch.EndOffset != -1
	leader := p.CurrentLeader.LeaderID != -1 || p.CurrentLeader.LeaderEpoch != -1
	snapshot := p.SnapshotID.EndOffset != -1 || p.SnapshotID.Epoch != -1
	count := byte(0)
	for _, present := range []bool{diverging, leader, snapshot, p.AppendTime != 0} {
		if present {
			count++
		}
	}
	e.dst = append(e.dst, count)
	if diverging {
		e.tagHead(0, 4+8+1)
		e.int32(p.DivergingEpoch.Epoch)
		e.int64(p.DivergingEpoch.EndOffset)
		e.noTags()
	}
	if leader {
		e.tagHead(1, 4+4+1)
		e.int32(p.CurrentLeader.LeaderID)
		e.int32(p.CurrentLeader.LeaderEpoch)
		e.noTags()
	}
	if snapshot {
		e.tagHead(2, 8+4+1)
		e.int64(p.SnapshotID.EndOffset)
		e.int32(p.SnapshotID.Epoch)
		e.noTags()
	}
	if p.AppendTime != 0 {
		e.dst = append(binary.AppendUvarint(e.dst, uint64(appendTimeTag)), 8)
		e.int64(p.AppendTime)
	}
}

// brokers encodes the node endpoints separately, because the tag begins with their size.
func (e *fetchEncoder) brokers(brokers []kmsg.FetchResponseBroker) []byte {
	dst := binary.AppendUvarint(nil, uint64(len(brokers))+1)
	for i := range brokers {
		b := &brokers[i]
		dst = binary.BigEndian.AppendUint32(dst, uint32(b.NodeID))
		dst = appendString(dst, &b.Host, true)
		dst = binary.BigEndian.AppendUint32(dst, uint32(b.Port))
		dst = appendString(dst, b.Rack, true)
		dst = append(dst, 0)
	}
	return dst
}

func (e *fetchEncoder) tagHead(tag byte, size int) {
	e.dst = append(e.dst, tag)
	e.dst = binary.AppendUvarint(e.dst, uint64(size))
}

func (e *fetchEncoder) tag(tag byte, value []byte) {
	e.tagHead(tag, len(value))
	e.dst = append(e.dst, value...)
}

// noTags ends a structure if the version is flexible.
func (e *fetchEncoder) noTags() {
	if e.flexible {
		e.dst = append(e.dst, 0)
	}
}

// length writes a nullable length as an int32, or in compact form. -1 means null.
func (e *fetchEncoder) length(n int) {
	if e.flexible {
		e.dst = binary.AppendUvarint(e.dst, uint64(n+1))
		return
	}
	e.int32(int32(n))
}

func (e *fetchEncoder) int16(v int16) { e.dst = binary.BigEndian.AppendUint16(e.dst, uint16(v)) }
func (e *fetchEncoder) int32(v int32) { e.dst = binary.BigEndian.AppendUint32(e.dst, uint32(v)) }
func (e *fetchEncoder) int64(v int64) { e.dst = binary.BigEndian.AppendUint64(e.dst, uint64(v)) }
