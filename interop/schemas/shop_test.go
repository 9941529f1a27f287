//go:build interop

package schemas

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// shop is a broker with a registry, as one user reaches it.
type shop struct {
	broker, registry string

	// These are only set with a login.
	authority      *testcluster.CA
	user, password string
	properties     string // the file of the user's settings
}

func startShop(t *testing.T) shop {
	address := testport.Address(t)
	b := testcluster.NewBroker(t, "schema.registry.listen="+address, "offsets.topic.replication.factor=1")
	b.Start()
	return shop{broker: b.Addr, registry: "http://" + address}
}

// try runs a command of klamm, and returns its standard output, or all that it has printed if it fails.
func (s shop) try(t *testing.T, input string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), testcluster.Binary(), append(args, "-b", s.broker)...)
	if s.user != "" {
		cmd.Args = append(cmd.Args, "--command-config", s.properties)
	}
	var stderr bytes.Buffer
	cmd.Env, cmd.Stdin, cmd.Stderr = testcluster.Env(), strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		out = append(out, stderr.Bytes()...)
	}
	return string(out), err
}

func (s shop) klamm(t *testing.T, args ...string) string {
	t.Helper()
	out, err := s.try(t, "", args...)
	if err != nil {
		t.Fatalf("klamm %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (s shop) api(t *testing.T) *sr.Client { return registryOf(t, s.addressed(request{})) }

func (s shop) kafka(t *testing.T, options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(s.broker), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0))
	if s.user != "" {
		login := scram.Auth{User: s.user, Pass: s.password}.AsSha512Mechanism()
		options = append(options, kgo.DialTLSConfig(s.authority.Client()), kgo.SASL(login))
	}
	c, err := kgo.NewClient(options...)
	must(t, err)
	return c
}

// addressed returns a request with the registry and the user's login.
func (s shop) addressed(r request) request {
	r.Registry = s.registry
	if s.user != "" {
		r.Authority, r.User, r.Password = s.authority.CertFile, s.user, s.password
	}
	return r
}

// serialize returns the writer's response, which may be a refusal.
func (s shop) serialize(t *testing.T, writer client, r request) response {
	r.Action = "write"
	return writer.ask(t, s.addressed(r))
}

// produce writes the record of each request to its topic, and returns the ids of their schemas.
func (s shop) produce(t *testing.T, writer client, requests ...request) (ids []int) {
	t.Helper()
	c := s.kafka(t)
	defer c.Close()
	for _, r := range requests {
		written := s.serialize(t, writer, r)
		if written.Error != "" {
			t.Fatalf("%s writes %s of %s: %s", writer.name, r.Message, r.File, written.Error)
		}
		must(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: r.Topic, Value: written.Data}).FirstErr())
		ids = append(ids, int(binary.BigEndian.Uint32(written.Data[1:])))
	}
	return ids
}

// consume checks that a topic has the records of the requests, for each reader and for klamm consume. So must a topic
// into which klamm produce has written what klamm consume prints.
func (s shop) consume(t *testing.T, readers []client, topic string, requests ...request) {
	t.Helper()
	s.read(t, readers, topic, topic, requests)
	printed := json.NewDecoder(strings.NewReader(s.klamm(t, "consume", topic)))
	for _, want := range requests {
		var got response
		if err := printed.Decode(&got.Record); err != nil {
			got.Error = err.Error()
		}
		if name, ok := got.Record["@type"]; ok && name != want.Message {
			t.Errorf("klamm consume takes %s for %q", want.Message, name)
		}
		delete(got.Record, "@type")
		compareRecords(t, "klamm consume", want, got)
	}
	if s.user != "" { // who may not create topics
		return
	}
	again := "again-" + rand.Text()
	s.klamm(t, "topic", "create", again)
	if out, err := s.try(t, s.klamm(t, "consume", topic, "-o", "json"), "produce", again, "--input", "json"); err != nil {
		t.Fatalf("klamm produce: %v\n%s", err, out)
	}
	s.read(t, readers, again, topic, requests)
}

// read lets each reader read the records of a topic, as if they were in the original one.
func (s shop) read(t *testing.T, readers []client, topic, original string, requests []request) {
	t.Helper()
	c := s.kafka(t, kgo.ConsumeTopics(topic))
	defer c.Close()
	for _, want := range requests {
		fetches := c.PollRecords(t.Context(), 1)
		must(t, fetches.Err())
		r := s.addressed(want)
		r.Action, r.Topic, r.Subject, r.Record, r.Data = "read", original, original+"-value", nil, fetches.Records()[0].Value
		for _, reader := range readers {
			if reader.has(r.Type) && !reader.onlyWrites {
				got := reader.ask(t, r)
				if got.Error == "" && got.Message != want.Message && (got.Message != "" || r.Type == "PROTOBUF") {
					t.Errorf("%s takes %s for %q in %s", reader.name, want.Message, got.Message, topic)
				}
				compareRecords(t, reader.name+" in "+topic, want, got)
			}
		}
	}
}

func compareRecords(t *testing.T, reader string, want request, got response) {
	t.Helper()
	if branch, ok := got.Record[want.Message].(object); ok { // some libraries wrap the value of an Avro union
		got.Record = branch
	}
	if got.Error != "" {
		t.Errorf("%s reads %s of %s: %s", reader, want.Message, want.File, got.Error)
	} else if diff := cmp.Diff(want.Record, got.Record); diff != "" {
		t.Errorf("%s reads %s of %s (-written +read):\n%s", reader, want.Message, want.File, diff)
	}
}
