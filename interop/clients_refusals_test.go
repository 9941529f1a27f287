//go:build interop

package interop

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// awaitCauses waits until the list of failing clients has exactly some problems, each as "NAME: CAUSE".
func (w *problemWatch) awaitCauses(t *testing.T, want ...string) {
	t.Helper()
	slices.Sort(want)
	testcluster.Await(t, fmt.Sprintf("the problems are %q", want), func() (bool, string) {
		var got []string
		for _, s := range w.current(t) {
			if s.Kind != klammapi.GivesUp {
				got = append(got, fmt.Sprint(s.client.ShortName(), ": ", s.Cause))
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want), fmt.Sprint(got)
	})
}

func (o clientsOperator) wantOutput(t *testing.T, line string, texts ...string) {
	t.Helper()
	out := o.run(t, line)
	t.Logf("$ %s\n%s", line, out)
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("%s lacks %q", line, text)
		}
	}
}

// Some libraries repeat a batch for minutes. Others give up, and their applications are started again.
func TestLastingRefusalsAreAProblemOfEachProducerUntilItWrites(t *testing.T) {
	libraries := startClientLibraries(t)
	c := newTrio(t)
	c.start(0, 1, 2)
	operator := clientsOperator{strings.Join(c.addresses(), ",")}
	operator.run(t, "klamm topic create shop --partitions 6 --replication-factor 3 min.insync.replicas=3")
	var apps []*deployed
	for _, l := range libraries {
		o := instanceOrder{Topic: "shop", Bytes: 10, PauseMs: 500, Settings: clientSettings{"client.id": l.name,
			"bootstrap.servers": operator.brokers, "security.protocol": "PLAINTEXT"}}
		apps = append(apps, &deployed{l.start(t, o), l, o})
	}
	ofAll := func(cause klammapi.Cause) (all []string) {
		for _, l := range libraries {
			all = append(all, fmt.Sprint(l.name, ": ", cause))
		}
		return all
	}
	awaitAll(apps)
	watch := operator.watchProblems(t)

	c.brokers[2].Stop()
	watch.awaitCauses(t, ofAll(klammapi.TooFewReplicas)...)
	operator.wantOutput(t, "klamm client describe Java", "has 2 replicas, and min.insync.replicas is 3")
	c.start(2)
	awaitAll(apps)
	watch.awaitCauses(t)

	operator.run(t, fmt.Sprint("klamm config set brokers log.disk.floor.bytes=", int64(1)<<50, " --yes"))
	watch.awaitCauses(t, ofAll(klammapi.DiskFull)...)
	operator.wantOutput(t, "klamm client describe librdkafka", "KAFKA_STORAGE_ERROR: The disk of broker")
	operator.wantOutput(t, "klamm doctor || true", "Client Java at 127.0.0.1 has a problem. Its batches for topic shop")
	operator.run(t, "klamm config set brokers log.disk.floor.bytes=-1 --yes")
	awaitAll(apps)
	watch.awaitCauses(t)
}

// Each start of an application asks the next broker's registry, as behind a load balancer.
func TestASerializerThatCrashesInALoopIsAProblemUntilItWorks(t *testing.T) {
	c := newTrio(t, "etcd.without.tls=true")
	var secured, registries []string
	for _, b := range c.brokers {
		settings, addresses := guardedSettings(t, testcluster.NewCA(t), b.Addr, "SECURED:SASL_PLAINTEXT")
		registry := testport.Address(t)
		b.Set(append(settings, "schema.registry.listen="+registry)...)
		secured, registries = append(secured, addresses["SECURED"]), append(registries, "http://"+registry)
	}
	c.start(0, 1, 2)
	operator := clientsOperator{strings.Join(c.addresses(), ",")}
	type application struct{ password, avroType string }
	apps := map[string]application{"incompatible": {instancePassword, "string"}, "mistyped": {"wrong", "int"},
		"denied": {instancePassword, "int"}, "healthy": {instancePassword, "int"}}
	var mu sync.Mutex // guards apps
	for name := range apps {
		role := map[bool]string{true: "--consumer", false: "--producer"}[name == "denied"]
		operator.run(t, "klamm topic create "+name)
		operator.createUser(t, name, role+" "+name)
	}
	operator.run(t, `echo '"int"' | klamm schema add incompatible-value - --type avro`)
	python, script := testcluster.Installed(t, "INTEROP_PYTHON"), testdataPath(t, "serializer.py")
	for name := range apps {
		starts := 0
		every(t, 4*time.Second, func() {
			mu.Lock()
			app := apps[name]
			mu.Unlock()
			starts++
			_, _ = operator.try(t.Context(), "", python, script, strings.Join(secured, ","), registries[starts%3],
				name+":"+app.password, name, app.avroType) // the list of problems shows the outcome
		})
	}
	watch := operator.watchProblems(t)
	watch.awaitCauses(t, "incompatible: incompatible schema", "mistyped: registry login fails", "denied: registry denies")
	operator.wantOutput(t, "klamm client list", "(registry)")
	operator.wantOutput(t, "klamm client describe incompatible", "status 409: The schema is incompatible",
		"next: If no consumer needs that: klamm schema compatibility incompatible-value --set NONE")
	operator.wantOutput(t, "klamm client describe mistyped", "it logs in as mistyped, with a wrong password")
	operator.wantOutput(t, "klamm client describe denied", "next: klamm acl allow User:denied write topic denied")
	operator.wantOutput(t, "klamm doctor || true", "client-failing", "status 409")

	operator.run(t, "klamm schema compatibility incompatible-value --set NONE --yes")
	operator.run(t, "klamm acl allow User:denied write topic denied")
	mu.Lock()
	apps["mistyped"] = apps["healthy"]
	mu.Unlock()
	watch.awaitCauses(t)
	operator.run(t, "klamm consume healthy --from-beginning --max-messages 1")
	watch.wantOnly(t, "with the serializers", func(s sighting) bool { return s.client.User() != "healthy" })
}
