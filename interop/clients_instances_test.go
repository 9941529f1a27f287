//go:build interop

package interop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// This file runs many instances of applications side by side, with one process for each client library.
//
// Such a process reads an instanceOrder in JSON from each line of its input. An instance prints "ID works" when it has
// written or read records. It prints "ID ended TEXT" after an order to stop, or after an error that its library passes
// on and does not recover from.

// instanceOrder starts or stops an instance. It is a consumer if it has a group.id, and otherwise a producer.
type instanceOrder struct {
	ID   int  `json:"id"`
	Stop bool `json:"stop"`
	// Settings has librdkafka's names, which each program translates.
	Settings clientSettings `json:"settings"`
	Topic    string         `json:"topic"`
	Key      string         `json:"key"`     // "" for none
	Bytes    int            `json:"bytes"`   // of a value
	AheadMs  int64          `json:"aheadMs"` // of its clock
	PauseMs  int64          `json:"pauseMs"` // after each record that it writes, or each poll with records
}

type clientSettings map[string]string

// with returns an order with further settings. An empty value removes one.
func (o instanceOrder) with(more clientSettings) instanceOrder {
	o.Settings = maps.Clone(o.Settings)
	maps.Copy(o.Settings, more)
	maps.DeleteFunc(o.Settings, func(_, value string) bool { return value == "" })
	return o
}

// A clientLibrary runs instances.
type clientLibrary struct {
	name string
	// software is a pattern for the software in `klamm client list`.
	software string
	// run returns when the instance has ended, by an error or after the end of ctx.
	run func(ctx context.Context, o instanceOrder, works func()) error
}

const (
	javaClient  = "Java"
	librdkafka  = "librdkafka"
	franzGo     = "franz-go"
	kafkaPython = "kafka-python"
	kafkaJS     = "KafkaJS"
)

func startClientLibraries(t *testing.T) []clientLibrary {
	jars, classes := testcluster.Jars(t, testcluster.Kafka4), t.TempDir()
	command(t, "javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", jars+"/*", "-d", classes,
		testdataPath(t, "Instances.java")).ok(t)
	java := slices.Concat([]string{"java", "-Xmx400M"}, testcluster.JavaOptions(jars),
		[]string{"-cp", jars + "/*:" + classes, "Instances"})
	python, script := testcluster.Installed(t, "INTEROP_PYTHON"), testdataPath(t, "instances.py")
	return []clientLibrary{
		{javaClient, `^Java 4\.4\.0$`, startInstanceHost(t, java...).run},
		{librdkafka, `^confluent-kafka-python 2\.\S+$`, startInstanceHost(t, python, script, librdkafka).run},
		{franzGo, `^franz-go( \S+)?$`, runFranzGo}, // a test's binary may lack the versions of modules
		{kafkaPython, `^kafka-python 3\.\S+$`, startInstanceHost(t, python, script, kafkaPython).run},
		{kafkaJS, `^$`, startInstanceHost(t, "node", testdataPath(t, "instances.mjs"), // it does not send its name
			testcluster.Installed(t, "INTEROP_NODE_MODULES")).run},
	}
}

// instanceHost is the process of a library.
type instanceHost struct {
	t *testing.T

	mu      sync.Mutex // guards the fields below
	input   io.Writer
	reports []func(line string) // by the id of the instance
}

func startInstanceHost(t *testing.T, args ...string) *instanceHost {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	h := &instanceHost{t: t, input: orFatal(cmd.StdinPipe())(t)}
	output := orFatal(cmd.StdoutPipe())(t)
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var log lines
	var reading sync.WaitGroup
	reading.Go(func() {
		log.read(output, h.report)
		if t.Context().Err() == nil {
			t.Errorf("%q has ended:\n%s", args, log.tail(30))
		}
	})
	t.Cleanup(func() {
		reading.Wait()
		_ = cmd.Wait() // the end of the test has killed it
	})
	return h
}

func (h *instanceHost) report(line string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	number, text, _ := strings.Cut(line, " ")
	if id, err := strconv.Atoi(number); err == nil && id < len(h.reports) {
		h.reports[id](text)
	}
}

func (h *instanceHost) run(ctx context.Context, o instanceOrder, works func()) error {
	ended := make(chan error, 1)
	h.mu.Lock()
	o.ID = len(h.reports)
	h.reports = append(h.reports, func(text string) {
		if text == "works" {
			works()
		} else {
			ended <- errors.New(text)
		}
	})
	h.mu.Unlock()
	send := func() { _ = json.NewEncoder(h.input).Encode(o) } // one write; the reader reports a process that has ended
	send()
	defer context.AfterFunc(ctx, func() { o.Stop = true; send() })()
	select {
	case err := <-ended:
		return err
	case <-h.t.Context().Done():
		return nil
	}
}

func runFranzGo(ctx context.Context, o instanceOrder, works func()) error {
	opts, err := franzGoOptions(o)
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	step := writeWithFranzGo
	if o.Settings["group.id"] != "" {
		step = readWithFranzGo
	}
	for ctx.Err() == nil {
		if err := step(ctx, cl, o); err != nil {
			return err
		}
		works()
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(o.PauseMs) * time.Millisecond):
		}
	}
	return nil
}

func writeWithFranzGo(ctx context.Context, cl *kgo.Client, o instanceOrder) error {
	r := &kgo.Record{Topic: o.Topic, Value: make([]byte, o.Bytes),
		Timestamp: time.Now().Add(time.Duration(o.AheadMs) * time.Millisecond)}
	if o.Key != "" {
		r.Key = []byte(o.Key)
	}
	defer context.AfterFunc(ctx, cl.Close)() // an idempotent producer would wait for its batch
	if o.Settings["transactional.id"] == "" {
		return cl.ProduceSync(ctx, r).FirstErr()
	}
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

func readWithFranzGo(ctx context.Context, cl *kgo.Client, _ instanceOrder) error {
	for {
		fetches := cl.PollFetches(ctx)
		if fetches.NumRecords() > 0 {
			return nil
		}
		if err := fetches.Err(); err != nil && !errors.Is(err, kerr.UnknownMemberID) { // then it joins again
			return err
		}
	}
}

func franzGoOptions(o instanceOrder) ([]kgo.Opt, error) {
	s := o.Settings
	opts := []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}
	for name, value := range s {
		ms, _ := time.ParseDuration(value + "ms") // only for the settings that are times
		switch name {
		case "bootstrap.servers":
			opts = append(opts, kgo.SeedBrokers(strings.Split(value, ",")...))
		case "client.id":
			opts = append(opts, kgo.ClientID(value))
		case "group.id":
			opts = append(opts, kgo.ConsumerGroup(value), kgo.ConsumeTopics(o.Topic))
		case "group.instance.id":
			opts = append(opts, kgo.InstanceID(value))
		case "transactional.id":
			opts = append(opts, kgo.TransactionalID(value))
		case "session.timeout.ms":
			opts = append(opts, kgo.SessionTimeout(ms))
		case "heartbeat.interval.ms":
			opts = append(opts, kgo.HeartbeatInterval(ms))
		case "max.poll.interval.ms":
			opts = append(opts, kgo.RebalanceTimeout(ms))
		}
	}
	if strings.HasPrefix(s["security.protocol"], "SASL") {
		auth := scram.Auth{User: s["sasl.username"], Pass: s["sasl.password"]}
		mechanism := auth.AsSha512Mechanism()
		if s["sasl.mechanism"] == "SCRAM-SHA-256" {
			mechanism = auth.AsSha256Mechanism()
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	if !strings.HasSuffix(s["security.protocol"], "SSL") {
		return opts, nil
	}
	ca, err := os.ReadFile(s["ssl.ca.location"])
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return append(opts, kgo.DialTLSConfig(&tls.Config{RootCAs: roots})), err
}

// instance is an instance of an application under a supervisor, which starts it again when it has failed.
type instance struct {
	t       *testing.T
	name    string
	worked  atomic.Int64
	retired atomic.Bool // it is not started again
	errors  lines
	stop    func() // and wait for its end
}

const restartPause = 2 * time.Second

func (l clientLibrary) start(t *testing.T, o instanceOrder) *instance {
	ctx, cancel := context.WithCancel(t.Context())
	i := &instance{t: t, name: fmt.Sprintf("%q of %s", o.Settings["client.id"], l.name)}
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil && !i.retired.Load() {
			err := l.run(ctx, o, func() { i.worked.Add(1) })
			i.errors.add(fmt.Sprint(time.Now().Format(time.TimeOnly), " ", err))
			select {
			case <-ctx.Done():
			case <-time.After(restartPause):
			}
		}
	})
	i.stop = func() {
		cancel()
		running.Wait()
	}
	return i
}

// awaitWork waits until the instance has written or read some more times.
func (i *instance) awaitWork(times int64) {
	i.t.Helper()
	want := i.worked.Load() + times
	testcluster.Await(i.t, i.name+" works", func() (bool, string) { return i.worked.Load() >= want, i.errors.tail(3) })
}
