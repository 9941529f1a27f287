package wire

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/wire/wiretest"
)

func withMemory(bytes int64) func(*ServerConfig, *wiretest.Net) {
	return func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Memory = budget.New(bytes) }
}

func describeGroupsFrame(names int) []byte {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Version, req.Groups = 5, make([]string, names)
	return AppendRequest(nil, req, 1, &testClientID)
}

func TestMillionsOfEmptyNamesAreRefusedBeforeTheyAreDecoded(t *testing.T) {
	frame := describeGroupsFrame(7_900_000)
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow)
		p := h.dial()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		p.send(frame)
		p.expectClosed()
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 4*uint64(len(frame)) {
			t.Errorf("%d bytes were allocated for a frame of %d", n, len(frame))
		}
		if log := strings.Join(h.log.lines(), "\n"); !strings.Contains(log, "7900000 entries, more than 262144") {
			t.Errorf("log is %q", log)
		}
		h.end()
	})
}

func TestARequestBeyondTheMemoryIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, withMemory(3<<20))
		p := h.dial()
		p.send(describeGroupsFrame(20_000))
		p.expectClosed()
		if log := strings.Join(h.log.lines(), "\n"); !strings.Contains(log, "klamm.client.memory.max") {
			t.Errorf("log does not name the setting: %q", log)
		}
		h.end()
	})
}

func TestAGreedyClientWaitsAndOthersDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		h := start(t, func(_ context.Context, r *Request) {
			if r.Key != keyProduce {
				respondEmpty(r)
				return
			}
			go func() {
				<-release
				respondEmpty(r)
			}()
		}, withMemory(30<<20))
		frame := produceFrame(1, 1, bytes.Repeat([]byte{1}, 1<<20))
		for range 20 {
			greedy := h.dialFrom("192.0.2.1", testAddr)
			go func() {
				for range 10 {
					if _, err := greedy.nc.Write(frame); err != nil {
						return
					}
				}
			}()
			go func() { _, _ = greedy.nc.Read(make([]byte, 1<<20)) }()
		}
		synctest.Wait()
		if used := h.srv.budget.Used(); used < 10<<20 || used > 60<<20 {
			t.Errorf("%d MiB are used by a client that would take 200, want most of 30 and an overdraft", used>>20)
		}
		if h.srv.budget.Waiting() == 0 {
			t.Error("no connection waits")
		}
		other := h.dialFrom("192.0.2.2", testAddr)
		other.send(metadataFrame(7))
		if ids := other.correlations(1); ids[0] != 7 {
			t.Errorf("another client got answer %d", ids[0])
		}
		close(release)
		h.end()
	})
}

// An empty request costs nothing, but its response may be large.
func TestAClientThatDoesNotReadGetsNoMoreResponses(t *testing.T) {
	const response, connections = 100_000, 20
	group := kmsg.ListGroupsResponseGroup{Group: strings.Repeat("g", response/4)}
	synctest.Test(t, func(t *testing.T) {
		h := start(t, func(_ context.Context, r *Request) {
			resp := kmsg.NewPtrListGroupsResponse()
			resp.Groups = []kmsg.ListGroupsResponseGroup{group, group, group, group}
			r.Respond(resp, 0)
		}, withMemory(3<<20))
		for range connections {
			p := h.dialFrom("192.0.2.1", testAddr)
			for id := range int32(50) {
				p.send(AppendRequest(nil, kmsg.NewPtrListGroupsRequest(), id, nil))
			}
		}
		synctest.Wait()
		if used, most := h.srv.budget.Used(), int64(2*3<<20+connections*2*response); used > most {
			t.Errorf("responses use %d bytes, want at most %d", used, most)
		}
		h.end()
	})
}

func TestThePartitionsOfAProduceRequestNeedMemory(t *testing.T) {
	for partitions, want := range map[int]int{1: 0, 1000: 1001*entryMemory + len("orders")} {
		req := kmsg.NewPtrProduceRequest()
		req.Version = 9
		if got, err := weighRequest(req, producedBody(9, partitions, nil), false); err != nil || got != want {
			t.Errorf("%d partitions: %d bytes, want %d (%v)", partitions, got, want, err)
		}
	}
}

// The name of a client's software stays until the connection ends, and needs no login.
func TestLongNamesOfSoftwareAreNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var conn *Conn
		h := start(t, func(_ context.Context, r *Request) { conn = r.Conn; respondEmpty(r) })
		p := h.dial()
		req := kmsg.NewPtrApiVersionsRequest()
		req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, strings.Repeat("x", nameMax), "1"
		p.send(AppendRequest(nil, req, 1, nil), metadataFrame(2))
		p.correlations(2)
		if name, version := conn.ClientSoftware(); len(name) != softwareMax || version != "1" {
			t.Errorf("%d bytes are kept, and the version %q", len(name), version)
		}
		h.end()
	})
}

func weighed(version int16, req kmsg.Request, trailing ...byte) (int, error) {
	req.SetVersion(version)
	return weighRequest(req, append(AppendRequestBody(nil, req), trailing...), false)
}

// Records of coordinators and older responses have two bytes for the length of a string. After a longer name, their
// readers would take the rest of the name for the next fields.
func TestANameThatOlderVersionsCannotEncodeIsRefused(t *testing.T) {
	for size, isValid := range map[int]bool{32767: true, 32768: false, 65536 + 1: false} {
		name := strings.Repeat("x", size)
		for version, req := range map[int16]kmsg.Request{
			8: &kmsg.OffsetCommitRequest{Group: name},
			6: &kmsg.JoinGroupRequest{Protocols: []kmsg.JoinGroupRequestProtocol{{Name: name}}},
			4: &kmsg.InitProducerIDRequest{TransactionalID: &name},
			2: &kmsg.DeleteGroupsRequest{Groups: []string{name}},
		} {
			if _, err := weighed(version, req); (err == nil) != isValid {
				t.Errorf("%T with a name of %d bytes: %v", req, size, err)
			}
		}
		produce := &kmsg.ProduceRequest{Version: 9, TransactionID: &name}
		if err := DecodeRequestBody(produce, AppendRequestBody(nil, produce)); (err == nil) != isValid {
			t.Errorf("Produce with a name of %d bytes: %v", size, err)
		}
	}
}

func TestRequestsWeighAsMuchAsTheyCost(t *testing.T) {
	const entries = 1000
	name := strings.Repeat("x", 30_000)
	partitions := []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, entries)}}
	settings := []kmsg.AlterConfigsRequestResource{{ResourceName: name, Configs: make([]kmsg.AlterConfigsRequestResourceConfig, entries)}}
	numbers := []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: make([]int32, entries)}}
	tags := kmsg.NewPtrFetchRequest()
	tags.ReplicaState.ID = 1
	for tag := range uint32(entries) {
		tags.ReplicaState.UnknownTags.Set(tag, nil)
	}
	for _, c := range []struct {
		what        string
		version     int16
		req         kmsg.Request
		trailing    int
		least, most int
	}{
		{"the key of each offset has the group", 8, &kmsg.OffsetCommitRequest{Group: name, Topics: partitions}, 0, entries * 29_000, entries * 31_000},
		{"each audited change has the resource", 2, &kmsg.AlterConfigsRequest{Resources: settings}, 0, entries * 29_000, entries * 31_000},
		{"the topic is hashed for each partition", 5, &kmsg.OffsetFetchRequest{Topics: numbers}, 0, entries * 29_000, entries * 31_000},
		{"usual names cost nothing more", 8, &kmsg.OffsetCommitRequest{Group: name[:250], Topics: partitions}, 0, 0, entries * (entryMemory + 100)},
		{"a tagged field has tagged fields", 15, tags, 0, entries * tagMemory, 2 * entries * tagMemory},
		{"the copy of a body has its trailing bytes", 5, &kmsg.JoinGroupRequest{}, 1 << 20, 1 << 20, 2 << 20},
	} {
		if cost, err := weighed(c.version, c.req, make([]byte, c.trailing)...); err != nil || cost < c.least || cost > c.most {
			t.Errorf("%s: the request weighs %d, want %d to %d; %v", c.what, cost, c.least, c.most, err)
		}
	}
}

// A request must not wait for memory that only its own end would free.
func TestARequestThatCannotFitBesideItsOwnMemoryIsRefusedAtOnce(t *testing.T) {
	const share = 1 << 20 // of a connection
	names := kmsg.NewPtrDescribeGroupsRequest()
	names.Version, names.Groups = 5, slices.Repeat([]string{strings.Repeat("g", 30_000)}, 20)
	for name, frame := range map[string][]byte{
		"a frame and its entries":  AppendRequest(nil, names, 1, &testClientID),
		"entries and the response": describeGroupsFrame(1000),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := start(t, func(_ context.Context, r *Request) {
					if r.Work().Await(share - 1000) {
						respondEmpty(r)
					}
				}, withMemory(share))
				p := h.dial()
				go func() { _, _ = p.nc.Write(frame) }()
				synctest.Wait()
				if log := strings.Join(h.log.lines(), "\n"); h.srv.budget.Waiting() > 0 || !strings.Contains(log, budget.ErrTooMuch.Error()) {
					t.Errorf("%d connections wait, and the log is %q", h.srv.budget.Waiting(), log)
				}
				h.end()
			})
		})
	}
}
