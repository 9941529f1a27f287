//go:build interop

package containers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/testkit/testcluster"
)

// published is the address of the host that leads to a container's listener. Nothing listens there.
const published = "localhost:32768"

// run starts a container for a test. Without a command, it runs that of the image.
func run(t *testing.T, s spec) *container {
	t.Helper()
	if s.Command == nil {
		s.Command = slices.Concat(instruction("ENTRYPOINT"), instruction("CMD"))
	}
	s.Hostname, s.Address, s.Root = cmp.Or(s.Hostname, "kafka"), cmp.Or(s.Address, newAddress()), t.TempDir()
	c, err := startContainer(s)
	must(t, err)
	t.Cleanup(func() {
		if c.stop(syscall.SIGKILL); t.Failed() {
			t.Log(lastLines(c.logs(), 40))
		}
	})
	return c
}

func (c *container) await(t *testing.T, what string, check func() error) {
	t.Helper()
	testcluster.AwaitNil(t, what, func() error {
		if c.hasEnded() {
			t.Fatalf("the container has ended before %s", what)
		}
		return check()
	})
}

func (c *container) awaitLog(t *testing.T, pattern string) {
	t.Helper()
	c.await(t, "the log has "+pattern, func() error {
		if !regexp.MustCompile(pattern).MatchString(c.logs()) {
			return errors.New("not yet")
		}
		return nil
	})
}

func (c *container) health(t *testing.T) error {
	if out, err := c.exec(t.Context(), instruction("HEALTHCHECK")...); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// awaitHealthy is for a container whose command is the launcher. An engine's first check comes after its start, too.
func (c *container) awaitHealthy(t *testing.T) {
	t.Helper()
	c.awaitLog(t, "level=")
	c.await(t, "it is healthy", func() error { return c.health(t) })
}

func (c *container) want(t *testing.T, text string, command ...string) {
	t.Helper()
	if out, err := c.exec(t.Context(), command...); err != nil || !strings.Contains(out, text) {
		t.Fatalf("%q: %v, and no %q in:\n%s", command, err, text, out)
	}
}

// roundTrip writes a record and reads it in a group, as a client on the host that only reaches one published port.
func (c *container) roundTrip(t *testing.T, from, port string, opts ...kgo.Opt) {
	t.Helper()
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != from {
			return nil, fmt.Errorf("the host does not reach %s", addr)
		}
		return (&net.Dialer{}).DialContext(ctx, network, c.Address+":"+port)
	}
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(from), kgo.Dialer(dial), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))...)
	must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).FirstErr())
	reader, err := kgo.NewClient(append(opts, kgo.SeedBrokers(from), kgo.Dialer(dial), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("greetings"))...)
	must(t, err)
	defer reader.Close()
	fetches := reader.PollFetches(ctx)
	if must(t, fetches.Err()); string(fetches.Records()[0].Value) != "hello" {
		t.Errorf("read %q", fetches.Records()[0].Value)
	}
}

func (c *container) wantInConsole(t *testing.T, path, text string) {
	t.Helper()
	c.await(t, "the console shows "+text, func() error {
		answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + c.Address + ":8080" + path)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if page, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK || !strings.Contains(string(page), text) {
			return fmt.Errorf("%s: %s", answer.Status, page)
		}
		return nil
	})
}

// The modules start a shell that waits for a script, and copy the script in when they know the published port. The
// variables and the steps are those of Testcontainers for Java 1.21, Go 0.40, Python 4.15 and Node 12.2, and of the
// source of that for .NET.
func TestTheModulesOfTestcontainersStartTheImage(t *testing.T) {
	const (
		a, c      = "/etc/kafka/docker", "/etc/confluent/docker"
		running   = "Transitioning from RECOVERY to RUNNING"
		started   = `\[KafkaServer id=\d+\] started`
		advertise = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://" + published + ",BROKER://"
		zooKeeper = "echo 'clientPort=2181' > zookeeper.properties\nzookeeper-server-start zookeeper.properties &\n"
		noCheck   = "echo '' > " + c + "/ensure\n"
		format    = "sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' " + c + "/configure\n" +
			`echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties' >> ` + c + "/configure\n"
		steps = ". " + c + "/bash-config\n" + c + "/configure\n" + c + "/launch"
	)
	common := []string{"KAFKA_INTER_BROKER_LISTENER_NAME=BROKER", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1",
		"KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0"}
	classic := func(port, broker string, more ...string) []string {
		return append(more, "KAFKA_BROKER_ID=1", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:"+port+",BROKER://0.0.0.0:"+broker,
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
	}
	kraft := func(port, broker, voter, protocol string, more ...string) []string {
		return append(more, "KAFKA_NODE_ID=1", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
			"KAFKA_CONTROLLER_QUORUM_VOTERS=1@"+voter+":9094", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:"+port+",BROKER://0.0.0.0:"+broker+",CONTROLLER://0.0.0.0:9094",
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:"+protocol)
	}
	const local = "KAFKA_ZOOKEEPER_CONNECT=localhost:2181"
	login := []string{"KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512",
		"KAFKA_LISTENER_NAME_PLAINTEXT_SCRAM-SHA-512_SASL_JAAS_CONFIG=org.apache.kafka.common.security.scram.ScramLoginModule required;"}
	for _, m := range []struct {
		name         string
		env          []string
		port, script string
		line         string // "" for the health check
		ownEntry     bool   // the module replaces the entry point
	}{
		{"Java", kraft("9092", "9093", "localhost", "PLAINTEXT"), "9092", advertise + "kafka:9093\n" + a + "/run", running, false},
		{"Java for Confluent", kraft("9092", "9093", "kafka", "PLAINTEXT"), "9092", advertise + "kafka:9093\n" + c + "/run", running, false},
		{"Go", kraft("9093", "9092", "localhost", "PLAINTEXT", "KAFKA_BROKER_ID=1", "KAFKA_REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093"), "9093",
			advertise + "kafka:9092\n" + format + noCheck + steps, running, true},
		{"Python", classic("9093", "9092"), "9093", zooKeeper + "export " + local + "\n" + advertise + "$(hostname -i | cut -d' ' -f1):9092\n" + steps, started, false},
		{"Python with KRaft in a network", kraft("9093", "9092", "name-of-the-network", "PLAINTEXT"), "9093", format + advertise + "$(hostname -i):9092\n" + steps, "Kafka Server started", false},
		{"Node", classic("9093", "9092", local), "9093", advertise + "kafka:9092\n" + noCheck + zooKeeper + c + "/run", "", true},
		{"Node with KRaft and a login", kraft("9093", "9092", "localhost", "SASL_PLAINTEXT", login...), "9093", advertise + "kafka:9092\n" +
			`echo 'kafka-storage format -t x -c /etc/kafka/kafka.properties --add-scram "SCRAM-SHA-512=[name=app,password=secret]"' >> ` + c + "/configure\n" + c + "/run", "", true},
		{".NET", kraft("9092", "9093", "localhost", "PLAINTEXT"), "9092", advertise + "$(hostname -i):9093,\nexec " + a + "/run", running, true},
		{".NET for Confluent", classic("9092", "9093", local), "9092", noCheck + zooKeeper + advertise + "$(hostname -i):9093\nexec " + c + "/run", started, true},
	} {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			command := []string{"sh", "-c", "echo waiting; while [ ! -f /start.sh ]; do sleep 0.1; done; /start.sh"}
			if !m.ownEntry {
				command = append(instruction("ENTRYPOINT"), command...)
			}
			box := run(t, spec{Command: command, Env: slices.Concat(common, m.env)})
			if box.awaitLog(t, "waiting"); box.health(t) == nil {
				t.Error("the container is healthy before its broker runs")
			}
			must(t, box.copyIn("/start.sh", "#!/bin/bash\n"+m.script+"\n"))
			if m.line != "" {
				box.awaitLog(t, m.line)
			}
			box.await(t, "it is healthy", func() error { return box.health(t) })
			if strings.Contains(m.name, "login") {
				box.roundTrip(t, published, m.port, kgo.SASL(scram.Auth{User: "app", Pass: "secret"}.AsSha512Mechanism()))
				return
			}
			box.roundTrip(t, published, m.port)
			box.wantInConsole(t, "/topics/greetings", "greetings")
			if m.name == "Node" { // creates its user in this way
				box.want(t, "app", "kafka-configs", "--alter", "--zookeeper", "localhost:2181", "--entity-type", "users", "--entity-name", "app", "--add-config", "SCRAM-SHA-512=[password=secret]")
			}
			if failure := regexp.MustCompile(`(?m)^.*(command not found|No such file|Permission denied).*$`).FindString(box.logs()); failure != "" {
				t.Error(failure)
			}
		})
	}
}

func volume(t *testing.T) string {
	dir := t.TempDir()
	must(t, errors.Join(os.Chown(dir, imageUser, imageUser), os.Chmod(dir, 0o750)))
	return dir
}

// The host publishes the only listener under another port, and has a volume where Confluent's image keeps its data.
func TestAComposeFileForKafkaKeepsItsDataAndHasToolsAndTopics(t *testing.T) {
	t.Parallel()
	s := spec{Mounts: []mount{{From: volume(t), To: "/var/lib/kafka/data"}},
		Env: []string{"KAFKA_LISTENERS=PLAINTEXT://:9092", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://" + published, "KAFKA_CREATE_TOPICS=orders:3:1,prices:1:1:compact"}}
	box := run(t, s)
	box.awaitHealthy(t)
	box.want(t, "cleanup.policy=compact", "/opt/kafka/bin/kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--describe", "--topic", "prices")
	box.want(t, "orders:2:0", "kafka-get-offsets", "--bootstrap-server", "localhost:9092", "--topic", "orders")
	box.roundTrip(t, published, "9092")
	box.wantInConsole(t, "/topics/greetings", "hello")
	for name := range kafkatool.Names() {
		box.want(t, "", "sh", "-c", "test -x /opt/kafka/bin/"+name+" && command -v "+strings.TrimSuffix(name, ".sh"))
	}
	if code := box.stop(syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
	box = run(t, s)
	box.awaitHealthy(t)
	box.want(t, "hello", "klamm", "consume", "greetings")
}

// As in Apache's example of three nodes, each has a listener that it advertises with its own port of the host.
func TestThreeNodesOfKRaftFormOneClusterWithItsTopics(t *testing.T) {
	t.Parallel()
	hosts, addresses := filepath.Join(t.TempDir(), "hosts"), []string{newAddress(), newAddress(), newAddress()}
	must(t, os.WriteFile(hosts, fmt.Appendf(nil, "127.0.0.1 localhost\n%s kafka-0\n%s kafka-1\n%s kafka-2\n", addresses[0], addresses[1], addresses[2]), 0o644))
	var boxes []*container
	for id, address := range addresses {
		boxes = append(boxes, run(t, spec{Hostname: fmt.Sprint("kafka-", id), Address: address, Mounts: []mount{{From: hosts, To: "/etc/hosts"}}, Env: []string{
			fmt.Sprint("KAFKA_NODE_ID=", id), "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_QUORUM_VOTERS=0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093",
			"KAFKA_LISTENERS=PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092", "KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
			fmt.Sprintf("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka-%d:19092,PLAINTEXT_HOST://localhost:%d9092", id, id+2),
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT", "KAFKA_LOG_DIRS=/tmp/kraft-combined-logs",
			"KAFKA_CREATE_TOPICS=orders:3:3"}}))
	}
	for _, box := range boxes {
		box.awaitHealthy(t)
	}
	boxes[0].await(t, "a record is written", func() error {
		_, err := boxes[0].exec(t.Context(), "sh", "-c", "echo hello | klamm produce orders")
		return err
	})
	for _, box := range boxes { // two of them must ask another broker
		box.wantInConsole(t, "/topics/orders", "hello")
	}
	boxes[1].await(t, "its tools see a healthy cluster", func() error {
		_, err := boxes[1].exec(t.Context(), "klamm", "cluster", "health")
		return err
	})
	boxes[2].await(t, "the quorum has three voters", func() error {
		out, err := boxes[2].exec(t.Context(), "kafka-metadata-quorum", "--bootstrap-server", "kafka-2:19092", "describe", "--status")
		if strings.Count(out, `"endpoints": ["ETCD://kafka-`) != 3 {
			return errors.Join(err, errors.New(out))
		}
		return err
	})
}

func TestTheImageAloneServesTheHostOnItsPort(t *testing.T) {
	t.Parallel()
	box := run(t, spec{ReadOnly: true, Mounts: []mount{{From: volume(t), To: "/data"}}})
	box.awaitHealthy(t)
	box.roundTrip(t, "localhost:9092", "9092")
}

func TestTheImageHasASchemaRegistry(t *testing.T) {
	t.Parallel()
	box := run(t, spec{Env: []string{"KAFKA_SCHEMA_REGISTRY_LISTEN=0.0.0.0:8081"}})
	box.awaitHealthy(t)
	host := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	resp, err := host.Post("http://"+box.Address+":8081/subjects/a/versions", "application/json",
		strings.NewReader(`{"schema":"\"int\""}`))
	must(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if must(t, err); !strings.Contains(string(body), `"id":1`) {
		t.Errorf("the registry answers %s: %s", resp.Status, body)
	}
}

// The image of 0.2.0 had the entry point /klamm and the command serve.
func TestTheCommandsOfTheEarlierImageWorkAndItsVolumeOpens(t *testing.T) {
	t.Parallel()
	data := []mount{{From: volume(t), To: "/data"}}
	box := run(t, spec{ReadOnly: true, Mounts: data, Command: append(instruction("ENTRYPOINT"), "serve", "--log-format", "text")})
	box.awaitHealthy(t)
	box.want(t, "orders", "/klamm", "topic", "create", "orders")
	if conn, err := net.Dial("tcp", box.Address+":9092"); err == nil {
		t.Error("serve listens beyond loopback", conn.Close())
	}
	box.stop(syscall.SIGTERM)
	box = run(t, spec{Mounts: data})
	box.awaitHealthy(t)
	box.want(t, "orders", "/klamm", "topic", "list")

	tools := run(t, spec{Command: append(instruction("ENTRYPOINT"), "sh", "-c", "echo waiting; sleep 1000")})
	tools.awaitLog(t, "waiting")
	must(t, tools.health(t))
}
