package tools_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// listenSilently returns a listener whose connections the system accepts, as it does for a frozen process.
func listenSilently(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// answerOnlyGreetings answers ApiVersions as Kafka does, and no other request.
func answerOnlyGreetings(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			for answerGreeting(conn) {
			}
			_, _ = io.Copy(io.Discard, conn)
		}()
	}
}

// answerGreeting reads a request. It answers and returns true if that is ApiVersions.
func answerGreeting(conn net.Conn) bool {
	var head struct {
		Size         int32
		Key, Version int16
		Correlation  uint32
	}
	if binary.Read(conn, binary.BigEndian, &head) != nil || head.Key != kmsg.ApiVersions.Int16() {
		return false
	}
	_, _ = io.CopyN(io.Discard, conn, int64(head.Size)-8)
	resp := kmsg.ApiVersionsResponse{Version: head.Version}
	kversion.V3_9_0().EachMaxKeyVersion(func(key, version int16) {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
	})
	frame := resp.AppendTo(binary.BigEndian.AppendUint32(make([]byte, 4), head.Correlation))
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	_, err := conn.Write(frame)
	return err == nil
}

// besideBroker2 starts a broker with the groups g0 to g7, and registers a broker 2 with the given port. The groups have
// offsets in both partitions of the topic orders. Broker 2 leads partition 1.
func besideBroker2(t *testing.T, other net.Addr) *testbroker.Broker {
	s := memstore.New().Client()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), s)
	if _, err := s.Multi(t.Context(), coord.Create(coord.TopicPath("orders"), []byte(`{"version":2,"partitions":{"0":[1],"1":[2]}}`))); err != nil {
		t.Fatal(err)
	}
	cl := r.Client(t)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	offsets.AddOffset("orders", 1, 0, -1)
	for i := range 8 {
		if !testcluster.Poll(t, func() bool {
			return kadm.NewClient(cl).CommitAllOffsets(t.Context(), fmt.Sprint("g", i), offsets) == nil
		}) {
			t.Fatal("no offsets are committed")
		}
	}
	r.AddKafkaAt(t, s, int32(other.(*net.TCPAddr).Port))
	return r
}

// Each call looks up another coordinator, and the client asks each broker for that in turn.
func showEachGroup(ctx context.Context, t *testing.T, c *ops.Client) {
	for i := range 8 {
		g, err := c.Group(ctx, fmt.Sprint("g", i))
		if err != nil || len(g.Offsets) != 2 || g.Offsets[1].End != -1 {
			t.Fatalf("group %d is %+v, with error %v", i, g, err)
		}
	}
	if groups, err := c.Groups(ctx, ""); err != nil || len(groups) != 8 || groups[0].Behind != -1 {
		t.Fatalf("the groups are %+v, with error %v", groups, err)
	}
	if silent := c.Conn.Silent(time.Time{}); !slices.Equal(silent, klammapi.Brokers{2}) {
		t.Errorf("the silent brokers are %v", silent)
	}
}

func TestToolsWorkBesideAFrozenBrokerAndNameItsMissingParts(t *testing.T) {
	t.Parallel()
	frozen := listenSilently(t)
	r := besideBroker2(t, frozen.Addr())
	c, err := ops.Open(t.Context(), []string{r.Addr}, kgo.RequestTimeoutOverhead(2*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Conn.SetBrokerTimeout(time.Hour) // so the test fails if each call waits for the frozen broker
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	showEachGroup(ctx, t, c)
	if _, err := c.Transactions(ctx); err != nil {
		t.Errorf("the transactions of broker 1 are not listed: %v", err)
	}
	if _, err := c.Transaction(ctx, "billing"); !ops.TimedOut.Is(err) {
		t.Errorf("a transaction that broker 2 may have: %v", err)
	}
	use, err := c.TopicUse(ctx, "orders")
	if err != nil || len(use.Readers) != 8 || use.Written(time.Now()) != "not known" || !strings.Contains(use.Gap(), "broker 2") {
		t.Errorf("the preview of a deletion is %+v, with error %v", use, err)
	}

	go answerOnlyGreetings(frozen)
	if !testcluster.Poll(t, func() bool {
		return strings.Contains(c.Conn.AskBroker(t.Context(), 2, "/identity", nil).Error(), "runs Apache Kafka")
	}) {
		t.Error("the client does not ask the broker again when it continues")
	}
}

func TestGroupsAreShownBesideADeadBrokerThatIsStillRegistered(t *testing.T) {
	t.Parallel()
	r := besideBroker2(t, &net.TCPAddr{Port: 1})
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	showEachGroup(t.Context(), t, c)
}
