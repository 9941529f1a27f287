//go:build interop

package schemas

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// securedShop is a broker with ACLs. Its applications need TLS and SCRAM, and so does the registry.
type securedShop struct {
	admin   shop // a super user, on the listener between brokers
	secured shop // without a user
}

func startSecuredShop(t *testing.T) securedShop {
	ca, secured, registry := testcluster.NewCA(t), testport.Address(t), testport.Address(t)
	b := testcluster.NewBroker(t, "schema.registry.listen="+registry, "offsets.topic.replication.factor=1",
		"inter.broker.listener.name=PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512", "ssl.keystore.type=PEM",
		"ssl.keystore.location="+ca.Issue("broker", testport.Host).KeyStore,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	b.Set("listeners=PLAINTEXT://" + b.Addr + ",SASL_SSL://" + secured)
	b.Start()
	return securedShop{shop{broker: b.Addr}, shop{broker: secured, registry: "https://" + registry, authority: ca}}
}

// createUser creates a user with the option --producer or --consumer for a topic, and waits until it sees that topic.
func (s securedShop) createUser(t *testing.T, name, role, topic string) shop {
	t.Helper()
	user := s.secured
	user.user, user.password, user.properties = name, "secret-of-"+name, filepath.Join(t.TempDir(), "java.properties")
	if out, err := s.admin.try(t, user.password+"\n", "user", "create", name, role, topic, "--yes"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	must(t, os.WriteFile(user.properties, fmt.Appendf(nil, `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";
`, user.authority.CertFile, name, user.password), 0o600))
	testcluster.Await(t, "the broker knows "+name, func() (bool, string) {
		out, err := user.try(t, "", "topic", "list")
		return err == nil && strings.Contains(out, topic), out
	})
	return user
}

// testLogins gives each user only the ACLs for one topic, as klamm user create does. A producer must be able to
// register its schema with the imports, and a consumer to decode it, also from a topic of dead letters.
func (a applications) testLogins(t *testing.T) {
	// Some serializers name the subject after the first message of the file, so the record has that type.
	samples := []request{a.order(t, avroFormat, "first"), {Type: "PROTOBUF", Message: "shop.Parcel",
		File: "parcel.proto", Generated: a.folder("first"), Record: parcel}}
	for _, strategy := range []string{"TOPIC", "RECORD", "TOPIC_RECORD"} {
		for _, sample := range samples {
			for _, writer := range a.writers(sample.Type) {
				t.Run(strategy+"/"+sample.Type+"/"+writer.name, func(t *testing.T) {
					// A schema that its subject has needs no right to write, so each writer gets an empty registry.
					s := startSecuredShop(t)
					s.admin.klamm(t, "topic", "create", "orders")
					s.admin.klamm(t, "topic", "create", "dead-letters")
					sample.Strategy = strategy
					r := sample.to("orders")
					s.createUser(t, "shop", "--producer", "orders").produce(t, writer, r)
					s.admin.klamm(t, "schema", "show", r.Subject)
					s.createUser(t, "billing", "--consumer", "orders").consume(t, a.clients, "orders", r)

					s.admin.klamm(t, "topic", "copy", "orders", "dead-letters", "--yes")
					s.createUser(t, "support", "--consumer", "dead-letters").consume(t, a.clients, "dead-letters", r)
				})
			}
		}
	}
	t.Run("refusals", a.testRefusals)
}

// testRefusals checks that each serializer shows its user the missing ACL, and that this ACL is enough.
func (a applications) testRefusals(t *testing.T) {
	s := startSecuredShop(t)
	s.admin.klamm(t, "topic", "create", "orders")
	producer := s.createUser(t, "shop", "--producer", "orders")
	consumer := s.createUser(t, "billing", "--consumer", "orders")
	refused := func(user shop, r request, topic string) {
		t.Helper()
		for _, writer := range a.writers(r.Type) {
			got := user.serialize(t, writer, r)
			if got.Code/100 != 403 || !strings.Contains(strings.ToLower(got.Error), "write") ||
				!strings.Contains(got.Error, topic) {
				t.Errorf("%s lacks WRITE on %s, and %s says: %+v", user.user, topic, writer.name, got)
			}
		}
	}
	shelf := request{Type: "PROTOBUF", Message: "shop.Aisle", File: "shelf.proto", Generated: a.folder("first"),
		Record: object{"letter": "A"}}
	refused(producer, shelf.to("shelves"), "shelves")
	refused(consumer, shelf.to("orders"), "orders")

	// The subject of this reference is neither the name of a record nor a .proto file.
	order := a.order(t, jsonFormat, "first").to("orders")
	refused(producer, order, jsonFormat.referenceName)
	s.admin.klamm(t, "acl", "allow", "shop", "write", "topic", jsonFormat.referenceName, "--yes")
	testcluster.Await(t, "the broker has the ACL", func() (bool, string) {
		got := producer.serialize(t, franzGo, order)
		return got.Error == "", got.Error
	})
	var orders []request
	for _, writer := range a.writers("JSON") {
		producer.produce(t, writer, order)
		orders = append(orders, order)
	}
	consumer.consume(t, a.clients, "orders", orders...)
}
