package node_test

import (
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/testkit/testbroker"
)

// The brokers' user has no rights, and not even a valid password. Kafka 4 never notices that on a single node.
func TestASingleNodeOfKRaftDoesNotLogInToItself(t *testing.T) {
	s := testbroker.NewCluster(t)
	cfg, _, err := config.Load("", append(strings.Fields(`process.roles=broker,controller broker.id=1 web.listen=127.0.0.1:0
		controller.quorum.voters=1@127.0.0.1:9093 listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0
		inter.broker.listener.name=SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS
		offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1`), "log.dirs="+s.Dir,
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			`required username="broker" password="p" user_app="q";`), nil)
	s.Check(err)
	s.Brokers[1] = testbroker.Start(t, cfg)
	s.ToolPrints("topics --create --topic t", "Created")
	s.ToolPrints("producer-perf-test --topic t --num-records 3 --throughput -1 --payload-monotonic --transactional-id x", "3 records")
	s.ToolPrints("console-consumer --topic t --group g --from-beginning --isolation-level read_committed --max-messages 3", "0\n1\n2\n")
	s.ToolPrints("metadata-quorum describe --status", `CurrentVoters:          [{"id": 1}]`)
}
