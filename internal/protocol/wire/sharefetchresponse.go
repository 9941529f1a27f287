package wire

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareFetchResponse is the response to a ShareFetch request of version 1 or 2. Like those of a FetchResponse, its
// record bytes are read from their sources when the response is written.
type ShareFetchResponse struct {
	kmsg.ShareFetchResponse
	// Sources has the records of all partitions, in the order of the response; nil for a partition without records.
	Sources []RecordSource
}

// Release releases all sources. Call it only for a response that is not passed to Respond, which releases them itself.
func (f *ShareFetchResponse) Release() {
	for _, src := range f.Sources {
		if src != nil {
			src.Release()
		}
	}
	f.Sources = nil
}

// mustEncode takes ownership of the sources and encodes the rest as a complete frame (Kafka: ShareFetchResponse.json).
func (f *ShareFetchResponse) mustEncode(correlationID int32) *fetchFrame {
	frame := &fetchFrame{head: getBuffer(512)}
	e := fetchEncoder{flexible: true, frame: frame, dst: appendResponseHeader(frame.head.b, correlationID, true)}
	e.int32(f.ThrottleMillis)
	e.error(f.ErrorCode, f.ErrorMessage)
	e.int32(f.AcquisitionLockTimeoutMillis)
	e.length(len(f.Topics))
	for _, t := range f.Topics {
		e.dst = append(e.dst, t.TopicID[:]...)
		e.length(len(t.Partitions))
		for i := range t.Partitions {
			e.sharePartition(&t.Partitions[i], f.Sources[0])
			f.Sources = f.Sources[1:]
		}
		e.noTags()
	}
	brokers := make([]kmsg.FetchResponseBroker, len(f.NodeEndpoints))
	for i, b := range f.NodeEndpoints {
		brokers[i] = kmsg.FetchResponseBroker(b)
	}
	e.dst = append(e.dst, e.brokers(brokers)...)
	e.noTags()
	frame.head.b = e.dst
	size := frame.size() - 4
	if size > math.MaxInt32 {
		frame.release()
		panic(fmt.Sprintf("wire: share fetch response of %d bytes", size))
	}
	binary.BigEndian.PutUint32(e.dst, uint32(size))
	return frame
}

func (e *fetchEncoder) sharePartition(p *kmsg.ShareFetchResponseTopicPartition, records RecordSource) {
	e.int32(p.Partition)
	e.error(p.ErrorCode, p.ErrorMessage)
	e.error(p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage)
	e.int32(p.CurrentLeader.LeaderID)
	e.int32(p.CurrentLeader.LeaderEpoch)
	e.noTags()
	e.records(&FetchPartition{Records: records})
	e.length(len(p.AcquiredRecords))
	for _, a := range p.AcquiredRecords {
		e.int64(a.FirstOffset)
		e.int64(a.LastOffset)
		e.int16(a.DeliveryCount)
		e.noTags()
	}
	e.noTags()
}

func (e *fetchEncoder) error(code int16, message *string) {
	e.int16(code)
	e.dst = appendString(e.dst, message, true)
}
