package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Client has the settings with which a tool connects to brokers. They have the names of Kafka's client properties
// (--command-config of the tools).
type Client struct {
	TLS       *TLS   // nil: connections are not encrypted
	Mechanism string // sasl.mechanism, "" without SASL
	Login     Login
	Token     *TokenLogin  // instead of Login for OAUTHBEARER
	Ticket    *TicketLogin // instead of Login for GSSAPI
}

// TicketLogin has the settings with which a client gets Kerberos tickets.
type TicketLogin struct {
	Service   string // sasl.kerberos.service.name
	Principal string
	Keytab    string // empty for the tickets of kinit
	Cache     string // file with these tickets; empty for the default one
	Realms    string // krb5.conf; empty for the default one
}

// ParseClient parses security.protocol, ssl.* and sasl.* of a client's properties and ignores other keys. The error has
// all faults.
func ParseClient(props map[string]string) (Client, error) {
	var c Client
	props, err := resolveProperties(props)
	if err != nil {
		return c, err
	}
	jvm := systemPropertiesOf(os.Environ())
	maps.Copy(props, jvm.settings(func(key string) bool { return props[key] != "" }))
	protocol := strings.ToUpper(strings.TrimSpace(props["security.protocol"]))
	switch protocol {
	case "", "PLAINTEXT":
	case "SSL", "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return c, fmt.Errorf("security.protocol=%s: want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	var faults []error
	if strings.HasSuffix(protocol, "SSL") {
		tls, err := clientTLS(props)
		c.TLS, faults = tls, append(faults, err)
	}
	if strings.HasPrefix(protocol, "SASL_") {
		faults = append(faults, c.readLogin(props, jvm))
	}
	return c, errors.Join(faults...)
}

func clientTLS(props map[string]string) (*TLS, error) {
	text := func(key string) string {
		if v, set := props[key]; set {
			return strings.TrimSpace(v)
		}
		return brokerIndex[key].Default
	}
	list := func(key string) []string {
		return splitEntries(text(key))
	}
	t := &TLS{
		KeyStore:    Store{text("ssl.keystore.type"), text("ssl.keystore.location"), text("ssl.keystore.password")},
		TrustStore:  Store{text("ssl.truststore.type"), text("ssl.truststore.location"), text("ssl.truststore.password")},
		KeyPassword: text("ssl.key.password"),
		Key:         text("ssl.keystore.key"), Certificates: text("ssl.keystore.certificate.chain"), Trusted: text("ssl.truststore.certificates"),
		Protocols: list("ssl.enabled.protocols"), CipherSuites: list("ssl.cipher.suites"),
		VerifyHost: text("ssl.endpoint.identification.algorithm") != "", Revoked: text("klamm.ssl.crl.location"),
	}
	var faults []error
	if t.KeyStore.Location != "" && t.Key != "" {
		faults = append(faults, errors.New("only one of ssl.keystore.location and ssl.keystore.key may be set"))
	}
	if t.TrustStore.Location != "" && t.Trusted != "" {
		faults = append(faults, errors.New("only one of ssl.truststore.location and ssl.truststore.certificates may be set"))
	}
	return t, errors.Join(faults...)
}

func (c *Client) readLogin(props map[string]string, jvm systemProperties) error {
	c.Mechanism = strings.TrimSpace(props["sasl.mechanism"])
	if strings.TrimSpace(props[jaasKey]) == "" {
		f, err := jvm.jaasFile()
		if err != nil {
			return err
		}
		props[jaasKey] = f.entry("KafkaClient", cmp.Or(c.Mechanism, gssapi))
	}
	if c.Mechanism == "" && (props["sasl.kerberos.service.name"] != "" || strings.Contains(props["sasl.jaas.config"], loginModules[gssapi])) {
		c.Mechanism = gssapi // Kafka's default. Without a sign of Kerberos, the key was probably forgotten.
	}
	if !slices.Contains(SASLMechanisms, c.Mechanism) {
		return fmt.Errorf("sasl.mechanism=%s: want %s", c.Mechanism, strings.Join(SASLMechanisms, ", "))
	}
	if c.Mechanism == gssapi {
		return c.readTicketLogin(props)
	}
	var err error
	if c.Mechanism == oauthBearer {
		c.Token, err = readTokenLogin(props)
		return err
	}
	if props[jaasKey] == "" {
		return fmt.Errorf(`the login has no user: set sasl.jaas.config to %s required username="name" password="secret"; or name a JAAS file with a section KafkaClient in KAFKA_OPTS`,
			loginModules[c.Mechanism])
	}
	if c.Login, err = parseJAAS(props["sasl.jaas.config"], loginModules[c.Mechanism]); err != nil {
		return fmt.Errorf("sasl.jaas.config %w", err)
	}
	if c.Login.Username == "" {
		return errors.New("sasl.jaas.config has no username")
	}
	return nil
}

// readTicketLogin reads the keys of GSSAPI. Without a JAAS entry, the client uses the tickets of kinit.
func (c *Client) readTicketLogin(props map[string]string) error {
	var options map[string]string
	if jaas := strings.TrimSpace(props["sasl.jaas.config"]); jaas != "" {
		login, err := parseJAAS(jaas, loginModules[gssapi])
		if err != nil {
			return fmt.Errorf("sasl.jaas.config %w", err)
		}
		options = login.Options
	}
	c.Ticket = &TicketLogin{Service: cmp.Or(strings.TrimSpace(props["sasl.kerberos.service.name"]), options["serviceName"], "kafka"),
		Principal: options["principal"], Cache: options["ticketCache"], Realms: props[krb5FileProperty]}
	if strings.EqualFold(options["useKeyTab"], "true") {
		if c.Ticket.Keytab = options["keyTab"]; c.Ticket.Keytab == "" || c.Ticket.Principal == "" {
			return errors.New("sasl.jaas.config has useKeyTab=true, and needs keyTab and principal with it")
		}
	}
	return nil
}
