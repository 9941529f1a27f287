package config

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
)

// notSettings are variables that are not settings of the broker. Kafka's scripts and images and klamm's commands use
// them.
var notSettings = lazy.Regexp(`^KLAMM_(BROKERS|CONTEXT|PASSWORD|REGISTRY|SOURCE_LOGIN|KAFKA_TOOLS)$|^KAFKA_(VERSION|HOME|OPTS|HEAP_OPTS|GC_LOG_OPTS|LOG4J_.*|TOOLS_LOG4J_.*|JMX_.*|JVM_PERFORMANCE_OPTS|` +
	`DEBUG.*|MODE|GID|UID|USER|DATA|SCALA_VERSION|ENABLE_KRAFT|SKIP_KRAFT_STORAGE_INIT|CLIENT_LISTENER_NAME|CONTROLLER_(USER|PASSWORD))$`)

// imageVariables are the variables from which the images of Apache, Confluent and Bitnami make settings.
var imageVariables = lazy.Regexp(`^CLUSTER_ID$|^KAFKA_((KRAFT_)?CLUSTER_ID|SSL_(KEY|KEYSTORE|TRUSTSTORE)_(FILENAME|CREDENTIALS)|INITIAL_CONTROLLERS|TLS_TRUSTSTORE_FILE|` +
	`(CLIENT_(USERS|PASSWORDS)|(INTER_BROKER|ZOOKEEPER)_(USER|PASSWORD)|ZOOKEEPER_PROTOCOL|CERTIFICATE_PASSWORD|TLS_TYPE|TLS_(.+_)?CLIENT_AUTH)(_FILE)?)$`)

// environmentKeys finds the key by the name that its variable has: without prefix, lower case, every separator a dot.
var environmentKeys = func() map[string]string {
	m := map[string]string{}
	for _, d := range brokerDefinitions {
		m[strings.ToLower(d.Name)] = d.Name
	}
	for _, k := range pluginKeys {
		m[strings.ToLower(k)] = k
	}
	return m
}()

// addEnvironment takes KAFKA_* (the official image's mapping: _ is a dot, __ an underscore, ___ a dash), Bitnami's
// KAFKA_CFG_*, and KLAMM_* for klamm's own keys. The later ones have precedence.
func (t *translation) addEnvironment(env []string) {
	t.variables = map[string]string{}
	prefixes := []string{"KLAMM_", "KAFKA_CFG_", "KAFKA_", "CLUSTER_ID"}
	rank := func(e string) int {
		return slices.IndexFunc(prefixes, func(p string) bool { return strings.HasPrefix(e, p) })
	}
	for _, e := range slices.SortedFunc(slices.Values(env), func(a, b string) int { return cmp.Or(rank(b)-rank(a), cmp.Compare(a, b)) }) {
		if rank(e) < 0 {
			break
		}
		name, value, _ := strings.Cut(e, "=")
		prefix := prefixes[rank(e)]
		t.isBitnami = t.isBitnami || prefix == "KAFKA_CFG_"
		key := keyOfVariable(name[len(prefix):])
		known, isKey := environmentKeys[key]
		switch {
		case imageVariables().MatchString(name):
			t.variables[name] = strings.TrimSpace(value)
		case prefix == "CLUSTER_ID", !isKey && notSettings().MatchString(name):
		case isKey:
			t.settings[known] = setting{value, "environment " + name}
		case listenerKey().MatchString(key), guardedKeyFor(key) != "", prefix != "KLAMM_" &&
			(strings.HasPrefix(key, providersKey) || isKRaftKey(key) || gapOf(key) != nil || IsReadAtStart(key)):
			t.settings[key] = setting{value, "environment " + name}
		default:
			t.doubts = append(t.doubts, Warning{key, ignoredVariable + fmt.Sprintf("%s is ignored: there is no key %s%s", name, key, hint(key))})
		}
	}
	// Bitnami's entries are id@host:port:directory.
	if list := splitEntries(t.variable("KAFKA_INITIAL_CONTROLLERS")); len(list) > 0 {
		for i, entry := range list {
			list[i] = entry[:max(0, strings.LastIndexByte(entry, ':'))]
		}
		t.fill(votersKey, strings.Join(list, ","), "KAFKA_INITIAL_CONTROLLERS")
	}
}

// ignoredVariable begins the warning about a variable that is no setting, before its name.
const ignoredVariable = "environment variable "

func keyOfVariable(name string) string {
	return strings.ToLower(strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(name))
}

// clusterID returns the id that the variables give the cluster. Those other than CLUSTER_ID are only for KRaft.
func (t *translation) clusterID() string {
	if !t.given(rolesKey) {
		return t.variables["CLUSTER_ID"]
	}
	return cmp.Or(t.variables["CLUSTER_ID"], t.variables["KAFKA_CLUSTER_ID"], t.variables["KAFKA_KRAFT_CLUSTER_ID"])
}

// variable returns the value of an image's variable, or the text of the file that NAME_FILE names.
func (t *translation) variable(name string) string {
	if file := t.variables[name+"_FILE"]; file != "" {
		return t.secretIn(file, name+"_FILE")
	}
	return t.variables[name]
}

func (t *translation) secretIn(file, variable string) string {
	text, err := t.machine.read(file)
	if err != nil {
		t.faults = append(t.faults, Fault{Key: variable, Source: "environment", Problem: err.Error()})
	}
	return strings.TrimSpace(text)
}

// images translates the variables about TLS and logins, as far as a listener needs them.
func (t *translation) images() {
	listeners := t.listeners()
	if slices.ContainsFunc(listeners, func(l Endpoint) bool { return strings.HasSuffix(l.Protocol, "SSL") }) {
		t.secretsFolder()
		if t.isBitnami {
			t.bitnamiTLS(listeners)
		}
	}
	if t.isBitnami {
		t.bitnamiLogins(listeners)
		t.bitnamiZooKeeper()
	}
}

// secretsFolder translates the variables of Apache's and Confluent's images, which name files in one folder.
func (t *translation) secretsFolder() {
	const folder = "/etc/kafka/secrets"
	for _, part := range []string{"KEYSTORE", "KEY", "TRUSTSTORE"} {
		key, variable := "ssl."+strings.ToLower(part), "KAFKA_SSL_"+part
		if name := t.variables[variable+"_FILENAME"]; name != "" && part != "KEY" {
			t.fill(key+".location", path.Join(folder, name), variable+"_FILENAME")
		}
		if name := t.variables[variable+"_CREDENTIALS"]; name != "" && !t.given(key+".password") {
			t.set(key+".password", t.secretIn(path.Join(folder, name), variable+"_CREDENTIALS"), variable+"_CREDENTIALS")
		}
	}
}

// bitnamiTLS finds the files where Bitnami's image wants them. As there, clients of SSL need a certificate by default.
func (t *translation) bitnamiTLS(listeners []Endpoint) {
	find := func(name string) string {
		for _, dir := range []string{"/opt/bitnami/kafka/config/certs/", "/bitnami/kafka/config/certs/"} {
			if t.machine.exists(dir + name) {
				return dir + name
			}
		}
		return ""
	}
	const from = "Bitnami's folder of certificates"
	extension, password := "jks", t.variable("KAFKA_CERTIFICATE_PASSWORD")
	if strings.EqualFold(t.variable("KAFKA_TLS_TYPE"), "PEM") {
		extension = "pem"
	}
	switch store, key := find("kafka.keystore."+extension), find("kafka.keystore.key"); {
	case store == "", t.given("ssl.keystore.location"), t.given("ssl.keystore.key"):
	case extension == "pem" && key != "":
		t.set("ssl.keystore.key", t.secretIn(key, "KAFKA_TLS_TYPE"), key)
		t.fill("ssl.keystore.certificate.chain", t.secretIn(store, "KAFKA_TLS_TYPE"), store)
	default:
		t.set("ssl.keystore.location", store, from)
	}
	if store := cmp.Or(t.variable("KAFKA_TLS_TRUSTSTORE_FILE"), find("kafka.truststore."+extension)); store != "" && !t.given("ssl.truststore.certificates") {
		t.fill("ssl.truststore.location", store, from)
	}
	for _, key := range []string{"ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"} {
		if password != "" {
			t.fill(key, password, "KAFKA_CERTIFICATE_PASSWORD")
		}
	}
	for _, l := range listeners {
		key, variable := "listener.name."+strings.ToLower(l.Name)+".ssl.client.auth", "KAFKA_TLS_"+l.Name+"_CLIENT_AUTH"
		if auth := t.variable(variable); auth != "" {
			t.fill(key, auth, variable)
		} else if l.Protocol == "SSL" && !t.given("ssl.client.auth") {
			t.fill(key, cmp.Or(t.variable("KAFKA_TLS_CLIENT_AUTH"), "required"), "KAFKA_TLS_CLIENT_AUTH or its default")
		}
	}
}

// bitnamiLogins makes JAAS entries of the variables with users. It never uses the image's default passwords.
func (t *translation) bitnamiLogins(listeners []Endpoint) {
	if !slices.ContainsFunc(listeners, func(l Endpoint) bool { return strings.HasPrefix(l.Protocol, "SASL_") }) {
		return
	}
	t.fill("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "Bitnami's default")
	split := func(variable string) []string {
		return strings.FieldsFunc(t.variable(variable), func(r rune) bool { return r == ',' || r == ';' || r == ' ' })
	}
	users, passwords := split("KAFKA_CLIENT_USERS"), split("KAFKA_CLIENT_PASSWORDS")
	if len(users) != len(passwords) {
		t.faults = append(t.faults, Fault{Key: "KAFKA_CLIENT_USERS", Source: "environment",
			Problem: fmt.Sprintf("has %d entries, and KAFKA_CLIENT_PASSWORDS has %d: give each user a password", len(users), len(passwords))})
		return
	}
	broker, secret := cmp.Or(t.variable("KAFKA_INTER_BROKER_USER"), "user"), t.variable("KAFKA_INTER_BROKER_PASSWORD")
	between := strings.ToUpper(cmp.Or(t.text("inter.broker.listener.name"), t.text("security.inter.broker.protocol")))
	hasSCRAM := false
	for _, l := range listeners {
		for _, m := range t.mechanisms(l) {
			entry := LoginModule{Class: loginModules[m], Options: map[string]string{}}
			hasSCRAM = hasSCRAM || strings.HasPrefix(m, "SCRAM")
			for i := 0; m == "PLAIN" && i < len(users); i++ {
				entry.Options["user_"+users[i]] = passwords[i]
			}
			if l.Name == between && secret != "" && entry.hasPassword() {
				entry.Options["username"], entry.Options["password"] = broker, secret
				if m == "PLAIN" {
					entry.Options["user_"+broker] = secret
				}
			}
			if len(entry.Options) > 0 {
				t.fill(mechanismKey(l.Name, m, jaasKey), entry.String(), "KAFKA_CLIENT_USERS and KAFKA_INTER_BROKER_USER")
			}
		}
	}
	t.scramUsers = map[string]string{}
	for i := 0; hasSCRAM && i < len(users); i++ {
		t.scramUsers[users[i]] = passwords[i]
	}
}

// systemProperties returns those of the variables. It leaves out a JAAS file that Bitnami's image would have made,
// because bitnamiLogins has its entries.
func (t *translation) systemProperties(env []string) systemProperties {
	p := systemPropertiesOf(env)
	p.addStrimziVariables(env)
	if file := p[jaasFileProperty]; t.isBitnami && strings.HasPrefix(file, "/opt/bitnami/kafka/conf") &&
		path.Base(file) == "kafka_jaas.conf" && !t.machine.exists(file) {
		delete(p, jaasFileProperty)
	}
	return p
}

func (t *translation) bitnamiZooKeeper() {
	if !t.given("zookeeper.connect") {
		return
	}
	protocol := strings.ToUpper(t.variable("KAFKA_ZOOKEEPER_PROTOCOL"))
	if strings.Contains(protocol, "SASL") {
		login := LoginModule{digestModule, map[string]string{"username": t.variable("KAFKA_ZOOKEEPER_USER"), "password": t.variable("KAFKA_ZOOKEEPER_PASSWORD")}}
		t.fill("zookeeper.sasl.jaas.config", login.String(), "KAFKA_ZOOKEEPER_USER")
	}
	if strings.HasSuffix(protocol, "SSL") && !t.given("zookeeper.ssl.client.enable") {
		t.faults = append(t.faults, Fault{Key: "KAFKA_ZOOKEEPER_PROTOCOL", Source: "environment",
			Problem: "klamm does not read Bitnami's variables for TLS to ZooKeeper: set zookeeper.ssl.client.enable=true and the other keys zookeeper.ssl.*"})
	}
}
