package wire

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/wire/wiretest"
)

// Each reader holds a part of its frame and needs more. Together they once used up the memory, and none could finish.
func TestProducersThatSendAtTheSameTimeOnlyQueue(t *testing.T) {
	for producers, size := range map[int]int{16: 5 << 20, 200: 300 << 10} {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, answerNow, withMemory(16<<20))
			defer h.end()
			frame, began := produceFrame(1, 1, make([]byte, size)), time.Now()
			var all sync.WaitGroup
			for range producers {
				p := h.dial()
				all.Go(func() {
					p.send(frame[:size/2])
					time.Sleep(time.Millisecond) // fake time: all begin before any ends
					p.send(frame[size/2:])
					if p.receive() == nil {
						t.Error("a producer was disconnected")
					}
				})
			}
			all.Wait()
			if took := time.Since(began); took > time.Second || h.srv.budget.Stalls() == 0 {
				t.Errorf("%d producers took %v, and waited %d times", producers, took, h.srv.budget.Stalls())
			}
		})
	}
}

func TestARecordPassesIfTheMemoryHoldsItAndIsMarkedIfNot(t *testing.T) {
	for _, version := range []int16{2, 8, 9, 13} {
		for size, isTooLarge := range map[int]bool{1 << 20: false, 10 << 20: false, 17 << 20: true} {
			synctest.Test(t, func(t *testing.T) {
				h := start(t, func(_ context.Context, r *Request) {
					parts := r.Msg.(*kmsg.ProduceRequest).Topics[0].Partitions
					if r.TooLarge != isTooLarge || r.Size < size || len(parts) != 2 || parts[1].Partition != 7 || (len(parts[0].Records) == 0) != isTooLarge {
						t.Errorf("v%d, %d bytes: too large %v, %d partitions", version, size, r.TooLarge, len(parts))
					}
					respondEmpty(r)
				}, withMemory(16<<20))
				defer h.end()
				req := &kmsg.ProduceRequest{Version: version, Acks: 1, Topics: []kmsg.ProduceRequestTopic{{Topic: "t",
					Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, size)}, {Partition: 7}}}}}
				p := h.dial()
				p.send(AppendRequest(nil, req, 1, &testClientID), metadataFrame(2)[:4])
				p.correlations(1)
			})
		}
	}
}

// pieceSource is like a segment: its records can be read in pieces.
type pieceSource struct {
	*bytes.Reader
	memory *budget.Budget
	most   *int64
}

func (s pieceSource) ReadInto(dst []byte) (int, error) { return s.ReadAt(dst, 0) }
func (s pieceSource) Release()                         {}

func (s pieceSource) ReadAt(dst []byte, at int64) (int, error) {
	*s.most = max(*s.most, s.memory.Used())
	return s.Reader.ReadAt(dst, at)
}

// Without sendfile, as with TLS, the records of a partition once needed one buffer.
func TestAFetchThatIsLargerThanTheMemoryIsSentInPieces(t *testing.T) {
	records := make([]byte, 9<<20+17)
	for i := range records {
		records[i] = byte(i % 251)
	}
	for _, bytesFree := range []int64{4 << 20, 100 << 10} {
		synctest.Test(t, func(t *testing.T) {
			memory, most := budget.New(bytesFree), int64(0)
			h := start(t, func(_ context.Context, r *Request) {
				topic := FetchTopic{Topic: "t"}
				for i := range int32(2) {
					part := NewFetchPartition(i)
					part.Records = pieceSource{bytes.NewReader(records), memory, &most}
					topic.Partitions = append(topic.Partitions, part)
				}
				r.Respond(&FetchResponse{Topics: []FetchTopic{topic}}, 0)
			}, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Memory = memory })
			defer h.end()
			p := h.dial()
			p.send(AppendRequest(nil, &kmsg.FetchRequest{Version: 4}, 1, &testClientID))
			got := kmsg.FetchResponse{Version: 4}
			if err := got.ReadFrom(p.receive()[4:]); err != nil {
				t.Fatal(err)
			}
			for _, part := range got.Topics[0].Partitions {
				if !bytes.Equal(part.RecordBatches, records) || most > bytesFree {
					t.Errorf("partition %d has %d other bytes, and took %d of memory", part.Partition, len(part.RecordBatches), most)
				}
			}
		})
	}
}

func TestOnlyEntriesAndMemoryLimitARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, withMemory(128<<20))
		defer h.end()
		p := h.dial()
		p.send(AppendRequest(nil, &kmsg.SyncGroupRequest{Version: 5,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberAssignment: make([]byte, 9<<20)}}}, 1, &testClientID))
		p.correlations(1)
		p.send(describeGroupsFrame(entriesMax + 1))
		p.expectClosed()
		if log := fmt.Sprint(h.log.lines()); !strings.Contains(log, "exceeds a limit") || strings.Contains(log, "malformed") {
			t.Errorf("log is %q", log)
		}
	})
}

func TestAStalledRequestLosesItsMemoryToWaitingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, withMemory(16<<20))
		defer h.end()
		frame := produceFrame(1, 1, make([]byte, 10<<20))
		for range 2 { // the second overdraws the budget
			h.dialFrom("192.0.2.1", testAddr).send(frame[:len(frame)-1])
		}
		synctest.Wait()
		began, p := time.Now(), h.dial()
		p.send(frame)
		if p.correlations(1); time.Since(began) > holdGrace+2*sweepInterval {
			t.Errorf("another client waited for %v", time.Since(began))
		}
	})
}
