package testcluster

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"klamm/internal/testkit/testport"
)

// Program is the software of a broker: Klamm, the absolute path of another binary of klamm, or the number of a release
// of Kafka.
type Program string

// The programs that most tests use.
const (
	Klamm  Program = "klamm" // of this tree
	Kafka3 Program = "3.9.1"
	Kafka4 Program = "4.4.0"
)

// IsKafka reports whether the program is a release of Kafka.
func (p Program) IsKafka() bool { return p != Klamm && !filepath.IsAbs(string(p)) }

// Binary returns the path of a program that is not Kafka.
func (p Program) Binary() string {
	if p == Klamm {
		return Binary()
	}
	return string(p)
}

// Broker is a node that runs a broker. Its fields may change between two starts.
type Broker struct {
	*Node
	Program  Program
	Settings []string // the lines of server.properties; the last line of a key counts
	JVM      []string // more options for Kafka
	Addr     string   // of the listener PLAINTEXT
	Web      string   // the URL of klamm's HTTP listener, once it is ready
}

// NewBroker prepares a klamm broker. Unless the settings differ, it has a plaintext listener whose port is reserved,
// the log dir "data" and its own etcd.
func NewBroker(t testing.TB, settings ...string) *Broker {
	t.Helper()
	b := &Broker{Node: NewNode(t, "broker"), Program: Klamm, Addr: testport.Address(t)}
	b.Settings = append([]string{
		"listeners=PLAINTEXT://" + b.Addr,
		"log.dirs=" + filepath.Join(b.Dir, "data"),
		"etcd.data.dir=" + filepath.Join(b.Dir, "etcd"),
		"web.listen=127.0.0.1:0",
	}, settings...)
	return b
}

// Set adds settings for the next start.
func (b *Broker) Set(settings ...string) { b.Settings = append(b.Settings, settings...) }

// Config writes server.properties, and returns its path.
func (b *Broker) Config() string {
	b.t.Helper()
	return b.Write("server.properties", b.Settings...)
}

var (
	idSetting         = regexp.MustCompile(`(?m)^(?:broker|node)\.id=(\d+)`)
	plaintextInBanner = regexp.MustCompile(`(?m)^  listeners +PLAINTEXT://(\S+)`)
)

// Launch starts the broker, and does not wait for it.
func (b *Broker) Launch() {
	b.t.Helper()
	for _, line := range b.Settings {
		if id := idSetting.FindStringSubmatch(line); id != nil {
			b.Name = fmt.Sprintf("broker %s (%s)", id[1], filepath.Base(string(b.Program)))
		}
	}
	if b.Program.IsKafka() {
		b.ExecJava(Jars(b.t, b.Program), append(slices.Clone(b.JVM), "kafka.Kafka", b.Config())...)
		return
	}
	b.Exec(b.Program.Binary(), "serve", b.Config())
}

// Ready waits until the launched broker says that it is ready, or has ended.
func (b *Broker) Ready() error {
	if b.Program.IsKafka() {
		_, err := b.awaitOutput(`started \(kafka\.server\.Kafka(Raft)?Server\)`)
		return err
	}
	web, err := b.awaitOutput(`(?m)^  web +(\S+)`) // the last line of the banner
	if err != nil {
		return err
	}
	b.Web = web
	// Clients may read Addr during a restart, which does not change it.
	if m := plaintextInBanner.FindStringSubmatch(b.Log.Latest()); m != nil && m[1] != b.Addr {
		b.Addr = m[1]
	}
	return nil
}

// Start starts the broker, and waits until it is ready.
func (b *Broker) Start() {
	b.t.Helper()
	StartAll(b)
}

// StartAll starts brokers at the same time, as the members of a quorum must, and waits until all are ready.
func StartAll(brokers ...*Broker) {
	for _, b := range brokers {
		b.t.Helper()
		b.Launch()
	}
	for _, b := range brokers {
		must(b.t, b.Ready())
	}
}

// Listener returns the address that klamm advertises for a listener.
func (b *Broker) Listener(name string) string {
	b.t.Helper()
	return b.AwaitOutput(`(?m)^  listeners .* ` + name + `://(\S+)`)
}

// Get returns the status and the body of a page of klamm's HTTP listener.
func (b *Broker) Get(path string) (int, string) {
	b.t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: Patience}
	resp, err := client.Get(b.Web + path)
	must(b.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(b.t, err)
	return resp.StatusCode, string(body)
}
