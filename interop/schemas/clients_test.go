//go:build interop

package schemas

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// request asks a client to write Record, or to read Data. The programs in testdata read one from each line. Each time
// they use a new client of the registry, which has nothing in its cache.
type request struct {
	// Action is write or read. Java also has generate, for Avro's generators, and parse, which gives Schema to Wire.
	Action string `json:"action"`

	Registry  string `json:"registry"`
	Authority string `json:"authority,omitempty"` // the file with the CA's certificate
	User      string `json:"user,omitempty"`
	Password  string `json:"password,omitempty"`

	Topic    string `json:"topic"`
	Strategy string `json:"strategy,omitempty"` // TOPIC, RECORD or TOPIC_RECORD; without it, the serializer's default
	Subject  string `json:"subject"`            // by that strategy, for applications that register a schema themselves

	Type       string      `json:"type"`
	Message    string      `json:"message"`   // the full name of the record's type
	File       string      `json:"file"`      // its source
	Generated  string      `json:"generated"` // the folder of the generated code
	Schema     string      `json:"schema,omitempty"`
	References []reference `json:"references,omitempty"` // of Avro and JSON Schema; serializers find Protobuf's imports

	Normalize bool `json:"normalize,omitempty"`
	LookUp    bool `json:"lookUp,omitempty"`    // auto.register.schemas=false
	UseLatest bool `json:"useLatest,omitempty"` // use.latest.version=true, for Avro
	// WithKnownImports makes Python register the files of Google and Confluent, too, as its older releases do.
	WithKnownImports bool `json:"withKnownImports,omitempty"`
	WithFlink        bool `json:"withFlink,omitempty"`

	Record object `json:"record,omitempty"`
	Data   []byte `json:"data,omitempty"`
}

type reference struct {
	Name   string `json:"name"` // which is also its subject
	Schema string `json:"schema"`
}

type response struct {
	Message string // the type that a reader has found; for Avro and JSON Schema not all of them tell it
	Record  object
	Data    []byte
	Text    string // of a parsed schema, as Wire prints it
	Code    int    // the error_code of a refusal by the registry
	Error   string
}

// client is the serializers of one library.
type client struct {
	name    string
	ask     func(*testing.T, request) response
	formats []string // nil for all
	ownIDs  []string // the formats in which it registers other references than the rest, or none
	entries entries
	// onlyWrites is set if its deserializers are those of another client.
	onlyWrites bool
}

func (c client) has(format string) bool {
	return c.formats == nil || slices.Contains(c.formats, format)
}

// entries is what a Protobuf serializer does with the nested message that a descriptor has for each map.
type entries int

const (
	notCounted              entries = iota // in the message indexes of a record
	countedAndSent                         // so the registry sees their positions
	countedUnlessNormalized                // and sent
	countedButNotSent                      // its text has only the maps, and those before all nested messages
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	must(t, err)
	return string(text)
}

// runTool runs a generator or a compiler, and returns its output.
func runTool(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return strings.TrimSpace(string(out))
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

// releases are those of the applications, each with another version of shop.Order. Python and Go cannot have two
// generated types of one name in a process, so each release has its own code.
var releases = []string{"first", "second", "refused"}

// protoFiles returns the files in testdata/protobuf that a release is built from.
func protoFiles(release string) []string {
	files := []string{release + ".proto", "customer.proto"}
	if release == "first" {
		files = append(files, "acme/money.proto", "acme/rules.proto", "acme/types.proto")
		for _, s := range protoSamples {
			files = append(files, s.file)
		}
	}
	return files
}

// workshop is the folder of the generated code. It has a folder for each release, and in that one for each language.
type workshop string

func (w workshop) folder(release string) string { return filepath.Join(string(w), release) }

// protoc compiles a release with a generator, such as python, and returns the folder of the output.
func (w workshop) protoc(t *testing.T, release, generator, folder string, args ...string) string {
	t.Helper()
	installed, target := testcluster.Installed(t, "INTEROP_PROTOC"), filepath.Join(w.folder(release), folder)
	must(t, os.MkdirAll(target, 0o700))
	flags := []string{"-Itestdata/protobuf", "-I" + installed + "/include", "--" + generator + "_out=" + target}
	runTool(t, installed+"/bin/protoc", slices.Concat(flags, args, protoFiles(release))...)
	return target
}

// startEach starts a program for each release, and passes a request to that of its generated code.
func (w workshop) startEach(t *testing.T, command func(release string) []string) func(*testing.T, request) response {
	programs := map[string]func(*testing.T, request) response{}
	for _, release := range releases {
		args := command(release)
		programs[w.folder(release)] = startProgram(t, args[0], args[1:]...)
	}
	return func(t *testing.T, r request) response { return programs[r.Generated](t, r) }
}

// python returns Confluent's serializers for Python, with their defaults and with references for all imports.
func (w workshop) python(t *testing.T) (usual, withKnownImports client) {
	ask := w.startEach(t, func(release string) []string {
		generated := w.protoc(t, release, "python", "python")
		return []string{testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/serializers.py", generated}
	})
	askWithKnownImports := func(t *testing.T, r request) response {
		r.WithKnownImports = true
		return ask(t, r)
	}
	protobuf := []string{"PROTOBUF"}
	return client{name: "python", ask: ask, entries: countedAndSent},
		client{name: "python-known-imports", ask: askWithKnownImports, formats: protobuf, ownIDs: protobuf,
			entries: countedAndSent, onlyWrites: true}
}

func (w workshop) javaScript(t *testing.T) client {
	// Node.js looks for packages in the folders above a script.
	modules, script := testcluster.Installed(t, "INTEROP_SCHEMAS_NPM")+"/node_modules", string(w)+"/serializers.mjs"
	must(t, os.Symlink(modules, string(w)+"/node_modules"))
	must(t, os.WriteFile(string(w)+"/package.json", []byte(`{"type": "module"}`), 0o600))
	must(t, os.WriteFile(script, []byte(read(t, "serializers.mjs")), 0o600))
	for _, release := range releases {
		w.protoc(t, release, "es", "javascript", "--plugin="+modules+"/.bin/protoc-gen-es",
			"--es_opt=target=js,import_extension=js", "confluent/meta.proto")
	}
	return client{name: "javascript", ask: startProgram(t, "node", script), entries: notCounted}
}

func (w workshop) confluentGo(t *testing.T) client {
	const module = "testdata/confluentgo"
	plugin := runTool(t, "go", "tool", "-C", module, "-n", "protoc-gen-go")
	ask := w.startEach(t, func(release string) []string {
		// The generated code joins the program's package, so that the program also compiles without it.
		args := []string{"--plugin=protoc-gen-go=" + plugin, "--go_opt=module=example.com/shop",
			"--go_opt=Mconfluent/meta.proto=github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/confluent"}
		for _, file := range protoFiles(release) {
			args = append(args, "--go_opt=M"+file+"=example.com/shop;main")
		}
		folder := w.protoc(t, release, "go", "go", args...)
		must(t, os.CopyFS(folder, os.DirFS(module)))
		runTool(t, "go", "build", "-C", folder, "-ldflags=-s")
		return []string{folder + "/confluentgo"}
	})
	return client{name: "confluent-go", ask: ask, entries: countedButNotSent}
}

// java returns a client with the generated classes of Avro and Protobuf, and Flink's serializers. The comments in
// testdata/java say which parts of the former stand in for Confluent's serializers.
func (w workshop) java(t *testing.T) (classes, flink client) {
	jars := testcluster.Installed(t, "GENERATOR_JARS") + "/*:" + testcluster.Installed(t, "FLINK_AVRO_JARS") + "/*"
	ask := startProgram(t, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dslf4j.internal.verbosity=ERROR",
		"-Dorg.apache.avro.SERIALIZABLE_PACKAGES=shop,events", "-cp", jars, "testdata/java/Serializers.java")
	generations := []request{{Type: "AVRO", File: "events.avdl", Generated: w.folder("first")}}
	for _, release := range releases {
		w.protoc(t, release, "java", "java", "confluent/meta.proto")
		generations = append(generations, w.order(t, avroFormat, release))
	}
	for _, r := range generations {
		r.Action = "generate"
		if got := ask(t, r); got.Error != "" {
			t.Fatalf("Avro's generators on %s: %s", r.File, got.Error)
		}
	}
	askFlink := func(t *testing.T, r request) response {
		r.WithFlink = true
		return ask(t, r)
	}
	avro := []string{"AVRO"}
	return client{name: "java", ask: ask, formats: []string{"AVRO", "PROTOBUF"}, ownIDs: avro,
			entries: countedUnlessNormalized},
		client{name: "flink", ask: askFlink, formats: avro, ownIDs: avro}
}
