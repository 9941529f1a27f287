package shop

import (
	"flag"
	"math"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/klammtest"
)

func TestOrdersSurviveACrash(t *testing.T) {
	cluster := klammtest.Start(t, klammtest.Brokers(3), klammtest.Topic("orders", 6))
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := cluster.Kill(2); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestTheProcessIsUnchanged(t *testing.T) {
	klammtest.Start(t)
	if percent, limit := debug.SetGCPercent(100), debug.SetMemoryLimit(-1); percent != 100 || limit != math.MaxInt64 {
		t.Errorf("GOGC is %d, and the memory limit %d", percent, limit)
	}
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "http", Host: "shop.invalid"}}); proxy == nil {
		t.Error("HTTP_PROXY has no effect")
	}
	flag.VisitAll(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			t.Errorf("there is a flag %s", f.Name)
		}
	})
}
