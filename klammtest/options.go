package klammtest

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/config"
	"klamm/internal/security/certs"
	"klamm/internal/testkit/testport"
)

// An Option changes the cluster that Start or New creates.
type Option func(*plan)

type plan struct {
	brokers  int
	topics   []topic
	settings map[string]string
	users    []user
	tls      bool
	registry bool
}

type topic struct {
	name       string
	partitions int
	settings   []string
}

type user struct{ name, password string }

// Brokers sets the number of brokers. The default is 1.
func Brokers(n int) Option { return func(p *plan) { p.brokers = n } }

// Topic creates a topic. Its settings have the form "cleanup.policy=compact". It has a replica on each broker, but at
// most three, unless the setting default.replication.factor says otherwise.
func Topic(name string, partitions int, settings ...string) Option {
	return func(p *plan) { p.topics = append(p.topics, topic{name, partitions, settings}) }
}

// Setting sets a key of server.properties on every broker, such as "min.insync.replicas". The cluster chooses the
// ids, listeners and directories of its brokers itself. An unknown key is an error.
func Setting(key, value string) Option { return func(p *plan) { p.settings[key] = value } }

// User adds a user who can log in with PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512. If there are users, all clients must
// log in. ACLs apply if the setting authorizer.class.name asks for them.
func User(name, password string) Option {
	return func(p *plan) { p.users = append(p.users, user{name, password}) }
}

// TLS makes the brokers serve clients over TLS, with a new certificate. See [Cluster.TLSConfig] and [Cluster.CAFile].
func TLS() Option { return func(p *plan) { p.tls = true } }

// Registry gives the cluster a schema registry, see [Cluster.RegistryURL]. It has the users of [User], and with [TLS] the
// brokers' certificate.
func Registry() Option { return func(p *plan) { p.registry = true } }

func (p *plan) isSecured() bool { return p.tls || len(p.users) > 0 }

// ownKeys are the settings that only the cluster can choose.
var ownKeys = []string{"broker.id", "node.id", "listeners", "advertised.listeners", "listener.security.protocol.map",
	"inter.broker.listener.name", "log.dir", "log.dirs", "zookeeper.connect", "etcd.cluster", "etcd.endpoints", "etcd.data.dir"}

func (p *plan) check() error {
	if p.brokers < 1 {
		return errors.New("a cluster needs at least one broker")
	}
	for _, key := range ownKeys {
		if _, ok := p.settings[key]; ok {
			return fmt.Errorf("the cluster chooses %s itself; remove that setting", key)
		}
	}
	if _, ok := p.settings["schema.registry.listen"]; ok {
		return errors.New("the cluster chooses schema.registry.listen itself; use the option Registry instead")
	}
	for _, t := range p.topics {
		if int(int32(t.partitions)) != t.partitions || t.partitions < 1 {
			return fmt.Errorf("topic %s cannot have %d partitions", t.name, t.partitions)
		}
		if at := slices.IndexFunc(t.settings, func(s string) bool { return !strings.Contains(s, "=") }); at >= 0 {
			return fmt.Errorf("topic %s: the setting %q must have the form key=value", t.name, t.settings[at])
		}
	}
	return p.checkSettings()
}

// checkSettings finds the mistakes with which brokers would start. They report all others themselves.
func (p *plan) checkSettings() error {
	_, warnings, _ := config.FromProperties(p.settings)
	for _, w := range warnings {
		if err := w.UnknownKey(); err != nil {
			return err
		}
	}
	admitsBrokers := len(p.users) > 0 || strings.Contains(p.settings["super.users"], "User:ANONYMOUS") ||
		strings.EqualFold(strings.TrimSpace(p.settings["allow.everyone.if.no.acl.found"]), "true")
	if p.settings["authorizer.class.name"] != "" && !admitsBrokers {
		return errors.New("the authorizer would refuse the brokers themselves; add the option User, or the setting " +
			"allow.everyone.if.no.acl.found=true")
	}
	return nil
}

// jobOf returns the job of a broker's process. The broker is ready when it knows together brokers.
func (c *Cluster) jobOf(b *broker, together int) job {
	s := map[string]string{"controlled.shutdown.enable": "true"}
	maps.Copy(s, c.plan.settings)
	listeners := "PLAINTEXT://" + b.client.Addr
	if c.plan.isSecured() {
		listeners = "CLIENTS://" + b.client.Addr + ",BROKERS://" + b.inner.Addr
		c.secure(s)
	}
	if c.plan.registry {
		s["schema.registry.listen"] = b.registry.Addr
	}
	return job{Dir: c.dir, Broker: b.id, Brokers: len(c.brokers), Together: together, Listeners: listeners, Settings: s}
}

// secure adds the settings for TLS and logins. They only apply to the listener of the test's clients.
func (c *Cluster) secure(s map[string]string) {
	const own = "listener.name.clients."
	protocol := "PLAINTEXT"
	if c.plan.tls {
		protocol = "SSL"
		s[own+"ssl.keystore.type"], s[own+"ssl.keystore.location"] = "PEM", filepath.Join(c.dir, keyStoreFile)
	}
	if len(c.plan.users) > 0 {
		protocol = "SASL_" + protocol
		quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
		entry := "org.apache.kafka.common.security.plain.PlainLoginModule required"
		for _, u := range c.plan.users {
			entry += ` "user_` + quote.Replace(u.name) + `"="` + quote.Replace(u.password) + `"`
		}
		s[own+"sasl.enabled.mechanisms"], s[own+"plain.sasl.jaas.config"] = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", entry+";"
		s["super.users"] = strings.TrimPrefix(s["super.users"]+";User:ANONYMOUS", ";") // the brokers, and this package
	}
	s["listener.security.protocol.map"] = "CLIENTS:" + protocol + ",BROKERS:PLAINTEXT"
	s["inter.broker.listener.name"] = "BROKERS"
}

// The files of TLS in the cluster's directory.
const (
	authorityFile = "ca.pem"
	keyStoreFile  = "keystore.pem"
)

// issueCertificate writes the files of TLS, and returns the configuration for clients.
func issueCertificate(dir string) (*tls.Config, error) {
	authority, err := certs.OpenAuthority(dir)
	if err != nil {
		return nil, err
	}
	file, err := authority.Issue(testport.Host)
	if err != nil {
		return nil, err
	}
	cert, certErr := os.ReadFile(file)
	key, keyErr := os.ReadFile(strings.TrimSuffix(file, ".pem") + ".key")
	root, rootErr := os.ReadFile(filepath.Join(dir, authorityFile))
	if err := errors.Join(certErr, keyErr, rootErr); err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root)
	return &tls.Config{RootCAs: roots, ServerName: testport.Host}, os.WriteFile(filepath.Join(dir, keyStoreFile), append(key, cert...), 0o600)
}
