//go:build interop

package containers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The users are those of Apache's and Confluent's images, of Bitnami's, and of OpenShift.
func TestAnyUserFindsThePathsAndProgramsOfKafkasImages(t *testing.T) {
	const prepare = `set -e
		for dir in /etc/kafka /etc/kafka/secrets /opt/kafka /opt/kafka/config /var/lib/kafka/data /var/log/kafka /data; do
			[ -w $dir ] || { echo "cannot write to $dir"; exit 1; }
		done
		sed -i '/ZOOKEEPER/d' /etc/confluent/docker/configure; echo >> /etc/kafka/docker/configure; exec `
	for _, c := range []struct {
		user, group int
		start       string
	}{
		{1000, 1000, "/__cacert_entrypoint.sh /etc/kafka/docker/run"},
		{1000, 1000, "kafka-server-start.sh /opt/kafka/config/server.properties --override log.dirs=/opt/kafka/data"},
		{1001, 0, "/opt/bitnami/scripts/kafka/entrypoint.sh /run.sh"},
		{1000650000, 0, "kafka-server-start /etc/kafka/kafka.properties"},
	} {
		t.Run(fmt.Sprint(c.user), func(t *testing.T) {
			t.Parallel()
			mounted := t.TempDir()
			must(t, errors.Join(os.Chmod(mounted, 0o755), os.WriteFile(filepath.Join(mounted, "client.properties"), nil, 0o644)))
			box := run(t, spec{User: c.user, Group: c.group, Command: []string{"sh", "-c", prepare + c.start},
				Mounts: []mount{{From: mounted, To: "/mnt/shared/config", ReadOnly: true}},
				Env:    []string{"KAFKA_LISTENERS=PLAINTEXT://kafka:9092", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092"}})
			box.awaitLog(t, "level=")
			box.want(t, "Created", "sh", "-c", "cub kafka-ready -b kafka:9092 -c /opt/kafka/config/client.properties 1 120 && "+
				"/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 --create --topic orders")
			box.awaitHealthy(t)
			box.want(t, "Produce(0)", "/usr/bin/kafka-broker-api-versions", "--bootstrap-server", "kafka:9092")
			box.want(t, "orders", "klamm", "topic", "list")
			box.want(t, "not ready after 300ms", "sh", "-c", "! ub kafka-ready 2 0.3 -b kafka:9092")
			box.want(t, "does not have this program", "sh", "-c", "dub wait kafka 9092 120 && ! connect-distributed")
		})
	}
}

func TestAFileForBitnamisImageServesItsUsersInOtherContainers(t *testing.T) {
	t.Parallel()
	box := run(t, spec{User: 1001, Env: strings.Fields(`KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker
		KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
		KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
		KAFKA_INTER_BROKER_PASSWORD=between KAFKA_CLIENT_USERS=app KAFKA_CLIENT_PASSWORDS=secret
		KAFKA_OPTS=-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf`)})
	box.awaitHealthy(t)
	box.roundTrip(t, "kafka:9092", "9092", kgo.SASL(scram.Auth{User: "app", Pass: "secret"}.AsSha256Mechanism()))
}
