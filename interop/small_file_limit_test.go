//go:build interop

package interop

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testport"
)

// Clients keep more connections than the broker has files, at all its listeners, while it writes to many partitions.
func TestABrokerWithFewOpenFilesKeepsServing(t *testing.T) {
	t.Parallel()
	const limit, partitions = 1024, 600
	registry := testport.Address(t)
	b := newBroker(t, "broker.id=1", "schema.registry.listen="+registry)
	b.Enter = []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, limit), "sh"}
	b.Start()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	produce := func() {
		t.Helper()
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: p, Value: []byte("paid")})
		}
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	produce()

	connect := func(addr string) net.Conn {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		return conn
	}
	for addr, path := range map[string]string{registry: "/schemas/types", strings.TrimPrefix(b.Web, "http://"): "/readyz"} {
		for i := range limit {
			conn := connect(addr)
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, addr)
			if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != http.StatusOK {
				t.Fatalf("client %d gets no answer for %s: %v, %v", i, path, resp, err)
			}
		}
		for range 200 { // these send nothing
			connect(addr)
		}
	}
	for range 600 {
		connect(b.Addr)
	}
	produce()
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", b.Pid()))
	if t.Logf("%d files are open", len(open)); err != nil || len(open) > limit-64 {
		t.Errorf("too few files are left for etcd: %v", err)
	}
	if b.Log.Contains("too many open files") {
		t.Errorf("the broker has run out of files\n%s", b.Log.Tail(20))
	}
}
