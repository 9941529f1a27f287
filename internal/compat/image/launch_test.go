package image

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/broker/topics"
)

// plain is a container with the given files and mounts, whose ports are free.
func plain(t *testing.T, files, mounts []string) container {
	return container{mounts: mounts, exists: func(path string) bool { return slices.Contains(files, path) }, usersDir: t.TempDir(),
		isFree: func(string) bool { return true }, hasStandIn: func(string) bool { return false }}
}

func mustLoad(t *testing.T, in container, env ...string) Launch {
	t.Helper()
	l, err := load("", nil, env, in)
	if err != nil || len(l.Warnings) > 0 {
		t.Fatal(err, l.Warnings)
	}
	return l
}

func TestWithoutVariablesTheBrokerIsReachedAsInApachesImage(t *testing.T) {
	c := mustLoad(t, plain(t, nil, nil)).Config
	if got := fmt.Sprint(c.Listeners, c.AdvertisedListeners, c.WebListen); got != "[PLAINTEXT://0.0.0.0:9092] [PLAINTEXT://localhost:9092]0.0.0.0:8080" {
		t.Error(got)
	}
}

func TestTheDataLiesOnTheVolume(t *testing.T) {
	const kraft = "KAFKA_PROCESS_ROLES=broker,controller"
	earlier := []string{"/data/klamm-data/log", "/data/klamm-data/etcd"}
	for name, c := range map[string]struct {
		env, files, mounts []string
		logs, etcd         string
	}{
		"no mount":              {nil, nil, []string{"/", "/data", "/tmp", "/etc/kafka/secrets"}, "klamm-data/log", "klamm-data/etcd"},
		"Confluent's":           {nil, nil, []string{"/var/lib/kafka/data"}, "/var/lib/kafka/data", "/var/lib/kafka/data/__cluster_metadata"},
		"above Confluent's":     {[]string{kraft}, nil, []string{"/var/lib/kafka"}, "/var/lib/kafka/data", "/var/lib/kafka/data/__cluster_metadata"},
		"Apache's":              {nil, nil, []string{"/tmp/kraft-combined-logs"}, "/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs/__cluster_metadata"},
		"Bitnami's":             {nil, nil, []string{"/bitnami"}, "/bitnami/kafka/data", "/bitnami/kafka/data/__cluster_metadata"},
		"named by the user":     {[]string{"KAFKA_LOG_DIRS=/a,/b"}, nil, []string{"/var/lib/kafka"}, "/a,/b", "/a/__cluster_metadata"},
		"named in the singular": {[]string{"KAFKA_LOG_DIR=/a"}, nil, nil, "/a", "/a/__cluster_metadata"},
		"named in /data":        {[]string{"KAFKA_LOG_DIRS=/data/log"}, nil, nil, "/data/log", "klamm-data/etcd"},
		"etcd named":            {[]string{"KLAMM_ETCD_DATA_DIR=/e"}, nil, []string{"/tmp/kafka-logs"}, "/tmp/kafka-logs", "/e"},
		"earlier data":          {nil, earlier, []string{"/var/lib/kafka/data"}, "klamm-data/log", "klamm-data/etcd"},
		"earlier state":         {[]string{"KAFKA_LOG_DIRS=/a"}, earlier[1:], nil, "/a", "klamm-data/etcd"},
	} {
		t.Run(name, func(t *testing.T) {
			got := mustLoad(t, plain(t, c.files, c.mounts), c.env...).Config
			if logs := strings.Join(got.LogDirs, ","); logs != c.logs || got.EtcdDataDir != c.etcd {
				t.Errorf("records in %s, state in %s", logs, got.EtcdDataDir)
			}
		})
	}
}

func TestTheConsoleIsOnlyAsOpenAsTheBroker(t *testing.T) {
	for want, env := range map[string][]string{
		"0.0.0.0:8080":   {"KAFKA_LISTENERS=PLAINTEXT://:9092"},
		"127.0.0.1:8080": {"KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092"},
		"127.0.0.1:0":    {"KAFKA_LISTENERS=PLAINTEXT://:8080"},
		"":               {"KLAMM_WEB_LISTEN="},
	} {
		if got := mustLoad(t, plain(t, nil, nil), env...).Config.WebListen; got != want {
			t.Errorf("%q: web.listen=%s", env, got)
		}
	}
	if got := mustLoad(t, plain(t, nil, nil), "KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer", "KAFKA_SUPER_USERS=User:ANONYMOUS").Config.WebListen; got != "127.0.0.1:8080" {
		t.Errorf("with access rules, web.listen=%s", got)
	}
	shared := plain(t, nil, nil)
	shared.isFree = func(string) bool { return false }
	if got := mustLoad(t, shared).Config.WebListen; got != "127.0.0.1:0" {
		t.Errorf("beside another server, web.listen=%s", got)
	}
}

func TestOnlyTheStandInReplacesZooKeeper(t *testing.T) {
	for _, c := range []struct {
		connect string
		standIn bool
		want    string
	}{{"localhost:2181", true, ""}, {"localhost:2181", false, "localhost:2181"}, {"zookeeper:2181", true, "zookeeper:2181"}, {"localhost:2181,b:2181", true, "localhost:2181,b:2181"}} {
		in := plain(t, nil, nil)
		in.hasStandIn = func(string) bool { return c.standIn }
		if got := mustLoad(t, in, "KAFKA_ZOOKEEPER_CONNECT="+c.connect).Config.ZooKeeper.Connect; got != c.want {
			t.Errorf("%+v: zookeeper.connect=%s", c, got)
		}
	}
}

func TestOnlyPortsOfTheHostAreForwarded(t *testing.T) {
	c := mustLoad(t, plain(t, nil, nil), "KAFKA_LISTENERS=A://:1,B://:2,C://:3,D://:4", "KAFKA_ADVERTISED_LISTENERS=A://localhost:11,B://kafka:12,C://localhost:3,D://localhost:8080",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT,D:PLAINTEXT", "KAFKA_INTER_BROKER_LISTENER_NAME=B").Config
	if d := cmp.Diff(map[string]string{"127.0.0.1:11": "127.0.0.1:1"}, hostPorts(c)); d != "" {
		t.Error(d)
	}
}

func TestTopicsOfTheVariable(t *testing.T) {
	policy := "compact,delete"
	want := []topics.NewTopic{{Name: "a", Partitions: -1, ReplicationFactor: -1}, {Name: "b", Partitions: 3, ReplicationFactor: 1, Settings: []topics.Setting{{Name: "cleanup.policy", Value: &policy}}}}
	got := mustLoad(t, plain(t, nil, nil), `KAFKA_CREATE_TOPICS="a; b:3:1:compact,delete;"`, "KAFKA_CREATE_TOPICS_SEPARATOR=;").Seed.Topics
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	for _, wrong := range []string{"a:x", "a:0", ":1:1", "a:1:40000", "a:1:1:compact:more"} {
		if _, err := parseTopics("ok,"+wrong, ""); err == nil || !strings.Contains(err.Error(), wrong) {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}

func TestKafkaStorageNotesUsersForTheLauncher(t *testing.T) {
	in := plain(t, nil, nil)
	if err := os.Mkdir(filepath.Join(in.usersDir, "..data"), 0o755); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := storage([]string{"format", "-t", "x", "--add-scram", "SCRAM-SHA-512=[name=alice,password=a=b]", `--add-scram=SCRAM-SHA-256=[name="bob",password="b"]`}, in.usersDir, &out); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(map[string]string{"alice": "a=b", "bob": "b"}, mustLoad(t, in).Seed.Users); d != "" {
		t.Error(d)
	}
	for _, wrong := range [][]string{nil, {"info"}, {"format", "-S"}, {"format", "-S", "SCRAM-SHA-512=[name=../a,password=b]"}, {"format", "-S", "SCRAM-SHA-512=[name=a,saltedpassword=b]"}} {
		if storage(wrong, in.usersDir, &out) == nil {
			t.Errorf("%q succeeds", wrong)
		}
	}
}

func TestTheEntryPointTellsProgramsFromCommands(t *testing.T) {
	for command, want := range map[string]bool{"serve": false, "groups": false, "--version": false, "tpoic": false, "": false, "/missing/run": true, os.Args[0]: true} {
		if got := isProgram([]string{command}); got != want {
			t.Errorf("%q: %v", command, got)
		}
	}
}

func TestTheVariablesOfOtherImagesHaveTheirEffect(t *testing.T) {
	const voter = " KAFKA_CONTROLLER_QUORUM_VOTERS=2@127.0.0.1:9093"
	host := mustLoad(t, plain(t, nil, nil), "KAFKA_LISTENERS=PLAINTEXT://:9092").Config.AdvertisedListeners[0].Host
	for env, want := range map[string]string{
		"KAFKA_CFG_ZOOKEEPER_CONNECT=zk:2181":                             "1 [PLAINTEXT://HOST:9092] zk:2181 [klamm-data/log]",
		"KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_ADVERTISED_PORT=19092":    "1 [PLAINTEXT://kafka:19092]  [klamm-data/log]",
		"KAFKA_PROCESS_ROLES=broker,controller KAFKA_BROKER_ID=2" + voter: "2 [PLAINTEXT://localhost:9092]  [klamm-data/log]",
		"NODE_ID=2 NODE_ROLE=combined" + voter:                            "2 [PLAINTEXT://HOST:9092]  [/kafka/data/2]",
		"ZOOKEEPER_CONNECT=zk:2181 ADVERTISED_HOST_NAME=kafka":            "1 [PLAINTEXT://kafka:9092] zk:2181 [/kafka/data/1]",
	} {
		c := mustLoad(t, plain(t, nil, []string{"/kafka/data"}), strings.Fields(env)...).Config
		want = strings.Replace(want, "HOST", host, 1)
		if got := fmt.Sprintf("%d %v %s %v", c.ID, c.AdvertisedListeners, c.ZooKeeper.Connect, c.LogDirs); got != want {
			t.Errorf("%s: %s, want %s", env, got, want)
		}
	}
	earlier := plain(t, []string{"/data/klamm-data/log", "/data/klamm-data/etcd"}, nil)
	c := mustLoad(t, earlier, "ZOOKEEPER_CONNECT=zk:2181", "KAFKA_JMX_PORT=9101").Config
	if notes := fmt.Sprint(c.Translated); c.ZooKeeper.Connect != "" || !strings.Contains(notes, "ignoring Debezium's") ||
		!strings.Contains(notes, "KAFKA_JMX_PORT") {
		t.Errorf("beside the data of 0.3.0: zookeeper.connect=%s, %s", c.ZooKeeper.Connect, notes)
	}
}
