package config

import (
	"strings"
	"testing"
)

var withoutSyncs = map[string]string{"log.flush.interval.messages": NoSyncs}

func TestDifferencesBetweenKlammAndKafka4(t *testing.T) {
	const secured = "listeners=IN://:9092\nlistener.security.protocol.map=IN:"
	for _, c := range []struct{ klamm, kafka, want string }{
		{"log.retention.hours=1", "log.retention.minutes = 60 ", ""},
		{"super.users=User:a; User:b", "super.users=User:b;User:a", ""},
		{"delegation.token.master.key=k", "delegation.token.secret.key=k", ""},
		{"etcd.data.dir=/e\nbroker.id=1", "node.id=1\nlistener.name.controller.ssl.client.auth=required", ""},
		{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", ""},
		{"message.max.bytes=9000000", "", "message.max.bytes changes from 9000000 to 1048588"},
		{"", "min.insync.replicas=2", "from 1 to 2"},
		{"", "log.retention.hours=-1", "from 604800000 to -1"},
		{"", "a.key.of.kafka=5", "from unset to [hidden]"},
		{"listeners=PLAINTEXT://127.0.0.1:9092", "listeners=PLAINTEXT://localhost:9092", "localhost:9092"},
		{"min.insync.replicas=2", "", "from 2 to 1, which can weaken durability"},
		{"log.flush.interval.messages=1", "", "durability"},
		{"log.flush.interval.messages=1", "log.flush.interval.messages=1", ""},
		{"", "unclean.leader.election.enable=TRUE", "durability"},
		{"log.retention.hours=-1", "", "log.retention.ms changes from -1 to 604800000, which can weaken retention"},
		{"", "log.retention.bytes=1073741824", "retention"},
		{"deletion.protection.topics=a", "deletion.protection.topics=a", "retention"},
		{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "", "access"},
		{"", "allow.everyone.if.no.acl.found=true", "access"},
		{"super.users=User:a", "super.users=User:a;User:ANONYMOUS", "access"},
		{"listeners=PLAINTEXT://localhost:9092", "", "access"},
		{secured + "SASL_SSL", secured + "SSL", "access"},
		{secured + "SSL\nlistener.name.in.ssl.client.auth=required", secured + "SSL", "access"},
		{"delegation.token.secret.key=a", "delegation.token.secret.key=b", "[hidden] to [hidden], which can weaken access"},
	} {
		klamm, _ := ParseProperties(c.klamm)
		kafka, _ := ParseProperties(c.kafka)
		got := Differences(EffectiveInKlamm(kafka4Defaults, withoutSyncs, klamm), EffectiveInKafka4(kafka))
		if len(got) != min(len(c.want), 1) || c.want != "" && !strings.HasSuffix(got[0].String(), c.want) {
			t.Errorf("%q and %q: got %v, want %q", c.klamm, c.kafka, got, c.want)
		}
	}
}

func TestTheDefaultsOfKafka4AreNamedAndNeedNoConsent(t *testing.T) {
	klamm, kafka := EffectiveInKlamm(withoutSyncs), EffectiveInKafka4()
	both := append(Differences(klamm, kafka), Differences(kafka, klamm)...)
	for _, d := range both {
		if d.Weakens != "" || d.Key == "log.message.timestamp.after.max.ms" {
			t.Error(d)
		}
	}
	if len(both) != 2*(len(kafka4Defaults)-1) {
		t.Error(both)
	}
}
