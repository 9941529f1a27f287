package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/stores"
	"klamm/internal/testkit/testbroker"
)

func TestABrokerKeepsItsDataIdentityAndConfigsOverARestart(t *testing.T) {
	dir := t.TempDir()
	r := testbroker.Start(t, testbroker.Config(t, dir, nil))
	cl := r.Client(t, kgo.DefaultProduceTopic("orders"))
	adm := kadm.NewClient(cl)
	retention := "3600000"
	if _, err := adm.CreateTopic(t.Context(), 3, 1, map[string]*string{"retention.ms": &retention}, "orders"); err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for i := range 100 {
		records = append(records, kgo.StringRecord(fmt.Sprint("value ", i)))
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	before, err := adm.Metadata(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	cl.Close()
	if err := r.Stop(); err != nil {
		t.Fatalf("clean stop: %v", err)
	}

	r = testbroker.Start(t, testbroker.Config(t, dir, nil))
	if !strings.Contains(r.Log.String(), "clean=true") {
		t.Errorf("the stop left no clean-shutdown mark:\n%s", r.Log)
	}
	cl = r.Client(t, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	adm = kadm.NewClient(cl)
	after, err := adm.Metadata(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	if before.Cluster != after.Cluster || before.Topics["orders"].ID != after.Topics["orders"].ID {
		t.Errorf("cluster %s, topic %v became %s, %v", before.Cluster, before.Topics["orders"].ID, after.Cluster, after.Topics["orders"].ID)
	}
	configs, err := adm.DescribeTopicConfigs(t.Context(), "orders")
	if err != nil || configs[0].Err != nil {
		t.Fatal(err, configs)
	}
	for _, c := range configs[0].Configs {
		if c.Key == "retention.ms" && c.MaybeValue() != retention {
			t.Errorf("retention.ms is %s", c.MaybeValue())
		}
	}
	for got := 0; got < len(records); {
		fs := cl.PollFetches(t.Context())
		if err := fs.Err(); err != nil {
			t.Fatal(err)
		}
		got += fs.NumRecords()
	}
}

func TestTheBrokerPageNamesTheCoordinationEngineInUse(t *testing.T) {
	engine := memstore.New()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), engine.Client())
	if _, body := r.Get(t, "/api/v1/broker"); !strings.Contains(body, `"coordination": "memory"`) {
		t.Errorf("on a store of the test's:\n%s", body)
	}
	cfg := testbroker.Config(t, t.TempDir(), nil)
	if _, body := testbroker.Start(t, cfg).Get(t, "/api/v1/broker"); !strings.Contains(body, `"coordination": "embedded etcd in `+cfg.EtcdDataDir) {
		t.Errorf("by default:\n%s", body)
	}
}

func TestABrokerWithoutAnIdGetsOneAndKeepsIt(t *testing.T) {
	dir := t.TempDir()
	generated := map[string]string{"broker.id": "-1"}
	var ids []string
	for range 2 {
		r := testbroker.Start(t, testbroker.Config(t, dir, generated))
		_, body := r.Get(t, "/api/v1/broker")
		ids = append(ids, regexp.MustCompile(`"id": (\d+)`).FindStringSubmatch(body)[1])
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if ids[0] != "1001" || ids[1] != ids[0] {
		t.Errorf("ids %v, want 1001 twice", ids)
	}
}

func TestForeignDataIsRefusedByNameOfFileAndValues(t *testing.T) {
	dir := t.TempDir()
	if err := testbroker.Start(t, testbroker.Config(t, dir, nil)).Stop(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		more  map[string]string
		parts []string
	}{
		{"another broker id", map[string]string{"broker.id": "7"}, []string{"meta.properties", "broker.id=1", "broker.id=7"}},
		{"coordination data of another cluster", map[string]string{"etcd.data.dir": filepath.Join(dir, "other")}, []string{"meta.properties", "cluster.id="}},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := node.Run(t.Context(), node.Options{Config: testbroker.Config(t, dir, c.more), Log: slog.New(slog.DiscardHandler)})
			if err == nil {
				t.Fatal("the broker started")
			}
			for _, p := range c.parts {
				if !strings.Contains(err.Error(), p) {
					t.Errorf("the error lacks %q: %v", p, err)
				}
			}
		})
	}
}

func TestConnectionLimitsFollowTheDynamicConfig(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	adm := kadm.NewClient(r.Client(t))
	set := func(value string) {
		t.Helper()
		changed, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "max.connections.per.ip", Value: &value}}, 1)
		if err != nil || changed[0].Err != nil {
			t.Fatal(err, changed)
		}
	}
	served := func() bool {
		c, err := net.Dial("tcp", r.Addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		// ApiVersions v0, correlation id 1, no client id.
		if _, err := c.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}); err != nil {
			return false
		}
		_, err = c.Read(make([]byte, 1))
		return err == nil
	}
	if !served() {
		t.Fatal("a connection is refused without a limit")
	}
	set("1") // which the client has already
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for served() { // the change reaches the broker by a notification
		if ctx.Err() != nil {
			t.Fatal("connections are still served")
		}
	}
}

func TestABrokerWithDataLeavesAnEmptyStoreEmpty(t *testing.T) {
	dir := t.TempDir()
	if err := testbroker.Start(t, testbroker.Config(t, dir, nil)).Stop(); err != nil {
		t.Fatal(err)
	}
	empty := memstore.New().Client()
	err := node.Run(t.Context(), node.Options{Config: testbroker.Config(t, dir, nil), Log: slog.New(slog.DiscardHandler), Coordination: func(context.Context) (*stores.Connection, error) {
		return &stores.Connection{Store: empty, Name: "a store", Close: func() error { return nil }}, nil
	}})
	if err == nil || !strings.Contains(err.Error(), "it is empty") {
		t.Errorf("the start ends with %v", err)
	}
	if names, err := empty.Children(t.Context(), "/"); err != nil || len(names) > 0 {
		t.Errorf("the store holds %v, %v", names, err)
	}
}
