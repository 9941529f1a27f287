package wire

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
)

// The client sends each request alone, so the reader sends the responses until the socket is full. The writer then has
// to continue in the middle of a response.
func TestResponsesStayWholeAndInOrderWhenTheSocketIsFull(t *testing.T) {
	const requests = 60
	table := NewAPITable()
	table.Serve(3, 0, 12, AllListeners)
	clusterID := strings.Repeat("x", sendNowBytes-1000)
	handled := make(chan struct{})
	addr, _ := serveTCP(t, table, func(_ context.Context, r *Request) {
		r.Respond(&kmsg.MetadataResponse{ClusterID: &clusterID}, 0)
		handled <- struct{}{}
	}, Limits{SendBufferBytes: 4 << 10, InFlightRequests: requests})
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	var format kmsg.RequestFormatter
	for id := range int32(requests) {
		if _, err := nc.Write(format.AppendRequest(nil, &kmsg.MetadataRequest{Version: 4}, id)); err != nil {
			t.Fatal(err)
		}
		<-handled
	}
	for id := range int32(requests) {
		want := AppendResponse(nil, &kmsg.MetadataResponse{Version: 4, ClusterID: &clusterID}, id)
		got := make([]byte, len(want))
		if _, err := io.ReadFull(nc, got); err != nil {
			t.Fatal(err)
		}
		if string(got) != string(want) {
			t.Fatalf("response %d differs: it has the length %d and the correlation id %d", id, binary.BigEndian.Uint32(got), binary.BigEndian.Uint32(got[4:]))
		}
	}
}

func TestAShortFetchThatCannotBeReadSendsNothingAndClosesTheConnection(t *testing.T) {
	sources := []*trackedSource{{data: make([]byte, 10_000)}, {data: make([]byte, 100), short: 1}, {data: make([]byte, 100)}}
	table := NewAPITable()
	table.Serve(keyFetch, 4, 12, AllListeners)
	addr, log := serveTCP(t, table, func(_ context.Context, r *Request) { r.Respond(answerWith(sources...), 0) })
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	if _, err := nc.Write(fetchFrameOf(1)); err != nil {
		t.Fatal(err)
	}
	if n, err := nc.Read(make([]byte, 1)); err == nil {
		t.Errorf("read %d bytes", n)
	}
	if lines := log.lines(); len(lines) != 1 || !strings.Contains(lines[0], "records could not be read") {
		t.Errorf("log is %q", lines)
	}
	checkReleased(t, sources)
}

func TestTheRecordsOfAShortFetchCountAsMemoryOfTheClient(t *testing.T) {
	const most = 30 << 20
	var c Conn
	c.account.Store(budget.New(most).Client("a"))
	source := &trackedSource{data: make([]byte, 10_000)}
	f := answerWith(source).mustEncode(1)
	c.memory().Add(most)
	if a := c.withRecords(f); a.fetch != f || source.reads.Load() != 0 {
		t.Fatal("the records were read without memory")
	}
	c.memory().Give(most)
	a := c.withRecords(f)
	if used := c.memory().Used(); used != int64(cap(a.encoded.b)) {
		t.Errorf("%d bytes count for a response of %d", used, len(a.encoded.b))
	}
	a.release()
	if used := c.memory().Used(); used != 0 {
		t.Errorf("%d bytes were not given back", used)
	}
	checkReleased(t, []*trackedSource{source})
}
