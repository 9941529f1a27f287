//go:build interop

package interop

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

// deployed is an instance, with what it takes to replace it.
type deployed struct {
	*instance
	library clientLibrary
	order   instanceOrder
}

// healthyOrders returns the instances of a library's applications, with the defaults of the library.
func healthyOrders(library string, producer instanceOrder) (all []instanceOrder) {
	add := func(role string, n int, s clientSettings) {
		o := producer.with(s).with(clientSettings{"client.id": fmt.Sprint(library, "-", role, "-", n)})
		if s["group.id"] != "" {
			o.Topic = feedTopic
		}
		all = append(all, o)
	}
	add("producer", 0, nil)
	add("transactional", 0, clientSettings{"transactional.id": "shop-" + library})
	for n := range 3 {
		add("consumer", n, clientSettings{"group.id": "shop-" + library})
		if library != kafkaJS { // it has no static members
			add("static", n, clientSettings{"group.id": "shop-static-" + library, "group.instance.id": fmt.Sprint("pod-", n)})
		}
	}
	if library == javaClient || library == librdkafka {
		add("modern", 0, clientSettings{"group.id": "shop-modern-" + library, "group.protocol": "consumer"})
	}
	return all
}

// The applications have no more ACLs than `klamm user create` gives them.
func TestHealthyClientsHaveNoProblemInFailoversAndDeployments(t *testing.T) {
	libraries, ca := startClientLibraries(t), testcluster.NewCA(t)
	c := newTrio(t, "etcd.without.tls=true")
	var secured []string
	for _, b := range c.brokers {
		settings, addresses := guardedSettings(t, ca, b.Addr, "SECURED:SASL_SSL")
		b.Set(settings...)
		secured = append(secured, addresses["SECURED"])
	}
	c.start(0, 1, 2)
	operator := clientsOperator{strings.Join(c.addresses(), ",")}
	operator.feed(t, trioPartitions)
	c.createTopic("shop")
	operator.createUser(t, "shop", "--producer shop --consumer feed --group 'shop-*' --transactional-id 'shop-*'")

	var apps []*deployed
	for _, l := range libraries {
		for _, o := range healthyOrders(l.name, orderFor("shop", strings.Join(secured, ","), ca)) {
			apps = append(apps, &deployed{l.start(t, o), l, o})
		}
	}
	watch := operator.watchProblems(t)
	none := func(sighting) bool { return false }
	check := func(when string) {
		t.Helper()
		c.awaitInSync("shop", feedTopic)
		awaitAll(apps)
		watch.wantOnly(t, when, none)
		t.Log(when)
	}
	check("after the start")
	wantDescribedApplications(t, operator, libraries)

	for n := range 3 {
		replaceInstances(t, apps, n)
	}
	check("after a deployment")
	for i, b := range c.brokers {
		b.Stop()
		c.start(i)
		check(fmt.Sprint("after the restart of broker ", i+1))
	}
	operator.run(t, "klamm partition elect --yes") // so each broker leads partitions, groups and transactions
	victim := c.leader(feedTopic, 0)
	c.brokers[victim].Kill()
	awaitAll(apps)
	c.start(victim)
	check("after a kill")
	operator.run(t, "klamm reassign plan shop feed --without 1 --replication-factor 2 | klamm reassign start - --yes")
	testcluster.Await(t, "broker 1 has no replica", func() (bool, string) {
		topics := c.metadata("shop", feedTopic).Topics
		left := 0
		topics.EachPartition(func(p kadm.PartitionDetail) { left += len(p.Replicas) - 2 })
		return left == 0, fmt.Sprint(topics)
	})
	awaitAll(apps)
	watch.wantOnly(t, "after a reassignment", none)
}

// awaitAll waits until each instance has worked twice, so that it has begun one of these after the call.
func awaitAll(apps []*deployed) {
	var want []int64
	for _, app := range apps {
		want = append(want, app.worked.Load()+2)
	}
	for i, app := range apps {
		app.awaitWork(want[i] - app.worked.Load())
	}
}

// replaceInstances replaces instance n of each application as Kubernetes does: the old one only stops when the new one
// is up. So an old static member or transactional producer is fenced.
func replaceInstances(t *testing.T, apps []*deployed, n int) {
	var stopping sync.WaitGroup
	for _, app := range apps {
		settings, old := app.order.Settings, app.instance
		if !strings.HasSuffix(settings["client.id"], fmt.Sprint("-", n)) {
			continue
		}
		old.retired.Store(true)
		failures := old.errors.count()
		app.instance = app.library.start(t, app.order)
		stopping.Go(func() {
			if settings["group.instance.id"] != "" || settings["transactional.id"] != "" {
				// Some libraries recover by themselves, and would fence the new instance in turn.
				testcluster.Poll(t, func() bool { return old.errors.count() > failures || app.worked.Load() >= 10 })
			}
			old.stop()
		})
	}
	stopping.Wait()
	awaitAll(apps)
}

// wantDescribedApplications checks the software, the topics and the groups of the healthy applications.
func wantDescribedApplications(t *testing.T, operator clientsOperator, libraries []clientLibrary) {
	all := orFatal(operator.clients(t.Context(), "list"))(t)
	t.Log("\n" + operator.run(t, "klamm client list"))
	for _, l := range libraries {
		for role, want := range map[string]string{"producer": "[shop] [] []", "transactional": "[shop] [] []",
			"consumer": "[] [feed] [shop-" + l.name + "]"} {
			key := klammapi.ClientKey{Principal: "User:shop", ID: l.name + "-" + role + "-*"}
			at := slices.IndexFunc(all, func(c klammapi.Client) bool { return c.ClientKey == key })
			if at < 0 {
				t.Fatalf("the list lacks %s: %+v", key.Name(), all)
			}
			c := all[at]
			if got := fmt.Sprint(c.Writes, c.Reads, c.Groups); got != want {
				t.Errorf("%s has the topics and groups %s, want %s", key.Name(), got, want)
			}
			if !regexp.MustCompile(l.software).MatchString(strings.Join(c.Software, ", ")) {
				t.Errorf("%s has the software %q, want %s", key.Name(), c.Software, l.software)
			}
		}
	}
}

func TestAClientIDStaysTextInTerminalsAndCommands(t *testing.T) {
	libraries, ca := startClientLibraries(t), testcluster.NewCA(t)
	_, operator, addresses := startGuarded(t, ca, "SECURED:SASL_SSL")
	operator.createUser(t, "shop", "")
	t.Chdir(t.TempDir())
	for _, l := range libraries {
		id := "--" + l.name + " 'a' \"b\" $(touch x) `touch y`; \\ \x1b[H\x1b]x;title\a\r\n\u009b\u202e<img src=x>"
		l.start(t, orderFor("shop", addresses["SECURED"], ca).with(clientSettings{"client.id": id}))
	}
	testcluster.Await(t, "all are denied", func() (bool, string) {
		all, err := operator.clients(t.Context(), "list", "--failing")
		return len(all) == len(libraries), fmt.Sprint(all, err)
	})
	show := func(line string) string {
		screen := operator.paste(t, line, "")
		if strings.ContainsFunc(screen, func(r rune) bool { return r != '\n' && unicode.IsControl(r) }) {
			t.Errorf("%s sends control characters to the terminal: %q", line, screen)
		}
		return screen
	}
	for _, line := range []string{"klamm client list", "klamm client list -o wide", "klamm client list -o name",
		"klamm client list -o json", "klamm client list -o yaml", "klamm client describe shop",
		"klamm user delete shop --dry-run"} {
		show(line)
	}
	doctor := show("klamm doctor")
	t.Log(doctor)
	printed := regexp.MustCompile(`klamm client describe .*`).FindAllString(doctor, -1)
	if len(printed) != len(libraries) {
		t.Fatalf("the doctor prints %d commands:\n%s", len(printed), doctor)
	}
	for _, line := range printed {
		screen := show(line)
		if strings.Count(screen, " of user shop\n") != 1 || !strings.Contains(screen, "It is denied") {
			t.Errorf("%s does not show one client:\n%s", line, screen)
		}
	}
	if made := orFatal(os.ReadDir("."))(t); len(made) > 0 {
		t.Errorf("a shell has run a part of a client id, which has created %v", made)
	}
}
