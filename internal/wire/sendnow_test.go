package wire

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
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
