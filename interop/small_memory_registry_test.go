//go:build interop

package interop

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// Each list has 18 MB, so 64 of them only fit in pieces.
func TestASmallBrokerListsManySchemasAtOnce(t *testing.T) {
	const memoryMiB, schemas, clients = 256, 8000, 64
	t.Setenv("GOMEMLIMIT", fmt.Sprint(memoryMiB, "MiB"))
	c := startTrio(t)
	cl := c.client(kgo.DefaultProduceTopic(cluster.SchemasTopic))
	settings := map[string]*string{"cleanup.policy": new("compact")}
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, settings, cluster.SchemasTopic); err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for i := range schemas {
		var fields []string
		for j := range 20 {
			fields = append(fields, fmt.Sprintf(`{"name":"field_%d_%d","type":["null","string"],"doc":"What the shop knows.",`+
				`"default":null}`, i, j))
		}
		text := `{"type":"record","name":"Order","fields":[` + strings.Join(fields, ",") + `]}`
		records = append(records, &kgo.Record{Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"s%d","version":1}`, i),
			Value: fmt.Appendf(nil, `{"id":%d,"schema":%q}`, 1+i, text)})
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var urls []string
	for _, b := range c.brokers {
		address := testport.Address(t)
		b.Set("schema.registry.listen=" + address)
		b.Stop()
		b.Start()
		urls = append(urls, "http://"+address+"/schemas")
	}
	list := func(url string) error {
		resp, err := http.Get(url)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if n, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK || n < 2000*schemas {
			return fmt.Errorf("status %d with %d bytes: %v", resp.StatusCode, n, err)
		}
		return nil
	}
	testcluster.Await(t, "the registry has loaded", func() (bool, string) {
		err := list(urls[0])
		return err == nil, fmt.Sprint(err)
	})
	for i, url := range urls { // one of them leads _schemas
		began := time.Now()
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				if err := list(url); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		var peaks []int
		for _, b := range c.brokers {
			peaks = append(peaks, (&target{broker: b, t: t}).peakMiB())
		}
		t.Logf("at broker %d: %v, and the brokers have peaks of %d MiB", i+1, time.Since(began).Round(time.Millisecond), peaks)
		if most := max(peaks[0], peaks[1], peaks[2]); most > memoryMiB {
			t.Errorf("a broker has taken %d MiB", most)
		}
	}
}
