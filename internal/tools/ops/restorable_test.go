package ops

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
)

func TestPartitionsWithoutAKlammBrokerInSyncCannotBeRestored(t *testing.T) {
	topic := func(name string, isrs ...[]int32) kadm.TopicDetail {
		d := kadm.TopicDetail{Topic: name, Partitions: kadm.PartitionDetails{}}
		for n, isr := range isrs {
			d.Partitions[int32(n)] = kadm.PartitionDetail{Topic: name, Partition: int32(n), ISR: isr}
		}
		return d
	}
	klamm := []int32{1, 2}
	for name, c := range map[string]struct {
		kept map[string]time.Duration
		want string
	}{
		"the topic is kept":        {map[string]time.Duration{"orders": time.Hour}, "You can restore them for 1 h."},
		"some partitions are lost": {map[string]time.Duration{"mixed": time.Hour}, "You can restore them for 1 h. The records of mixed-0, mixed-2 are lost: no klamm broker is in sync there, and brokers of Apache Kafka keep no deleted topics."},
		"one topic is not kept":    {map[string]time.Duration{"orders": time.Hour, "mixed": 0}, "You can restore them for 1 h, but not mixed (trash.retention.ms=0)."},
		"the shortest time counts": {map[string]time.Duration{"orders": time.Hour, "others": time.Minute}, "You can restore them for 1 min."},
		"no topic is kept":         {map[string]time.Duration{"orders": 0, "mixed": 0}, "You cannot restore them."},
	} {
		t.Run(name, func(t *testing.T) {
			details := kadm.TopicDetails{}
			for _, d := range []kadm.TopicDetail{topic("orders", []int32{1, 3}, []int32{3, 2}), topic("others", []int32{1}), topic("mixed", []int32{3}, []int32{3, 1}, []int32{4, 3})} {
				if _, asked := c.kept[d.Topic]; asked {
					details[d.Topic] = d
				}
			}
			if got := restorable(c.kept, details, klamm).Text("them"); got != c.want {
				t.Errorf("%s\nwant %s", got, c.want)
			}
		})
	}
}

func TestDeletionsAreFinalWhileAKafkaBrokerIsTheController(t *testing.T) {
	c, err := Open(t.Context(), []string{startKafkaController(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := c.Restorable(t.Context(), []string{"orders"}).Text("it"); !strings.HasPrefix(got, "You cannot restore it: broker 4, the controller, runs Apache Kafka") {
		t.Error(got)
	}
}

// startKafkaController starts a broker 4 that is the controller and only supports ApiVersions and Metadata. It returns
// its address.
func startKafkaController(t *testing.T) string { return startController(t, nil) }

// startController is startKafkaController for a broker that passes klamm's own requests to own, unless that is nil. It
// never answers them.
func startController(t *testing.T, own func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	at := l.Addr().(*net.TCPAddr)
	versions := kmsg.NewPtrApiVersionsResponse()
	versions.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 3, MaxVersion: 1}, {ApiKey: 18}}
	if own != nil {
		versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: wire.OwnAPIKey})
	}
	refusal := *versions
	refusal.ErrorCode = kerr.UnsupportedVersion.Code
	metadata := kmsg.NewPtrMetadataResponse()
	metadata.Version, metadata.ControllerID = 1, 4
	metadata.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 4, Host: at.IP.String(), Port: int32(at.Port)}}
	serve := func(conn net.Conn) {
		defer func() { _ = conn.Close() }()
		for {
			var size [4]byte
			if _, err := io.ReadFull(conn, size[:]); err != nil {
				return
			}
			request := make([]byte, binary.BigEndian.Uint32(size[:]))
			if _, err := io.ReadFull(conn, request); err != nil {
				return
			}
			answer := append([]byte(nil), request[4:8]...) // the correlation id
			key, version := binary.BigEndian.Uint16(request), binary.BigEndian.Uint16(request[2:])
			switch {
			case int16(key) == wire.OwnAPIKey:
				own(conn)
				continue
			case key == 3:
				answer = metadata.AppendTo(answer)
			case version > 0:
				answer = refusal.AppendTo(answer)
			default:
				answer = versions.AppendTo(answer)
			}
			if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...)); err != nil {
				return
			}
		}
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go serve(conn)
		}
	}()
	return l.Addr().String()
}
