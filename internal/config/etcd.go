package config

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/hostport"
	"klamm/internal/protocol/cluster"
)

// Etcd configures the etcd that contains the cluster's state. It runs in this broker alone, if Cluster and Endpoints
// are empty, in several brokers (Cluster), or outside the brokers (Endpoints).
type Etcd struct {
	Cluster   []EtcdMember // etcd.cluster
	Listen    string       `key:"etcd.listen" default:"" is:"own" doc:"Address on which this broker's etcd member listens, host:port; empty for its address in etcd.cluster."`
	Endpoints []string     // etcd.endpoints, as URLs
	CAFile    string       `key:"etcd.tls.ca" default:"" is:"own" doc:"PEM file with the CAs of etcd's members and clients."`
	CertFile  string       `key:"etcd.tls.cert" default:"" is:"own" doc:"PEM file with this broker's certificate for etcd, valid for server and client authentication."`
	KeyFile   string       `key:"etcd.tls.key" default:"" is:"own" doc:"PEM file with the key of etcd.tls.cert."`
	// AllowedNames is etcd.tls.allowed.names: the names of further certificates that members accept.
	AllowedNames     []string      `key:"etcd.tls.allowed.names" default:"" is:"own" doc:"Certificate names that the etcd members accept besides their own hosts: those of brokers without a member, and of tools."`
	DefragmentUnused int64         `key:"etcd.defragment.unused.bytes" default:"268435456" min:"0" is:"own" doc:"Unused space in the database of this broker's etcd from which the broker shrinks the file, if that also saves half of it. The members of a cluster take turns. 0: only klamm cluster members defragment does it."`
	CompactEvery     time.Duration `key:"etcd.compaction.interval.ms" default:"300000" min:"1000" is:"own" doc:"Time after which the brokers' etcd removes all but its last 1,000 revisions."`
	Replace          bool          `key:"etcd.member.replace" default:"false" is:"own" doc:"Whether a broker with an empty etcd.data.dir replaces its former etcd member by itself, while a quorum of the members runs. A new cluster then begins only when all members run. If it is not set, the voters of a Kafka 4 configuration replace themselves, too, and a quorum of them begins a cluster."`
	User             string        `key:"etcd.user" default:"" is:"own" doc:"User name for the etcd of etcd.endpoints."`
	Password         string        `key:"etcd.password" default:"" is:"password own" doc:"Password of etcd.user."`
	// Rejoin is Replace for the voters of a Kafka 4 configuration that does not set it. As in Kafka, a majority of them
	// can begin a new cluster.
	Rejoin bool
}

// EtcdMember is a broker that runs a member of the etcd cluster. Other members and clients reach it at one address.
type EtcdMember struct {
	ID   cluster.BrokerID
	Addr string // host:port
}

// String returns the form that etcd.cluster has.
func (m EtcdMember) String() string { return fmt.Sprintf("%d@%s", m.ID, m.Addr) }

// Member returns the entry of a broker in Cluster.
func (e Etcd) Member(id cluster.BrokerID) (EtcdMember, bool) {
	for _, m := range e.Cluster {
		if m.ID == id {
			return m, true
		}
	}
	return EtcdMember{}, false
}

// ParseEtcdMember reads id@host:port.
func ParseEtcdMember(text string) (EtcdMember, error) {
	id, addr, ok := strings.Cut(text, "@")
	n, err := strconv.ParseInt(id, 10, 32)
	if !ok || err != nil || n < 0 {
		return EtcdMember{}, fmt.Errorf("%q is not of the form brokerid@host:port", text)
	}
	if err := checkAddress(addr, 1); err != nil {
		return EtcdMember{}, fmt.Errorf("%q: %w", text, err)
	}
	return EtcdMember{cluster.BrokerID(n), hostport.Bracket(addr)}, nil
}

// checkAddress checks that an address is host:port, with a port of at least the given number.
func checkAddress(addr string, portMin uint64) error {
	host, port, err := net.SplitHostPort(hostport.Bracket(addr))
	if err != nil || host == "" && portMin > 0 {
		return fmt.Errorf("%q is not host:port", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n < portMin {
		return fmt.Errorf("%q has no port from %d to 65535", addr, portMin)
	}
	return nil
}

// ParseEtcdEndpoint parses host:port, http://host:port or https://host:port, and returns a URL. Without a scheme, tls
// selects https.
func ParseEtcdEndpoint(text string, tls bool) (string, error) {
	scheme, addr, ok := strings.Cut(text, "://")
	if !ok {
		scheme, addr = "http", text
		if tls {
			scheme = "https"
		}
	}
	if scheme != "http" && scheme != "https" {
		return "", fmt.Errorf("%q must begin with http:// or https://, or have neither", text)
	}
	if err := checkAddress(strings.TrimSuffix(addr, "/"), 1); err != nil {
		return "", err
	}
	u := url.URL{Scheme: scheme, Host: hostport.Bracket(strings.TrimSuffix(addr, "/"))}
	return u.String(), nil
}

// checkEtcd parses and checks the keys of etcd, including the session timeout of brokers.
func (c *checker) checkEtcd(b *Broker) {
	c.parseEtcdCluster(b)
	ca, cert, key := c.text("etcd.tls.ca"), c.text("etcd.tls.cert"), c.text("etcd.tls.key")
	endpoints, _ := c.values["etcd.endpoints"].([]string)
	for _, text := range endpoints {
		e, err := ParseEtcdEndpoint(text, ca != "")
		if err != nil {
			c.fault("etcd.endpoints", "%s", err)
			continue
		}
		b.Etcd.Endpoints = append(b.Etcd.Endpoints, e)
	}
	members := len(b.Etcd.Cluster) > 0
	if members && len(endpoints) > 0 {
		c.fault("etcd.endpoints", "is for an external etcd, and etcd.cluster for an embedded one: only one of them can be set")
	}
	if listen := c.text("etcd.listen"); listen != "" {
		if err := checkAddress(listen, 0); err != nil {
			c.fault("etcd.listen", "%s", err)
		} else if !members {
			c.fault("etcd.listen", "only applies with etcd.cluster")
		}
	}
	switch {
	case (cert == "") != (key == ""):
		c.fault("etcd.tls.cert", "etcd.tls.cert and etcd.tls.key must be set together")
	case members && (ca == "") != (cert == ""):
		c.fault("etcd.tls.ca", "the etcd members use mutual TLS: set all of etcd.tls.ca, etcd.tls.cert and "+
			"etcd.tls.key, or none")
	case members && ca == "" && c.values["etcd.without.tls"] != true:
		if what := c.demandsIdentity(b); what != "" {
			c.refuseStart("etcd.without.tls", "etcd.cluster", "%s, but without TLS, everybody who can reach the port of an etcd "+
				"member can change everything, including users and ACLs. On all brokers, set etcd.tls.ca, etcd.tls.cert and "+
				"etcd.tls.key (`klamm cluster certificates` makes them), or etcd.without.tls=true if nobody else reaches that port", what)
		}
	}
	if what := c.demandsIdentity(b); what != "" && slices.ContainsFunc(b.Etcd.Endpoints, isInClear) && c.values["etcd.without.tls"] != true {
		c.refuseStart("etcd.without.tls", "etcd.endpoints", "%s, but without TLS, everybody on the network path to etcd can read "+
			"and change everything, including users and ACLs. Set etcd.tls.ca, or etcd.without.tls=true if nobody else is there", what)
	}
	user, password := c.text("etcd.user"), c.text("etcd.password")
	if (user != "" || password != "") && len(endpoints) == 0 {
		c.fault("etcd.user", "users are for etcd.endpoints only; the embedded etcd authenticates clients by etcd.tls.*")
	} else if (user == "") != (password == "") {
		c.fault("etcd.user", "etcd.user and etcd.password must be set together")
	}
	// etcd grants no session below one and a half times its election timeout, and counts whole seconds.
	if n := c.num("broker.session.timeout.ms"); !c.bad["broker.session.timeout.ms"] && n < 1000 {
		c.fault("broker.session.timeout.ms", "must be 1000 or more: a session must outlast a leader election of etcd")
	}
}

// isInClear reports whether the URL of an endpoint leads to another machine without TLS.
func isInClear(endpoint string) bool {
	addr, isPlain := strings.CutPrefix(endpoint, "http://")
	return isPlain && !isLoopback(hostOf(addr))
}

func (c *checker) parseEtcdCluster(b *Broker) {
	list, _ := c.values["etcd.cluster"].([]string)
	ids, addrs := map[cluster.BrokerID]bool{}, map[string]bool{}
	for _, text := range list {
		m, err := ParseEtcdMember(text)
		switch {
		case err != nil:
			c.fault("etcd.cluster", "%s", err)
		case ids[m.ID]:
			c.fault("etcd.cluster", "broker %d is named twice", m.ID)
		case addrs[m.Addr]:
			c.fault("etcd.cluster", "address %s is named twice", m.Addr)
		default:
			b.Etcd.Cluster = append(b.Etcd.Cluster, m)
		}
		ids[m.ID], addrs[m.Addr] = true, true
	}
}

// demandsIdentity returns the setting that makes clients identify themselves, "" for none.
func (c *checker) demandsIdentity(b *Broker) string {
	if c.text("authorizer.class.name") != "" {
		return "authorizer.class.name is set"
	}
	for _, name := range slices.Sorted(maps.Keys(b.Security)) {
		switch s := b.Security[name]; {
		case s.SASL != nil:
			return "listener " + name + " demands authentication"
		case s.TLS != nil && s.TLS.ClientAuth == "required":
			return "listener " + name + " demands certificates"
		}
	}
	return ""
}
