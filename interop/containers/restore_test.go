//go:build interop

package containers

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

func TestTheChartRestoresAClusterWithoutItsVolumes(t *testing.T) {
	k := startKubernetes(t)
	k.startControllers()
	l := k.startKubelet()
	must(t, k.call("POST", inDefault+"persistentvolumeclaims", `{"metadata": {"name": "backup"},
			"spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}}`, nil))
	values := func(restoreAt string) string {
		return fmt.Sprintf(`{bucket: {url: "file:///backup", intervalMs: 500, restoreAt: %q},
			extraVolumes: [{name: backup, persistentVolumeClaim: {claimName: backup}}],
			extraVolumeMounts: [{name: backup, mountPath: /backup}]}`,
			restoreAt)
	}
	k.mustHelm(values(""), "install", "klamm")
	l.awaitPods(3)
	l.klamm("topic", "create", "orders")
	client := newClient(t, l.dialer(nil), kgo.SeedBrokers("klamm-0.klamm-brokers.default.svc.cluster.local:9092"))
	must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("hello")}).FirstErr())
	awaitPoint := func() {
		now := time.Now()
		testcluster.Await(t, "the bucket has a later point", func() (bool, string) {
			var status struct{ Point time.Time }
			_, c := l.find("klamm-0")
			out, _ := c.exec(t.Context(), "klamm", "backup", "status", "-o", "json")
			return json.Unmarshal([]byte(out), &status) == nil && status.Point.After(now), out
		})
	}
	awaitPoint()

	l.skipsHooks.Store(true)
	must(t, k.call("DELETE", "/apis/apps/v1/namespaces/default/statefulsets/klamm", nil, nil))
	for _, kind := range []string{"pods", "persistentvolumeclaims?fieldSelector=metadata.name!=backup"} {
		must(t, k.call("DELETE", inDefault+kind, nil, nil))
		testcluster.Await(t, "the "+kind+" are gone", func() (bool, string) {
			var left struct{ Items []struct{} }
			err := k.call("GET", inDefault+kind, nil, &left)
			return err == nil && len(left.Items) == 0, fmt.Sprint(left, err)
		})
	}
	l.skipsHooks.Store(false)
	k.mustHelm(values(time.Now().UTC().Format(time.RFC3339Nano)), "upgrade", "klamm")
	l.awaitPods(3)
	l.klamm("bucket", "adopt", "--yes")
	k.mustHelm(values(""), "upgrade", "klamm")
	l.awaitPods(3)
	awaitPoint()
	_, c := l.find("klamm-0")
	c.wantInConsole(t, "/topics/orders", "hello")
}
