//go:build interop

// Package connect runs workers of Kafka Connect, and compares what klamm shows of them with what they do.
package connect

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

type worker struct {
	*testcluster.Node
	t    *testing.T
	addr string
}

// startWorker starts a worker of the cluster "etl", whose status topic has no telling name.
func startWorker(t *testing.T, broker, plugins string) worker {
	w := worker{testcluster.NewNode(t, "worker"), t, testport.Address(t)}
	const converter = "org.apache.kafka.connect.storage.StringConverter"
	file := w.Write("worker.properties", "bootstrap.servers="+broker, "group.id=etl", "listeners=http://"+w.addr,
		"config.storage.topic=etl-1", "offset.storage.topic=etl-2", "status.storage.topic=etl-3",
		"config.storage.replication.factor=1", "offset.storage.replication.factor=1", "status.storage.replication.factor=1",
		"key.converter="+converter, "value.converter="+converter, "plugin.path="+plugins, "plugin.discovery=service_load",
		"offset.flush.interval.ms=200", "session.timeout.ms=6000", "heartbeat.interval.ms=500")
	w.ExecJava(testcluster.Jars(t, testcluster.Kafka4), "org.apache.kafka.connect.cli.ConnectDistributed", file)
	return w
}

// call repeats a request until the worker takes it, which it does not during its start or a rebalance.
func (w worker) call(method, path string, body any) (answer []byte) {
	w.t.Helper()
	text, _ := json.Marshal(body)
	w.Await(method+" "+path, func() (bool, string) {
		req, _ := http.NewRequestWithContext(w.t.Context(), method, "http://"+w.addr+path, bytes.NewReader(text))
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false, err.Error()
		}
		defer resp.Body.Close()
		answer, _ = io.ReadAll(resp.Body)
		return resp.StatusCode < 300, string(answer)
	})
	return answer
}

func TestKafkaConnectIsVisible(t *testing.T) {
	b := testcluster.NewBroker(t, "web.listen=127.0.0.1:0", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1")
	b.Start()
	user := testcluster.NewNode(t, "user")
	run := func(script string) string {
		out, _ := user.Command("bash", "-c", `klamm() { "$0" "$@" -b `+b.Addr+`; }; `+script, testcluster.Binary()).CombinedOutput()
		return string(out)
	}
	shows := func(script, pattern string) string {
		t.Helper()
		var out string
		b.Await(script+" shows "+pattern, func() (bool, string) {
			out = run(script)
			return regexp.MustCompile(pattern).MatchString(out), out
		})
		t.Logf("$ %s\n%s", script, out)
		return out
	}
	source, err := filepath.Abs("testdata/Picky.java")
	if err != nil {
		t.Fatal(err)
	}
	shows(fmt.Sprintf(`javac -cp '%s/*' -d plugins/picky %s && mkdir -p plugins/picky/META-INF/services &&
		echo Picky >plugins/picky/META-INF/services/org.apache.kafka.connect.sink.SinkConnector && echo compiled`,
		testcluster.Jars(t, testcluster.Kafka4), source), "compiled")
	plugins, table := filepath.Join(user.Dir, "plugins"), filepath.Join(user.Dir, "table")
	first, second := startWorker(t, b.Addr, plugins), startWorker(t, b.Addr, plugins)
	shows("klamm topic create orders; seq 3 | klamm produce orders", "Created")
	second.call("GET", "/connectors", nil)
	const name = "to db's #1"
	path := "/connectors/" + url.PathEscape(name)
	first.call("PUT", path+"/config", map[string]string{"connector.class": "Picky", "topics": "orders", "needs": table,
		"password": "secret"})
	first.call("PUT", "/connectors/moved/config", map[string]string{"connector.class": "Picky", "topics": "orders",
		"needs": plugins, "tasks.max": "2", "consumer.override.group.id": "own"})

	t.Log("a task fails")
	shows("klamm connect list -o wide", `(?s)moved +running +2 running +0 .* own\n.*#1 +running +1 failed +[-3] .*group etl\.`)
	shows(`klamm connect describe "`+name+`"`, "cause +java.io.IOException: the table is missing")
	shows("klamm group describe etl", "2 members, workers of Kafka Connect")
	if _, page := b.Get("/connect"); !strings.Contains(page, "the table is missing") {
		t.Errorf("the console lacks the cause: %s", page)
	}
	var own struct{ Tasks []struct{ Trace string } }
	var shown klammapi.Connect
	_ = json.Unmarshal(first.call("GET", path+"/status", nil), &own) // the comparison fails after an error
	_ = json.Unmarshal([]byte(run(`klamm connect describe -o json "`+name+`"`)), &shown)
	if got := shown.Clusters[0].Connectors[0].Tasks[0].Trace; got == "" || got != own.Tasks[0].Trace {
		t.Errorf("klamm shows the trace %q, and the worker %q", got, own.Tasks[0].Trace)
	}

	t.Log("the doctor's request restarts it")
	restart := regexp.MustCompile("curl .*").FindString(shows("klamm doctor", "connector-failed"))
	if err := os.WriteFile(table, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	shows(restart, "RESTARTING")
	shows("klamm connect list", `#1 +running +1 running +0 `)
	shows("klamm doctor", "Nothing found")

	t.Log("the other states")
	first.call("PUT", path+"/pause", nil)
	shows("seq 2 | klamm produce orders; klamm connect list", `#1 +paused +1 paused +[1-9]`)
	first.call("PUT", path+"/stop", nil)
	shows("klamm connect list", `#1 +stopped +none`)
	first.call("DELETE", path, nil)
	shows("klamm connect list -o name", `^moved\n$`)

	t.Log("the workers die")
	first.call("PUT", "/connectors/wide/config", map[string]string{"connector.class": "Picky", "topics": "orders",
		"needs": plugins, "tasks.max": "6"})
	shows("klamm connect describe wide", `(?s)6 running.*running +`+second.addr)
	second.Kill()
	shows("klamm connect list", "worker gone(?s:.*)Workers: "+first.addr+". Workers that are gone: "+second.addr)
	first.Kill()
	shows("klamm connect list --status-topic etl-3", `wide +worker gone .*\d without a worker`)
}
