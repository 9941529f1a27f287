package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// refusalsOf returns the refusals of a valid configuration.
func refusalsOf(t *testing.T, path string, overrides, env []string) *Faults {
	t.Helper()
	b, _, err := load(path, overrides, env, container())
	if err != nil {
		t.Fatalf("%v %v: %v", overrides, env, err)
	}
	if found, ok := errors.AsType[*Faults](b.Refusals()); ok {
		return found
	}
	return &Faults{}
}

var twoListeners = []string{"listeners=INTERNAL://h:1,CLIENT1://h:2", "inter.broker.listener.name=INTERNAL",
	"listener.security.protocol.map=INTERNAL:SSL,CLIENT1:SASL_SSL", "ssl.keystore.location=/key.pem",
	"listener.name.client1.sasl.enabled.mechanisms=SCRAM-SHA-512"}

func TestAllRefusalsComeAtOnceAndTheirLinesEndThem(t *testing.T) {
	settings := append(slices.Clone(twoListeners), "etcd.cluster=1@a:1", "bucket.url=s3://b", "ssl.client.auth=requested",
		"listener.name.client1.sasl.enabled.mechanisms=OAUTHBEARER", jwksKey+"=https://sso/keys")
	lines := refusalsOf(t, "", settings, nil).Lines()
	want := []string{clearBackupKey, "etcd.without.tls", systemCAsKey, anyAudienceKey, anyIssuerKey}
	if got := slices.Sorted(slices.Values(lines)); strings.Join(got, " ") != strings.Join(want, "=true ")+"=true" {
		t.Errorf("the lines are %q", got)
	}
	if left := refusalsOf(t, "", append(settings, lines...), nil); left.List != nil {
		t.Errorf("with the lines: %v", left)
	}
	for _, other := range []string{"num.partitions=six", "no value"} {
		_, _, err := load("", append(settings, other), nil, machineWith())
		if found, _ := errors.AsType[*Faults](err); found == nil || !slices.Equal(found.Lines(), lines) {
			t.Errorf("beside the fault %s: %v", other, err)
		}
	}
}

func TestABackupInClearIsOnlyRefusedIfClientsMustAuthenticate(t *testing.T) {
	const locked = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer "
	for settings, isRefused := range map[string]bool{
		"bucket.url=s3://b": false, locked: false, locked + "bucket.url=s3://b bucket.key.file=/key": false,
		locked + "bucket.url=file:///b": true, strings.Join(twoListeners, " ") + " bucket.url=s3://b?sse=AES256": true,
	} {
		if got := refusalsOf(t, "", strings.Fields(settings), nil); (got.List != nil) != isRefused {
			t.Errorf("%s: %v", settings, got)
		}
	}
}

func TestAMisspelledKeyAboutAccessRetentionOrReplicationIsRefused(t *testing.T) {
	for key, meant := range map[string]string{
		"authoriser.class.name": "authorizer.class.name", "authorizer.class": "authorizer.class.name",
		"ssl.client.auht": "ssl.client.auth", "ssl.crl.location": "klamm.ssl.crl.location",
		"log.retention.hour": "log.retention.hours", "log.retention.days": "log.retention.hours",
		"retention.ms": "log.retention.ms", "Log_Retention_Bytes": "log.retention.bytes", "bucket.uri": "bucket.url",
		"min.in.sync.replicas": "min.insync.replicas", "offset.topic.replication.factor": "offsets.topic.replication.factor",

		"listener.name.internal.ssl.clientauth":                        "listener.name.internal.ssl.client.auth",
		"listener.name.INTERNAL.ssl.client.auth":                       "listener.name.internal.ssl.client.auth",
		"listener.name.intrenal.ssl.client.auth":                       "listener.name.internal.ssl.client.auth",
		"listener.name.client1.scram-sha-512.connection.max.reauth.ms": "listener.name.client1.scram-sha-512.connections.max.reauth.ms",
	} {
		variable := "KAFKA_" + strings.ToUpper(strings.NewReplacer("-", "___", ".", "_").Replace(key))
		value := map[bool]string{true: "none", false: "1"}[strings.HasSuffix(key, "auth")]
		for place, got := range map[string]*Faults{
			"file":     refusalsOf(t, write(t, key+"=1"), twoListeners, nil),
			"override": refusalsOf(t, "", append(slices.Clone(twoListeners), key+"=1"), nil),
			"variable": refusalsOf(t, "", twoListeners, []string{variable + "=" + value}),
		} {
			isCased := place == "variable" && strings.ToLower(key) != key // variables have no case
			if !isCased && !strings.Contains(got.Error(), "did you mean "+meant+"?") {
				t.Errorf("%s as %s: %v", key, place, got)
			}
		}
	}
}

func TestKeysThatOnlyResembleAGuardedOneAreAccepted(t *testing.T) {
	keys := strings.Fields(`confluent.license.topic.replication.factor confluent.metadata.topic.replication.factor
		confluent.balancer.topic.replication.factor confluent.metrics.reporter.topic.replicas confluent.authorizer.access.rule.providers
		confluent.metadata.server.ssl.client.authentication confluent.tier.local.hotset.ms confluent.http.server.listeners
		strimzi.authorization.client.id strimzi.authorization.ssl.truststore.location opa.authorizer.url ldap.ssl.truststore.location
		cruise.control.metrics.topic.min.insync.replicas cruise.control.metrics.reporter.ssl.truststore.location
		rlmm.config.remote.log.metadata.topic.replication.factor log.retention.commitoffset.enable log.local.retention.ms
		offset.storage.replication.factor config.storage.replication.factor replication.factor sasl.mechanism security.protocol
		ssl.ca.location ssl.key.location ssl.port service.host web.port logs.dir advertised.host.name num.partiton
		listener.name.external.ssl.client.auth listener.name.client2.sasl.enabled.mechanisms
		listener.name.controller.ssl.truststore.location listener.name.internal.ssl.truststore.password`)
	for _, key := range keys {
		if got := refusalsOf(t, "", append(slices.Clone(twoListeners), key+"=1"), nil); got.List != nil {
			t.Error(got)
		}
	}
	if got := refusalsOf(t, "", []string{"log.retention.hour=1", "log.retention.ms=5"}, nil); got.List != nil {
		t.Errorf("beside the right key: %v", got)
	}
}

func TestNoDynamicSettingGetsAroundACheck(t *testing.T) {
	const auth, store = "listener.name.internal.ssl.client.auth", "listener.name.internal.ssl.truststore.location"
	const reauth = "listener.name.client1.scram-sha-512.connections.max.reauth.ms"
	start := func(more ...string) *Dynamic {
		b, _, err := load("", slices.Concat(twoListeners, []string{auth + "=requested", store + "=/ca.pem"}, more), nil, machineWith())
		if err != nil {
			t.Fatal(err)
		}
		return NewDynamic(b)
	}
	for key, value := range map[string]string{auth: "required", store: "", reauth: "1000"} {
		d := start()
		if _, err := d.ValidateBroker(map[string]*string{key: &value}, true); err == nil {
			t.Errorf("%s=%s is accepted", key, value)
		}
		d.ApplyBroker(map[string]string{key: value}) // as Kafka or an earlier release has stored it
		found, _ := errors.AsType[*Faults](d.Refusals())
		if found == nil {
			t.Fatalf("a broker starts with the stored %s=%s", key, value)
		}
		d = start(found.Lines()...)
		d.ApplyBroker(map[string]string{key: value})
		_, err := d.AlterBroker(map[string]string{key: value}, []Change{{Name: "log.retention.ms", Op: Set, Value: new("1")}}, true)
		if d.Refusals() != nil || err != nil {
			t.Errorf("%s with %q: %v, and another change has %v", key, found.Lines(), d.Refusals(), err)
		}
	}
	d := start()
	d.ApplyBroker(map[string]string{auth: "requested", store: "/other.pem", "listener.name.gone.ssl.client.auth": "required"})
	if err := d.Refusals(); err != nil {
		t.Errorf("stored settings that count, or change nothing: %v", err)
	}
}

func TestVotersOpenNoWayAroundTheLoginsOfClients(t *testing.T) {
	const plain = bitnami + "LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:PLAINTEXT "
	const acls = "AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer "
	for env, want := range map[string]string{ // the members of etcd, and the lines
		plain:        "1 []",
		plain + acls: "0 []",
		bitnami + "LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SSL": "0 []", // Bitnami's default demands certificates
		plain + acls + "ETCD_WITHOUT_TLS=true":                "1 []",
		threeNodes:                                            "3 []",
		threeNodes + acls:                                     "3 [etcd.without.tls=true]",
		acls + "PROCESS_ROLES=broker NODE_ID=4 CONTROLLER_QUORUM_VOTERS=1@k1:9093": "1 [etcd.without.tls=true]",
	} {
		b, _, err := load("", nil, variables("KAFKA_CFG_", env), container())
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(len(b.Etcd.Cluster), (&Faults{b.refusals}).Lines()); got != want {
			t.Errorf("%s: got %s, want %s", env, got, want)
		}
	}
}

func TestAnExternalEtcdNeedsTLSIfClientsMustAuthenticate(t *testing.T) {
	for settings, isRefused := range map[string]bool{
		"etcd.endpoints=e:2379": true, "etcd.endpoints=https://e:2379": false, "etcd.endpoints=127.0.0.1:2379": false,
		"etcd.endpoints=e:2379 etcd.tls.ca=/ca.pem": false, "etcd.endpoints=e:2379 etcd.without.tls=true": false,
	} {
		if got := refusalsOf(t, "", slices.Concat(twoListeners, strings.Fields(settings)), nil); (got.List != nil) != isRefused {
			t.Errorf("%s: %v", settings, got)
		}
	}
}
