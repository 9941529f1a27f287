//go:build interop

package schemas

import (
	"encoding/binary"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// request asks a client to write Record, or to read Data. The programs in testdata read one from each line. Each time
// they use a new client of the registry, which has nothing in its cache.
type request struct {
	Registry      string `json:"registry"`
	Topic         string `json:"topic"`
	Type          string `json:"type"`
	Schema        string `json:"schema"` // the text of an Order
	Reference     string `json:"reference"`
	ReferenceName string `json:"referenceName"` // which is also its subject
	// Descriptors is the path of protoc's output for the schema and its imports.
	Descriptors string `json:"descriptors,omitempty"`
	// WithKnownImports makes Python register the files of Google and Confluent, too, as its older releases do.
	WithKnownImports bool   `json:"withKnownImports,omitempty"`
	Record           object `json:"record,omitempty"`
	Data             []byte `json:"data,omitempty"`
}

type response struct {
	Record object
	Data   []byte
	Status int // of a refusal by the registry
	Error  string
}

// client is the serializers of one language.
type client struct {
	name     string
	ask      func(*testing.T, request) response
	onlyAvro bool
	ownIDs   bool // it registers other references than the rest, or none
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startProgram starts a program that answers requests until the test ends.
func startProgram(t *testing.T, name string, args ...string) func(*testing.T, request) response {
	cmd := exec.Command(name, args...)
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait() // a failure has shown as a missing response
	})
	requests, responses := json.NewEncoder(in), json.NewDecoder(out)
	return func(t *testing.T, r request) (answer response) {
		t.Helper()
		must(t, requests.Encode(r))
		must(t, responses.Decode(&answer))
		return answer
	}
}

func python(t *testing.T) []client {
	ask := startProgram(t, testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/serializers.py")
	withKnownImports := func(t *testing.T, r request) response {
		r.WithKnownImports = true
		return ask(t, r)
	}
	return []client{{name: "python", ask: ask}, {name: "python-known-imports", ask: withKnownImports, ownIDs: true}}
}

func javaScript(t *testing.T) client {
	// Node.js looks for packages beside the script.
	dir := t.TempDir()
	must(t, os.Symlink(testcluster.Installed(t, "INTEROP_SCHEMAS_NPM")+"/node_modules", dir+"/node_modules"))
	must(t, os.WriteFile(dir+"/serializers.mjs", []byte(read(t, "serializers.mjs")), 0o600))
	return client{name: "javascript", ask: startProgram(t, "node", dir+"/serializers.mjs")}
}

func java(t *testing.T) client {
	jars := testcluster.Installed(t, "FLINK_AVRO_JARS")
	ask := startProgram(t, "java", "-XX:TieredStopAtLevel=1", "-cp", jars+"/*", "testdata/FlinkSerializers.java")
	return client{name: "java", ask: ask, onlyAvro: true, ownIDs: true}
}

func read(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	must(t, err)
	return string(text)
}

func TestPythonAndGoExchangeRecords(t *testing.T) {
	exchange(t, append(python(t), franzGo))
}

func TestAllSerializersExchangeRecords(t *testing.T) {
	exchange(t, append(python(t), franzGo, javaScript(t), java(t)))
}

// format is a type of schemas, with its files in testdata.
type format struct{ name, extension, referenceName string }

var formats = []format{{"AVRO", ".avsc", "shop.Customer"}, {"PROTOBUF", ".proto", "customer.proto"},
	{"JSON", ".json", "customer.json"}}

// exchange lets each client write two versions of each format to a topic, and all clients read them.
func exchange(t *testing.T, clients []client) {
	s := startShop(t)
	for _, f := range formats {
		var able []client
		for _, c := range clients {
			if !c.onlyAvro || f.name == "AVRO" {
				able = append(able, c)
			}
		}
		ids := map[string]uint32{} // by version
		for _, writer := range able {
			t.Run(f.name+"/"+writer.name, func(t *testing.T) {
				topic := strings.ToLower(f.name) + "-" + writer.name
				order := object{"code": "o-1", "customer": object{"name": "Zoë"}, "tags": object{"gift": "yes"}}
				for offset, version := range []string{"first", "second"} {
					writing := s.request(t, f, version, topic)
					reading := writing
					writing.Record = order
					written := writer.ask(t, writing)
					if written.Error != "" {
						t.Fatalf("the %s version: %s", version, written.Error)
					}
					if id := binary.BigEndian.Uint32(written.Data[1:]); !writer.ownIDs {
						if earlier, ok := ids[version]; ok && earlier != id {
							t.Errorf("the %s version has id %d, and %d for another client", version, id, earlier)
						}
						ids[version] = id
					}
					reading.Data = s.pass(t, topic, int64(offset), written.Data)
					for _, reader := range able {
						if diff := cmp.Diff(response{Record: order}, reader.ask(t, reading)); diff != "" {
							t.Errorf("%s reads the %s version as\n%s", reader.name, version, diff)
						}
					}
					order["quantity"] = 3.0
				}

				refused := s.request(t, f, "refused", topic)
				order["code"], refused.Record = 1, order
				if got := writer.ask(t, refused); got.Status != 409 || !strings.Contains(got.Error, "code: ") {
					t.Errorf("a number for the string code: %+v", got)
				}
			})
		}
	}
}

// shop is a broker with a registry.
type shop struct {
	broker, registry string
	descriptors      string // a folder
}

func startShop(t *testing.T) shop {
	address := testport.Address(t)
	b := testcluster.NewBroker(t, "schema.registry.listen="+address, "offsets.topic.replication.factor=1")
	b.Start()
	s := shop{b.Addr, "http://" + address, t.TempDir()}
	protoc := exec.Command(testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/descriptors.py", "testdata/protobuf",
		s.descriptors)
	protoc.Stderr = t.Output()
	must(t, protoc.Run())
	return s
}

func (s shop) request(t *testing.T, f format, version, topic string) request {
	dir := strings.ToLower(f.name) + "/"
	return request{Registry: s.registry, Topic: topic, Type: f.name, Schema: read(t, dir+version+f.extension),
		Reference: read(t, dir+"customer"+f.extension), ReferenceName: f.referenceName,
		Descriptors: s.descriptors + "/" + version}
}

// pass writes a value to a topic, and reads it from the offset that it must get.
func (s shop) pass(t *testing.T, topic string, offset int64, value []byte) []byte {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.broker), kgo.AllowAutoTopicCreation())
	must(t, err)
	defer c.Close()
	must(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr())
	c.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}})
	fetches := c.PollRecords(t.Context(), 1)
	must(t, fetches.Err())
	return fetches.Records()[0].Value
}
