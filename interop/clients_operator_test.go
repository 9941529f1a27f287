//go:build interop

package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has what the tests of `klamm client` do to their brokers.

// feedTopic always gets new records, in each partition.
const feedTopic = "feed"

// instancePassword is that of all users.
const instancePassword = "secret-of-the-test"

// guardedSettings returns the settings of a broker with ACLs. On the listener PLAINTEXT, every client is a super user.
// Each further listener is given as NAME:PROTOCOL, and has an address in the result.
func guardedSettings(t *testing.T, ca *testcluster.CA, plaintext string, more ...string) ([]string, map[string]string) {
	listeners, addresses := "PLAINTEXT://"+plaintext, map[string]string{}
	for _, listener := range more {
		name, _, _ := strings.Cut(listener, ":")
		addresses[name] = testport.Address(t)
		listeners += "," + name + "://" + addresses[name]
	}
	return []string{"listeners=" + listeners, "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT," + strings.Join(more, ","),
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "ssl.keystore.type=PEM",
		"ssl.keystore.location=" + ca.Issue("broker", testport.Host).KeyStore,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=1000"}, addresses
}

// orderFor returns the order for a producer that logs in with TLS and SCRAM. Its name is that of its user, too.
func orderFor(name, bootstrap string, ca *testcluster.CA) instanceOrder {
	return instanceOrder{Topic: name, Bytes: 10, PauseMs: 1000, Settings: clientSettings{
		"client.id": name, "bootstrap.servers": bootstrap, "security.protocol": "SASL_SSL", "ssl.ca.location": ca.CertFile,
		"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": name, "sasl.password": instancePassword}}
}

// clientsOperator is a person with a shell, who is a super user of a cluster.
type clientsOperator struct {
	brokers string // their addresses
}

func (o clientsOperator) try(ctx context.Context, input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, testcluster.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(testcluster.Env(), "KLAMM_BROKERS="+o.brokers, "SHELL=/bin/bash", "NO_COLOR=1", "LC_ALL=C.UTF-8",
		"PATH="+filepath.Dir(testcluster.Binary())+":"+os.Getenv("PATH"))
	var errs strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%s%s", args, err, out, &errs)
	}
	return string(out), err
}

// run runs a line in a shell.
func (o clientsOperator) run(t *testing.T, line string) string {
	t.Helper()
	return orFatal(o.try(t.Context(), "", "bash", "-eo", "pipefail", "-c", line))(t)
}

// paste runs a line in a terminal of 80 columns, and types the answers to its questions.
func (o clientsOperator) paste(t *testing.T, line, answers string) string {
	t.Helper()
	line = "stty cols 80; " + line
	screen := orFatal(o.try(t.Context(), answers, "script", "--quiet", "--return", "--command", line, os.DevNull))(t)
	return strings.ReplaceAll(screen, "\r\n", "\n")
}

// createUser creates a user with some options for its ACLs.
func (o clientsOperator) createUser(t *testing.T, name, options string) {
	t.Helper()
	o.run(t, fmt.Sprint("echo ", instancePassword, " | klamm user create ", name, " ", options))
}

// clients runs `klamm client` with some arguments.
func (o clientsOperator) clients(ctx context.Context, args ...string) ([]klammapi.Client, error) {
	out, err := o.try(ctx, "", slices.Concat([]string{testcluster.Binary(), "client", "-o", "json"}, args)...)
	if err != nil {
		return nil, err
	}
	var all klammapi.Clients
	err = json.Unmarshal([]byte(out), &all)
	return all.Clients, err
}

// feed creates feedTopic, and writes to it until the test ends.
func (o clientsOperator) feed(t *testing.T, partitions int32) {
	o.run(t, fmt.Sprint("klamm topic create ", feedTopic, " --partitions ", partitions))
	cl := orFatal(kgo.NewClient(kgo.SeedBrokers(strings.Split(o.brokers, ",")...), kgo.ClientID("feeder"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(time.Second), kgo.AlwaysRetryEOF()))(t)
	t.Cleanup(cl.Close)
	every(t, time.Second, func() {
		for p := range partitions {
			cl.Produce(t.Context(), &kgo.Record{Topic: feedTopic, Partition: p, Value: []byte("v")}, nil)
		}
	})
}

// every calls a function with pauses, until the test ends.
func every(t *testing.T, pause time.Duration, f func()) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for {
			select {
			case <-t.Context().Done():
				return
			case <-time.After(pause):
				f()
			}
		}
	})
}

// sighting is a problem in the list.
type sighting struct {
	client klammapi.ClientKey
	klammapi.Problem
}

func (s sighting) String() string { return fmt.Sprint(s.client.Name(), ": ", s.What, " ", s.Next) }

// problemWatch runs `klamm client list --failing` all the time, so that it also sees problems that only show briefly.
type problemWatch struct {
	mu     sync.Mutex // guards the fields below
	rounds int        // that have succeeded
	err    error      // of the last one
	latest []sighting
	ever   map[string]sighting
}

func (o clientsOperator) watchProblems(t *testing.T) *problemWatch {
	w := &problemWatch{ever: map[string]sighting{}}
	every(t, 2*time.Second, func() {
		all, err := o.clients(t.Context(), "list", "--failing")
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.err = err; err != nil {
			return
		}
		w.rounds, w.latest = w.rounds+1, nil
		for _, c := range all {
			for _, p := range c.Problems {
				s := sighting{c.ClientKey, p}
				w.latest, w.ever[fmt.Sprint(c.ClientKey, p.SymptomKey)] = append(w.latest, s), s
			}
		}
	})
	return w
}

// current returns the problems in a list that was requested after the call.
func (w *problemWatch) current(t *testing.T) (all []sighting) {
	t.Helper()
	w.mu.Lock()
	fresh := w.rounds + 2
	w.mu.Unlock()
	testcluster.Await(t, "klamm lists the clients", func() (bool, string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		all = slices.Clone(w.latest)
		return w.rounds >= fresh, fmt.Sprint(w.err)
	})
	return all
}

// wantOnly fails the test for each problem that the list has ever had, unless that is expected.
func (w *problemWatch) wantOnly(t *testing.T, when string, isExpected func(sighting) bool) {
	t.Helper()
	w.current(t)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.ever {
		if !isExpected(s) {
			t.Errorf("%s, the list has a misleading problem, %s: %v", when, s.When(), s)
		}
	}
}

// sideBySide runs a subtest beside others. Unlike with t.Parallel, their number has no limit: they only wait.
func sideBySide(t *testing.T, all *sync.WaitGroup, name string, test func(*testing.T)) {
	all.Go(func() { t.Run(name, test) })
}
