package wire

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareFetchResponseIsEncodedLikeThatOfKmsg(t *testing.T) {
	text := "text"
	for version := int16(1); version <= 2; version++ {
		want := kmsg.ShareFetchResponse{Version: version, ThrottleMillis: 7, ErrorCode: 1, ErrorMessage: &text, AcquisitionLockTimeoutMillis: 30000,
			NodeEndpoints: []kmsg.ShareFetchResponseNodeEndpoint{{NodeID: 2, Host: "b2", Port: 9092, Rack: &text}, {NodeID: 3, Host: "b3", Port: 1}},
			Topics: []kmsg.ShareFetchResponseTopic{
				{TopicID: [16]byte{1}, Partitions: []kmsg.ShareFetchResponseTopicPartition{
					{Partition: 4, ErrorCode: 6, AcknowledgeErrorCode: 121, AcknowledgeErrorMessage: &text, Records: []byte{},
						CurrentLeader: kmsg.ShareFetchResponseTopicPartitionCurrentLeader{LeaderID: 2, LeaderEpoch: 9}},
					{Partition: 5, Records: bytes.Repeat([]byte("r"), 300),
						AcquiredRecords: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{FirstOffset: 3, LastOffset: 8, DeliveryCount: 2}}},
				}},
				{TopicID: [16]byte{2}},
			}}
		resp := ShareFetchResponse{want, []RecordSource{nil, BytesSource(want.Topics[0].Partitions[1].Records)}}
		frame := resp.mustEncode(11)
		cut := frame.cuts[0]
		got := bytes.Join([][]byte{frame.head.b[:cut.at], cut.src.(BytesSource), frame.head.b[cut.at:]}, nil)
		if frame.release(); !bytes.Equal(got, AppendResponse(nil, &want, 11)) {
			t.Errorf("version %d:\n got %x\nwant %x", version, got, AppendResponse(nil, &want, 11))
		}
	}
}
