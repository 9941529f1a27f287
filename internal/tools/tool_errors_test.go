package tools_test

import (
	"testing"

	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
)

// Kafka 3.9.1's tools print the same exceptions.
func TestToolsNameKafkasExceptionForARefusal(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers,
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker",
	}), memstore.New().Client())
	const wrongPassword = "SaslAuthenticationException: Authentication failed: Invalid username or password"
	for _, c := range []struct{ command, password, want string }{
		{"acls --list", "wrong", wrongPassword},
		{"log-dirs --describe", "wrong", wrongPassword},
		{"log-dirs --describe", "secret", "ClusterAuthorizationException: Cluster authorization failed."},
		{"consumer-groups --describe --group g", "secret", "GroupAuthorizationException: "},
	} {
		login := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="` + c.password + `";`
		toolPrints(t, r, c.command+" --command-config FILE", login, "org.apache.kafka.common.errors."+c.want)
	}
}

func TestToolsNameABrokerThatIsMissing(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), memstore.New().Client())
	toolPrints(t, r, "configs --describe --broker 7", "", "Broker 7 is not running")
	toolPrints(t, r, "configs --alter --add-config log.retention.ms=1 --broker 7", "", "Broker 7 is not running")
	down := &testbroker.Broker{Addr: "127.0.0.1:1"}
	toolPrints(t, down, "consumer-groups --list --command-config FILE", "default.api.timeout.ms=300", "Cannot reach a broker (dial tcp 127.0.0.1:1")
	toolPrints(t, down, "reassign-partitions --list --command-config FILE", "default.api.timeout.ms=300", "Cannot reach a broker (dial tcp 127.0.0.1:1")
}
