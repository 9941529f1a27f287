package config

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
)

// container is a machine with the files that people mount into Kafka's images.
func container() machine {
	files := map[string]string{
		"/etc/kafka/secrets/creds": "geheim\n", "/run/secrets/passwords": "geheim,geheim2\n",
		"/opt/bitnami/kafka/config/certs/kafka.keystore.jks": "", "/opt/bitnami/kafka/config/certs/kafka.truststore.jks": "",
		"/bitnami/kafka/config/certs/kafka.keystore.pem": "CHAIN", "/bitnami/kafka/config/certs/kafka.keystore.key": "geheim",
	}
	exists := func(path string) bool { _, ok := files[path]; return ok }
	return machine{name: "box", isContainer: true, exists: exists, sameVolume: machineWith().sameVolume, read: func(path string) (string, error) {
		if !exists(path) {
			return "", fmt.Errorf("%s: %w", path, fs.ErrNotExist)
		}
		return files[path], nil
	}}
}

// variables returns the words of a text as an environment, each with the prefix.
func variables(prefix, text string) (env []string) {
	for _, word := range strings.Fields(text) {
		if own, ok := strings.CutPrefix(word, "+"); ok {
			env = append(env, own)
		} else {
			env = append(env, prefix+word)
		}
	}
	return env
}

const (
	combined       = "PROCESS_ROLES=broker,controller CONTROLLER_LISTENER_NAMES=CONTROLLER "
	testcontainers = `LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094 INTER_BROKER_LISTENER_NAME=BROKER
		LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT NODE_ID=1 CONTROLLER_QUORUM_VOTERS=1@localhost:9094
		ADVERTISED_LISTENERS=PLAINTEXT://localhost:32771,BROKER://box:9093 GROUP_INITIAL_REBALANCE_DELAY_MS=0 ` + combined
	threeNodes = combined + `NODE_ID=2 CONTROLLER_QUORUM_VOTERS=1@k1:9093,2@k2:9093,3@k3:9093 LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093
		ADVERTISED_LISTENERS=PLAINTEXT://k2:9092 LOG_DIRS=/var/lib/kafka/data `
	bitnami = combined + "NODE_ID=0 CONTROLLER_QUORUM_VOTERS=0@kafka:9093 ADVERTISED_LISTENERS=CLIENT://kafka:9092 LISTENERS=CLIENT://:9092,CONTROLLER://:9093 INTER_BROKER_LISTENER_NAME=CLIENT "
)

func TestTheVariablesOfKafkasImagesStartTheBrokerThatWasMeant(t *testing.T) {
	for name, c := range map[string]struct {
		prefix, env string
		want        string // settings, separated by spaces
	}{
		"Testcontainers": {"KAFKA_", testcontainers, "broker.id=1 listeners=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093 etcd.cluster="},
		"Quarkus": {"KAFKA_", testcontainers + "GROUP_COORDINATOR_REBALANCE_PROTOCOLS=classic,consumer,share,streams SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=1",
			"group.coordinator.rebalance.protocols=classic,consumer,share,streams"},
		"a list that ends with a comma": {"KAFKA_", "LISTENERS=PLAINTEXT://:9092, ADVERTISED_LISTENERS=PLAINTEXT://k:9092,", "broker.id=1"},
		"only an id":                    {"KAFKA_", "NODE_ID=2", "broker.id=2 listeners=PLAINTEXT://127.0.0.1:9092 etcd.data.dir=klamm-data/etcd"},
		"Confluent with ZooKeeper": {"KAFKA_", `BROKER_ID=1 ZOOKEEPER_CONNECT=zk:2181 ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:29092,HOST://127.0.0.1:9092
			LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT CONTROLLER_QUORUM_VOTERS=3000@c:9093`,
			"listeners=PLAINTEXT://0.0.0.0:29092,HOST://0.0.0.0:9092 etcd.cluster="},
		"one published port": {"KAFKA_", "ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092", "listeners=PLAINTEXT://0.0.0.0:9092"},
		"three nodes": {"KAFKA_", threeNodes, `broker.id=2 etcd.cluster=1@k1:9093,2@k2:9093,3@k3:9093 etcd.listen=:9093 offsets.topic.replication.factor=3
			listeners=PLAINTEXT://:9092 etcd.data.dir=/var/lib/kafka/data/__cluster_metadata`},
		"a broker beside the voters": {"KAFKA_", "PROCESS_ROLES=broker NODE_ID=1004 CONTROLLER_QUORUM_VOTERS=1@k1:9093", "broker.id=1004 etcd.cluster=1@k1:9093 etcd.listen="},
		"voters without roles":       {"KAFKA_", "NODE_ID=2 CONTROLLER_QUORUM_VOTERS=1@k1:9093,2@k2:9093,3@k3:9093", "etcd.cluster=1@k1:9093,2@k2:9093,3@k3:9093"},
		"an etcd of one's own":       {"KAFKA_", threeNodes + "+KLAMM_ETCD_ENDPOINTS=e:2379", "etcd.cluster= etcd.endpoints=e:2379"},
		"the folder of secrets": {"KAFKA_", `ADVERTISED_LISTENERS=SSL://k:9093 SECURITY_INTER_BROKER_PROTOCOL=SSL SSL_KEYSTORE_FILENAME=k.jks SSL_KEYSTORE_CREDENTIALS=creds
			SSL_KEY_CREDENTIALS=creds SSL_TRUSTSTORE_FILENAME=t.jks`,
			"ssl.keystore.location=/etc/kafka/secrets/k.jks ssl.keystore.password=geheim ssl.key.password=geheim ssl.truststore.location=/etc/kafka/secrets/t.jks"},
		"Bitnami": {"KAFKA_CFG_", bitnami + "LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:PLAINTEXT NUM_PARTITIONS=3 +KAFKA_NUM_PARTITIONS=2 +KAFKA_ENABLE_KRAFT=yes",
			"broker.id=0 num.partitions=3 etcd.cluster=0@kafka:9093"},
		"Bitnami's dynamic quorum": {"KAFKA_CFG_", combined + "NODE_ID=1 CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093,b:9093 +KAFKA_INITIAL_CONTROLLERS=0@a:9093:x,1@b:9093:y",
			"etcd.cluster=0@a:9093,1@b:9093"},
		"Bitnami with JKS": {"KAFKA_CFG_", bitnami + "LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SSL,CONTROLLER:SSL +KAFKA_CERTIFICATE_PASSWORD=geheim",
			"etcd.cluster= ssl.keystore.location=/opt/bitnami/kafka/config/certs/kafka.keystore.jks ssl.truststore.password=geheim listener.name.client.ssl.client.auth=required"},
		"Bitnami with PEM": {"KAFKA_CFG_", bitnami + "LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SSL +KAFKA_TLS_TYPE=PEM +KAFKA_TLS_CLIENT_AUTH=none",
			"ssl.keystore.key=geheim ssl.keystore.certificate.chain=CHAIN listener.name.client.ssl.client.auth=none"},
	} {
		b, warnings, err := load("", nil, variables(c.prefix, c.env), container())
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for _, pair := range strings.Fields(c.want) {
			key, want, _ := strings.Cut(pair, "=")
			if got, _ := b.Get(key); got != want {
				t.Errorf("%s: %s is %q, want %q", name, key, got, want)
			}
		}
		for _, w := range warnings {
			if strings.Contains(w.Message, "ignored") {
				t.Errorf("%s: %s", name, w)
			}
		}
		if notes := strings.Join(b.Translated, "\n"); strings.Contains(notes, "geheim") || strings.Contains(c.env, "PROCESS_ROLES") && !strings.Contains(notes, rolesKey) {
			t.Errorf("%s: the log has %s", name, notes)
		}
	}
}

func TestBitnamisUsersLogIn(t *testing.T) {
	b, _, err := load("", nil, variables("KAFKA_CFG_", bitnami+`LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
		+KAFKA_CLIENT_USERS=al,bo +KAFKA_CLIENT_PASSWORDS_FILE=/run/secrets/passwords +KAFKA_INTER_BROKER_USER=b +KAFKA_INTER_BROKER_PASSWORD=p"w
		+KAFKA_KRAFT_CLUSTER_ID=abc`), container())
	if err != nil {
		t.Fatal(err)
	}
	if l := b.Security["CLIENT"].SASL.Logins["PLAIN"]; fmt.Sprint(l.Users) != `map[al:geheim b:p"w bo:geheim2]` || l.Username != "b" || b.ClusterID != "abc" {
		t.Errorf("%+v in cluster %q", l, b.ClusterID)
	}
}

func TestTheFileOfKafka4Works(t *testing.T) {
	b, _, err := load(write(t, `process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
log.dirs=/data
share.coordinator.state.topic.min.isr=1`), nil, nil, machineWith())
	if err != nil {
		t.Fatal(err)
	}
	if b.ID != 1 || len(b.Listeners) != 1 || len(b.AdvertisedListeners) != 1 || b.Etcd.Cluster != nil || b.EtcdDataDir != "/data/__cluster_metadata" {
		t.Errorf("%+v", b)
	}
}

func TestAnAdvertisedListenerDoesNotMoveOneThatWorks(t *testing.T) {
	b, _, err := load("", nil, []string{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092"}, machineWith())
	if err != nil || b.Listeners[0].Address() != "127.0.0.1:9092" {
		t.Errorf("outside a container: %+v, %v", b, err)
	}
	b, _, err = load(write(t, "advertised.listeners=PLAINTEXT://gateway:19092"), nil, nil, container())
	if err != nil || b.Listeners[0].Address() != ":9092" {
		t.Errorf("with a file: %+v, %v", b, err)
	}
}

func TestWhatCannotBeTranslatedIsRefusedWithTheReason(t *testing.T) {
	for env, want := range map[string]string{
		"PROCESS_ROLES=controller NODE_ID=1":                                      "no controllers that are not brokers",
		"PROCESS_ROLES=broker;controller":                                         "must be broker,controller",
		"PROCESS_ROLES=broker NODE_ID=1":                                          "needs the controllers of its cluster",
		combined + "ZOOKEEPER_CONNECT=zk:2181":                                    "remove the one",
		combined + "CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1":                         "node.id: is needed",
		combined + "NODE_ID=2 CONTROLLER_QUORUM_VOTERS=1@localhost:9093":          "node 2 is not this only voter",
		combined + "NODE_ID=2 CONTROLLER_QUORUM_VOTERS=a:9093":                    "brokerid@host:port",
		combined + "NODE_ID=2 CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=k1:9093":        "has no ids",
		"NODE_ID=2 CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=k1:9093,k2:9093":           "has no ids",
		threeNodes + "LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SSL":              "cannot use the SSL of listener CONTROLLER",
		"LISTENERS=SSL://k:1 SSL_KEYSTORE_FILENAME=k SSL_KEY_CREDENTIALS=missing": "/etc/kafka/secrets/missing",
		"CFG_LISTENERS=SASL_PLAINTEXT://k:1 CLIENT_USERS=al":                      "give each user a password",
		"CFG_ZOOKEEPER_CONNECT=zk:2181 ZOOKEEPER_PROTOCOL=SSL":                    "set zookeeper.ssl.client.enable=true",
	} {
		if _, _, err := load("", nil, variables("KAFKA_", env), container()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v lacks %q", env, err, want)
		}
	}
}
