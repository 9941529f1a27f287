//go:build interop

package guides

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/clientprops"
)

func TestDebeziumRunsAtItsFirstStart(t *testing.T) {
	o := newSecureCluster(t)
	o.run("export no_proxy=127.0.0.1")
	o.laptop.Write("worker.properties", manual.Files(t, "guide/integrations.md")["worker.properties"])
	o.follow("integrations.md", "Kafka Connect")
	sink, err := filepath.Abs("../connect/testdata/Picky.java")
	must(t, err)
	o.run(fmt.Sprintf(`mkdir -p plugins/picky/META-INF/services && cp -r %s plugins/debezium
		javac -cp '%s/*' -d plugins/picky %s
		echo Picky >plugins/picky/META-INF/services/org.apache.kafka.connect.sink.SinkConnector
		printf 'plugin.path=%%s/plugins\nplugin.discovery=service_load\noffset.flush.interval.ms=200\n' $PWD >>worker.properties`,
		testcluster.Installed(t, "DEBEZIUM_JARS"), testcluster.Jars(t, testcluster.Kafka4), sink))
	postgres, mysql := startPostgres(t), startMySQL(t)
	worker := o.startWorker("worker.properties")
	o.awaitOutput(worker, "curl -sS http://127.0.0.1:8083/health", `"healthy"`)

	t.Log("the snapshot and the changes of PostgreSQL")
	o.follow("integrations.md", "Debezium")
	o.awaitOutput(worker, "klamm consume shop.public.customers --read-committed", "Anna")
	postgres("insert into customers values (2, 'Bert')")
	o.awaitOutput(worker, "klamm consume shop.public.customers --read-committed", "Bert")

	t.Log("a sink with a dead letter queue")
	o.addConnector("archive", map[string]string{"connector.class": "Picky", "topics": "orders", "needs": o.laptop.Dir,
		"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "shop.dead"})
	o.awaitOutput(worker, "klamm consume shop.dead", "hello") // it is no JSON
	o.awaitOutput(worker, "klamm group describe connect-archive", "no lag")

	t.Log("MySQL, with heartbeats, schema changes and the schema history")
	o.run("klamm user grant connect --producer 'crm,crm.*,__debezium-heartbeat.crm'")
	o.addConnector("crm", o.mySQLConnector())
	o.awaitOutput(worker, "klamm consume crm.shop.customers --read-committed", "Anna")
	o.run("curl -fsS -X POST http://127.0.0.1:8083/connectors/crm/tasks/0/restart") // now it reads its history
	mysql("insert into shop.customers values (2, 'Bert')")
	o.awaitOutput(worker, "klamm consume crm.shop.customers --read-committed", "Bert")
	o.awaitOutput(worker, "klamm consume crm --read-committed", "CREATE TABLE")
	o.awaitOutput(worker, "klamm consume __debezium-heartbeat.crm --read-committed", "ts_ms")
	o.run("klamm user describe connect")
	o.wantNoDenial("connect")

	t.Log("a connector with another prefix is told how to get all its tables")
	settings := o.mySQLConnector()
	settings["topic.prefix"], settings["database.server.id"], settings["heartbeat.interval.ms"] = "erp", "8", "0"
	settings["include.schema.changes"], settings["schema.history.internal.kafka.topic"] = "false", "connect-history-erp"
	o.addConnector("erp", settings)
	o.awaitOutput(worker, "klamm client describe connect", `klamm user grant User:connect --producer 'erp\.\*'`)
	worker.Kill()

	t.Log("one next step is enough for workers without --connect")
	o.run(`klamm user create etl --client-config etl
		{ sed '/ssl\.\|sasl\./d; s/=connect-cluster/=etl2/; s/=connect-/=etl2-/' worker.properties
		for prefix in '' producer. consumer. admin.; do sed "s/^[a-z]/$prefix&/" etl/java.properties; done; } >etl.properties`)
	worker = o.startWorker("etl.properties")
	step := o.awaitOutput(nil, "klamm client describe etl", `(?m)next: .*: (klamm user grant .*)$`)
	worker.Kill()
	o.run(step)
	before := len(o.denials("etl"))
	o.awaitOutput(o.startWorker("etl.properties"), "curl -sS http://127.0.0.1:8083/health", `"healthy"`)
	if lines := o.denials("etl"); len(lines) > before {
		t.Errorf("after %s:\n%s", step, strings.Join(lines, "\n"))
	}
}

// startWorker does what Kafka's script does, which is not among the jars.
func (o *operator) startWorker(file string) *testcluster.Node {
	worker := testcluster.NewNode(o.t, "worker")
	worker.ExecJava(testcluster.Jars(o.t, testcluster.Kafka4), "org.apache.kafka.connect.cli.ConnectDistributed",
		filepath.Join(o.laptop.Dir, file))
	return worker
}

func (o *operator) addConnector(name string, settings map[string]string) {
	text, err := json.Marshal(settings)
	must(o.t, err)
	o.run(fmt.Sprintf("curl -sS --fail-with-body -o /dev/null -X PUT -H 'Content-Type: application/json' -d @%s "+
		"http://127.0.0.1:8083/connectors/%s/config", o.laptop.Write(name+".json", string(text)), name))
}

// mySQLConnector returns the settings that the guide describes in words.
func (o *operator) mySQLConnector() map[string]string {
	const history = "schema.history.internal."
	login, err := clientprops.Read(filepath.Join(o.laptop.Dir, "connect", "java.properties"))
	must(o.t, err)
	settings := map[string]string{"connector.class": "io.debezium.connector.mysql.MySqlConnector",
		"database.hostname": "127.0.0.1", "database.user": "root", "database.password": "", "database.server.id": "7",
		"database.include.list": "shop", "topic.prefix": "crm", "heartbeat.interval.ms": "1000",
		"topic.creation.default.partitions": "-1", "topic.creation.default.replication.factor": "-1",
		history + "kafka.topic": "connect-history-crm", history + "consumer.group.id": "connect-history-crm",
		history + "kafka.bootstrap.servers": login["bootstrap.servers"]}
	for key, value := range login {
		settings[history+"producer."+key], settings[history+"consumer."+key] = value, value
	}
	return settings
}

const customers = "create table customers (id int primary key, name text); insert into customers values (1, 'Anna')"

// startDatabase runs a script that starts a server, and returns a function that gives a client a statement. The tests
// have a network of their own, so the usual ports are free.
func startDatabase(t *testing.T, name, script, ready string, client ...string) (execute func(statement string)) {
	n := testcluster.NewNode(t, name)
	n.Env = []string{"PATH=" + testcluster.Installed(t, "INTEROP_DATABASES") + ":" + os.Getenv("PATH"), "TZ=UTC"}
	n.Enter = []string{"unshare", "--user", "--map-user=1", "--map-group=1"} // both refuse to run as root
	n.Exec("bash", "-ec", script)
	n.AwaitOutput(ready)
	return func(statement string) {
		if out, err := n.Command(append(client, statement)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", statement, err, out)
		}
	}
}

func startPostgres(t *testing.T) func(string) {
	execute := startDatabase(t, "postgres", `initdb --no-sync -U debezium data
		echo 'create database shop' | postgres --single -F -D data postgres
		exec postgres -F -D data -k '' -h 127.0.0.1 -c wal_level=logical`, "ready to accept connections",
		"psql", "-h", "127.0.0.1", "-U", "debezium", "shop", "-c")
	execute(customers)
	return execute
}

func startMySQL(t *testing.T) func(string) {
	execute := startDatabase(t, "mysql", `mysqld --no-defaults --initialize-insecure --datadir=$PWD/data
		exec mysqld --no-defaults --datadir=$PWD/data --socket=socket --bind-address=127.0.0.1 --mysqlx=off \
			--default-time-zone=+00:00`, "ready for connections", "mysql", "--no-defaults", "-h", "127.0.0.1", "-u", "root", "-e")
	execute("create database shop; use shop; " + customers)
	return execute
}
