package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// dockerfile returns the arguments of the last stage's instructions, by name.
func dockerfile(t *testing.T) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	stages := strings.Split(string(text), "\nFROM ")
	instructions := map[string][]string{}
	for line := range strings.Lines(stages[len(stages)-1]) {
		name, arguments, _ := strings.Cut(strings.TrimSpace(line), " ")
		instructions[name] = append(instructions[name], arguments)
	}
	return instructions
}

func TestTheImageRunsKlammsCommands(t *testing.T) {
	var entry []string
	if err := json.Unmarshal([]byte(strings.Join(dockerfile(t)["ENTRYPOINT"], "\n")), &entry); err != nil || entry[0] != "/klamm" {
		t.Fatalf("the image runs %q: %v", entry, err)
	}
	var stdout bytes.Buffer
	if exit := run(append(entry[1:], "serve", "--help"), &stdout, io.Discard); exit != 0 || !strings.Contains(stdout.String(), "klamm serve [server.properties]") {
		t.Errorf("serve --help ends with %d and says\n%s", exit, stdout.String())
	}
}

// composition has the brokers' settings of compose.yaml.
type composition struct {
	Services map[string]struct {
		Image       string         `json:"image"`
		Environment map[string]any `json:"environment"`
		Volumes     []string       `json:"volumes"`
	} `json:"services"`
	Volumes map[string]struct{} `json:"volumes"`
}

// placed has the addresses and directories in a broker's environment.
type placed struct {
	ID                  cluster.BrokerID
	Listens, Advertises string
	LogDirs             []string
	EtcdDataDir, Web    string
	Members             string
}

func TestTheComposedBrokersAreThreeOfOneCluster(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var c composition
	if err := yaml.Unmarshal(text, &c); err != nil {
		t.Fatal(err)
	}
	if len(c.Services) != 3 {
		t.Errorf("%d services", len(c.Services))
	}
	image := dockerfile(t)
	for id := cluster.BrokerID(1); id <= 3; id++ {
		name := fmt.Sprint("kafka", id)
		service := c.Services[name]
		var env []string
		for key, value := range service.Environment {
			env = append(env, fmt.Sprintf("%s=%v", key, value))
		}
		got, warnings, err := config.Load("", nil, env)
		if err != nil || len(warnings) > 0 {
			t.Fatalf("%s: %v, %v", name, err, warnings)
		}
		want := placed{
			ID: id, Listens: "PLAINTEXT://0.0.0.0:9092", Advertises: "PLAINTEXT://" + name + ":9092", LogDirs: []string{"/data/log"}, EtcdDataDir: "/data/etcd", Web: "0.0.0.0:8080",
			Members: "[1@kafka1:2380 2@kafka2:2380 3@kafka3:2380]",
		}
		if d := cmp.Diff(want, placed{
			ID: got.ID, Listens: fmt.Sprint(got.Listeners[0]), Advertises: fmt.Sprint(got.AdvertisedListeners[0]), LogDirs: got.LogDirs, EtcdDataDir: got.EtcdDataDir, Web: got.WebListen,
			Members: fmt.Sprint(got.Etcd.Cluster),
		}); d != "" {
			t.Errorf("%s (want -, got +)\n%s", name, d)
		}
		for key := range got.Explicit() { // the defaults replicate
			if strings.Contains(key, "replica") || strings.HasSuffix(key, ".isr") {
				t.Errorf("%s sets %s", name, key)
			}
		}
		if _, there := c.Volumes[name]; !there || !slices.Equal(service.Volumes, []string{name + ":" + image["VOLUME"][0], "/dev/shm:/dev/shm"}) {
			t.Errorf("%s has the volumes %q, the image %q", name, service.Volumes, image["VOLUME"])
		}
	}
}

// docs/reference/security.md promises that the brokers can only be reached from the containers' network.
func TestTheComposedBrokersPublishNoPort(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Services map[string]map[string]any `json:"services"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil || len(file.Services) != 3 {
		t.Fatalf("%d services, %v", len(file.Services), err)
	}
	for name, service := range file.Services {
		for _, key := range []string{"ports", "network_mode"} {
			if value, set := service[key]; set {
				t.Errorf("%s sets %s: %v", name, key, value)
			}
		}
	}
}
