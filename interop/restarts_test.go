//go:build interop

package interop

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// restartProducers is the number of producers in each program of this test.
const restartProducers = 8

// foreignProducers is a program that produces until it gets a line on its standard input.
type foreignProducers struct {
	t *testing.T
	// repeats is set if messages can be stored twice through a fault of the client.
	repeats bool

	topic  string
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Scanner
	stderr bytes.Buffer
}

func startProducers(t *testing.T, topic, name string, args ...string) *foreignProducers {
	t.Helper()
	p := &foreignProducers{t: t, topic: topic, cmd: exec.CommandContext(t.Context(), name, args...)}
	p.cmd.Env, p.cmd.Stderr = testcluster.Env(), &p.stderr
	var err error
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.stdout = bufio.NewScanner(out)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if !p.stdout.Scan() || p.stdout.Text() != "started" {
		t.Fatalf("%s did not start: %s", name, p.stderr.String())
	}
	return p
}

// startForeignProducers starts producers of librdkafka and of Kafka's own client, each with its own topic.
func (c *trio) startForeignProducers() []*foreignProducers {
	c.t.Helper()
	jars, classes := testcluster.Installed(c.t, "KAFKA_JARS_3_9_1"), c.t.TempDir()
	command(c.t, "javac", "-nowarn", "-cp", jars+"/*", "-d", classes, filepath.Join("testdata", "Restarts.java")).ok(c.t)
	c.createTopic("librdkafka")
	c.createTopic("java")
	all, pause := strings.Join(c.addresses(), ","), fmt.Sprint(10*cmp.Or(c.loadEvery, loadEvery).Milliseconds())
	librdkafka := startProducers(c.t, "librdkafka", testcluster.Installed(c.t, "INTEROP_PYTHON"), filepath.Join("testdata", "restarts_confluent.py"), all, "librdkafka", pause)
	// librdkafka sends messages again with a new epoch if a new leader first refuses to lead and then misses sequence
	// numbers (its issue 4953). Kafka's brokers do this while they become leaders.
	librdkafka.repeats = c.isMixed
	return []*foreignProducers{librdkafka,
		startProducers(c.t, "java", "java", "-Xmx256M", "-cp", classes+":"+jars+"/*", "Restarts", all, "java", pause),
	}
}

// finish ends the program. It checks that each producer's messages are in the topic, once and in order.
func (p *foreignProducers) finish(cl *kgo.Client) {
	p.t.Helper()
	_, _ = fmt.Fprintln(p.stdin, "stop")
	p.stdout.Scan()
	sent, _ := strconv.Atoi(p.stdout.Text())
	if err := p.cmd.Wait(); err != nil || sent == 0 {
		p.t.Errorf("%s: %v after %d messages each:\n%s", p.topic, err, sent, p.stderr.String())
	}
	cl.AddConsumeTopics(p.topic)
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	next, again := make([]int, restartProducers), 0
	for slices.Min(next) < sent {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			p.t.Fatalf("%s: read %v of %d messages each", p.topic, next, sent)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			var producer, n int
			if _, err := fmt.Sscan(string(r.Value), &producer, &n); err != nil || n > next[producer] || n < next[producer] && !p.repeats {
				p.t.Fatalf("%s: message %q follows %d of that producer", p.topic, r.Value, next[producer]-1)
			}
			again += next[producer] - n
			next[producer] = n + 1
		})
	}
	p.t.Logf("%s: %d messages, %d repeated", p.topic, sent*restartProducers, again)
}

// Idempotent producers of librdkafka, Kafka and franz-go continue while brokers are killed in turn, and when all
// brokers stop at the same time. A starting broker must not return metadata without brokers and topics, because
// librdkafka then drops messages.
func TestIdempotentProducersLiveThroughRestartsInTurnAndOfAllBrokers(t *testing.T) {
	c := startTrio(t)
	c.createTopic("franz")
	l := c.startLoad("franz")
	producers := c.startForeignProducers()
	for round := range int(setting("KLAMM_INTEROP_ROUNDS", 6)) {
		victim := round % 3
		c.brokers[victim].Kill()
		c.start(victim)
		c.awaitInSync("librdkafka")
		c.awaitInSync("java")
	}
	for _, b := range c.brokers {
		b.Signal(syscall.SIGTERM)
	}
	for _, b := range c.brokers {
		<-b.Exited
	}
	c.start(0, 1, 2)
	for _, p := range producers {
		c.awaitInSync(p.topic)
		p.finish(client(t, c.brokers[0]))
	}
	l.finish()
}
