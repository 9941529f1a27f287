package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/node"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

func TestTheNewBrokersFollowFromTheConfiguration(t *testing.T) {
	t.Parallel()
	const members = "etcd.without.tls=true etcd.cluster="
	for settings, want := range map[string]string{
		"broker.id=7":  "[7]",
		"broker.id=-1": "[1001]",
		"broker.id=-1 zookeeper.connect=127.0.0.1:1":                           "[1001 1002 1003 1004]",
		"broker.id=2 zookeeper.connect=127.0.0.1:1":                            "[1 2 3 4]",
		"broker.id=7 zookeeper.connect=127.0.0.1:1":                            "[]",
		"broker.id=1 " + members + "1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3": "[1 2 3 4]",
		"broker.id=1 " + members + "0@127.0.0.1:1,1@127.0.0.1:2,2@127.0.0.1:3": "[0 1 2]",
	} {
		cfg, _, err := config.Load("", strings.Fields(settings), nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := (&stateCommand{config: cfg}).newBrokers([]cluster.BrokerID{1, 2, 3, 4})
		if fmt.Sprint(got) != want || (err != nil) != (got == nil) {
			t.Errorf("%s: got %v, %v, want %s", settings, got, err, want)
		}
	}
}

func wantOutput(t *testing.T, code int, want, line string) {
	t.Helper()
	if out := command(t, code, strings.Fields(line)...); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		t.Fatalf("klamm %s: want %q in\n%s", line, want, out)
	}
}

func TestABrokerIsRestoredFromADirectory(t *testing.T) {
	t.Parallel()
	dir, bucket := t.TempDir(), t.TempDir()
	url, keys := "file://"+bucket, filepath.Join(dir, "keys")
	useKey := func(digit string) {
		if err := os.WriteFile(keys, []byte(strings.Repeat(digit, 64)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	useKey("1")
	verify := "backup verify " + url + " --key-file " + keys
	configure := func(logs, etcd string) string {
		file := filepath.Join(dir, logs+"-"+etcd)
		text := fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0\nweb.listen=\nlog.dirs=%s/log-%s\netcd.data.dir=%[1]s/etcd-%[3]s\n"+
			"bucket.url=%s\nbucket.interval.ms=100\nbucket.key.file=%s\n", dir, logs, etcd, url, keys)
		if err := os.WriteFile(file, []byte(text+withoutAuditTopic), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	wantOutput(t, 1, "no backup of klamm", "backup verify "+url)
	addr, stop := startBroker(t, configure("old", "old"))
	wantOutput(t, 0, "Created", "topic create t -b "+addr)
	produce := "kafka-producer-perf-test --topic t --num-records 3 --throughput -1 --record-size 9 --bootstrap-server " + addr
	wantOutput(t, 0, "3 records", produce)
	var status struct{ Point time.Time }
	written := time.Now()
	testcluster.Await(t, "there is a later point", func() (bool, string) {
		var out bytes.Buffer
		run([]string{"bucket", "status", "-o", "json", "-b", addr}, &out, &out)
		return json.Unmarshal(out.Bytes(), &status) == nil && status.Point.After(written), out.String()
	})
	wantOutput(t, 0, "3 records", produce)
	wantOutput(t, 0, "t current 1", "backup list -b "+addr)
	wantOutput(t, 0, `"ends": [ 3 ]`, "backup list t -o json -b "+addr)
	wantOutput(t, 3, "no restore point has the topic", "backup list other -b "+addr)
	stop()
	wantOutput(t, 0, "No damage", verify)
	wantOutput(t, 1, "--key-file", "backup verify "+url)
	list := strings.Replace(verify, "verify", "list", 1)
	wantOutput(t, 0, "POINT START END", list+" t")
	wantOutput(t, 0, "0 0 3 this point", fmt.Sprint(list, " t --at ", status.Point.UnixMilli()))
	wantOutput(t, 3, "no restore point has the topic", list+" other")
	wantOutput(t, 2, "need a topic", list+" --all")
	wantOutput(t, 1, "--key-file", "backup list "+url)

	restore := fmt.Sprint("cluster restore ", url, " --at ", status.Point.UnixMilli(), " --config ")
	wantOutput(t, 1, "--state-only", restore+configure("old", "new"))
	wantOutput(t, 0, "Nothing has changed", restore+configure("old", "old")+" --if-empty")
	wantOutput(t, 1, "is not empty", restore+configure("new", "old"))
	wantOutput(t, 1, "its oldest is", restore+configure("new", "new")+" --at 1h")
	useKey("2")
	wantOutput(t, 1, "wrong or missing key", restore+configure("new", "new")+" --skip-damaged")
	useKey("1")
	wantOutput(t, 0, "Dry run", restore+configure("new", "new")+" --dry-run")
	wantOutput(t, 0, "backup adopt", restore+configure("new", "new"))
	cfg, _, err := config.Load(configure("old", "new"), nil, nil)
	if err == nil {
		err = node.Run(t.Context(), node.Options{Config: cfg, Log: slog.New(slog.DiscardHandler)})
	}
	if !strings.Contains(fmt.Sprint(err), "not from this restore point") {
		t.Fatalf("a start with the old logs: %v", err)
	}
	wantOutput(t, 0, "backup adopt", restore+configure("old", "state")+" --state-only")
	for file, end := range map[string]string{configure("new", "new"): "t:0:3", configure("old", "state"): "t:0:6"} {
		addr, stop = startBroker(t, file)
		testcluster.Await(t, "the log ends at "+end, func() (bool, string) {
			var out strings.Builder
			run([]string{"kafka-get-offsets", "--topic", "t", "--bootstrap-server", addr}, &out, &out)
			return strings.Contains(out.String(), end), out.String()
		})
		stop()
	}

	tails, _ := filepath.Glob(filepath.Join(bucket, "tails", "*"))
	if err := os.Truncate(tails[0], 20); err != nil {
		t.Fatal(err)
	}
	wantOutput(t, 1, "partition t-0, offsets 0 to", verify)
}

func TestARehearsalDoesNotJoinARunningEtcd(t *testing.T) {
	t.Parallel()
	member := httptest.NewServer(nil)
	defer member.Close()
	c := &stateCommand{file: "file://" + t.TempDir(), config: &config.Broker{}}
	c.config.Etcd.Cluster = []config.EtcdMember{{ID: 1, Addr: member.Listener.Addr().String()}}
	if err := c.restore(t.Context()); !strings.Contains(fmt.Sprint(err), "stop all brokers first") {
		t.Error(err)
	}
}
