package config

import "time"

// ZooKeeper configures the connection to ZooKeeper. Connect is "" if the state is in etcd.
type ZooKeeper struct {
	Connect           string        `key:"zookeeper.connect" is:"high" doc:"ZooKeeper with the cluster metadata: host:port of its servers separated by commas, then the cluster's root path if it has one. If not set, the metadata is in etcd."`
	SessionTimeout    time.Duration `key:"zookeeper.session.timeout.ms" default:"18000" is:"high" doc:"How long ZooKeeper waits for a silent broker before it considers it dead. The server may set another time."`
	ConnectionTimeout time.Duration `key:"zookeeper.connection.timeout.ms" is:"high" doc:"Timeout for connecting to ZooKeeper; zookeeper.session.timeout.ms if not set."`
	MaxInFlight       int           `key:"zookeeper.max.in.flight.requests" default:"1024" min:"1" is:"high own" doc:"Maximum number of unanswered requests to ZooKeeper; a large one counts as several. Kafka's default is 10."`
	MaxBuffer         int           `key:"zookeeper.jute.maxbuffer" default:"1048575" min:"1024" is:"own" doc:"The jute.maxbuffer of ZooKeeper's servers: the largest request, in bytes. Answers may be as large, and at least 4 MiB."`
	SetACL            bool          `key:"zookeeper.set.acl" default:"false" is:"high" doc:"Whether only their creator can change nodes in ZooKeeper. Requires authentication, by zookeeper.sasl.jaas.config or a certificate."`
	User              string        // of zookeeper.sasl.jaas.config; "" for no login
	Password          string
	TLS               *TLS // zookeeper.ssl.*; nil unless zookeeper.ssl.client.enable
}

// CoordinationSession returns the session timeout: the time that the cluster waits for a silent broker.
func (b *Broker) CoordinationSession() time.Duration {
	if b.ZooKeeper.Connect != "" {
		return b.ZooKeeper.SessionTimeout
	}
	return b.BrokerSessionTimeout
}

// zooKeeperSecurity are the settings of the login and of TLS.
type zooKeeperSecurity struct {
	Enable             bool     `key:"zookeeper.ssl.client.enable" default:"false" doc:"Whether connections to ZooKeeper use TLS."`
	Login              string   `key:"zookeeper.sasl.jaas.config" is:"password own" doc:"DIGEST-MD5 login at ZooKeeper, in the form of the section Client of the JAAS file of Kafka's brokers."`
	KeyStoreType       string   `key:"zookeeper.ssl.keystore.type" doc:"Format of that file: JKS, PKCS12 or PEM."`
	KeyStore           string   `key:"zookeeper.ssl.keystore.location" doc:"File with this broker's private key and certificates for ZooKeeper."`
	KeyStorePassword   string   `key:"zookeeper.ssl.keystore.password" is:"password" doc:"Password of zookeeper.ssl.keystore.location and of the key in it."`
	TrustStoreType     string   `key:"zookeeper.ssl.truststore.type" doc:"Format of that file: JKS, PKCS12 or PEM."`
	TrustStore         string   `key:"zookeeper.ssl.truststore.location" doc:"File with the CAs of ZooKeeper; the system's if not set."`
	TrustStorePassword string   `key:"zookeeper.ssl.truststore.password" is:"password" doc:"Password of that file."`
	Protocols          []string `key:"zookeeper.ssl.enabled.protocols" is:"low" doc:"TLS versions for ZooKeeper; TLSv1.2 and TLSv1.3 if not set."`
	CipherSuites       []string `key:"zookeeper.ssl.cipher.suites" is:"low" doc:"TLS cipher suites for ZooKeeper."`
	HostVerification   string   `key:"zookeeper.ssl.endpoint.identification.algorithm" default:"HTTPS" is:"low" doc:"How ZooKeeper's host name is checked against its certificate; empty for no check."`
}

var zooKeeperSettings, zooKeeperFields = declared[zooKeeperSecurity]()

// fillZooKeeper sets the fields of ZooKeeper that depend on several settings.
func (b *Broker) fillZooKeeper() {
	z := &b.ZooKeeper
	if z.ConnectionTimeout == 0 {
		z.ConnectionTimeout = z.SessionTimeout
	}
	var s zooKeeperSecurity
	fill(&s, zooKeeperFields, b.values)
	z.User, z.Password, _ = parseDigestLogin(s.Login)
	if s.Enable {
		z.TLS = s.tls()
	}
}

// tls returns the settings of a connection. There is no key for the private key's own password: ZooKeeper's client
// takes the store's.
func (s *zooKeeperSecurity) tls() *TLS {
	t := &TLS{
		KeyStore:   Store{s.KeyStoreType, s.KeyStore, s.KeyStorePassword},
		TrustStore: Store{s.TrustStoreType, s.TrustStore, s.TrustStorePassword},
		Protocols:  s.Protocols, CipherSuites: s.CipherSuites, VerifyHost: s.HostVerification != "", KeyPassword: s.KeyStorePassword,
	}
	if len(t.Protocols) == 0 {
		t.Protocols = []string{"TLSv1.2", "TLSv1.3"}
	}
	return t
}

// checkZooKeeper checks the keys of ZooKeeper, if zookeeper.connect is set.
func (c *checker) checkZooKeeper() {
	if c.text("zookeeper.connect") == "" {
		return
	}
	for _, key := range []string{"etcd.cluster", "etcd.endpoints"} {
		if list, _ := c.values[key].([]string); len(list) > 0 {
			c.fault(key, "the cluster metadata is in one place: set this key or zookeeper.connect, not both")
		}
	}
	for _, key := range []string{"zookeeper.session.timeout.ms", "zookeeper.connection.timeout.ms"} {
		if v, set := c.values[key]; set && v.(int64) < 1 {
			c.fault(key, "must be 1 or more")
		}
	}
	login := c.text("zookeeper.sasl.jaas.config")
	if _, _, ok := parseDigestLogin(login); login != "" && !ok {
		c.fault("zookeeper.sasl.jaas.config", `must be org.apache.zookeeper.server.auth.DigestLoginModule required username="name" password="secret"; no other login is supported`)
	}
	tls := c.values["zookeeper.ssl.client.enable"] == true
	keyStore := c.text("zookeeper.ssl.keystore.location")
	if c.values["zookeeper.set.acl"] == true && login == "" && (!tls || keyStore == "") {
		c.fault("zookeeper.set.acl", "needs a login that the nodes can belong to: set zookeeper.sasl.jaas.config, or zookeeper.ssl.client.enable=true with zookeeper.ssl.keystore.location")
	}
}

const digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// parseDigestLogin reads the name and the password for ZooKeeper's DIGEST-MD5.
func parseDigestLogin(text string) (user, password string, ok bool) {
	l, err := parseJAAS(text, digestModule)
	return l.Username, l.Password, err == nil && l.Username != "" && l.Password != ""
}
