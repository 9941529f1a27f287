package config

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/base/hostport"
)

// machine has the facts about this machine that a translation depends on.
type machine struct {
	name        string
	isContainer bool
	read        func(path string) (string, error)
	exists      func(path string) bool
	sameVolume  func(a, b string) bool // of two folders, which need not exist yet
}

// translation turns a configuration of Kafka 4 or of one of Kafka's images into one of klamm. It reads files
// only through its machine.
type translation struct {
	settings
	machine    machine
	hasFile    bool
	variables  map[string]string // of the images, which are not settings
	isBitnami  bool
	notes      []string // the changes, for the log
	doubts     []Warning
	faults     []Fault
	scramUsers map[string]string // see Broker.ScramUsers
	rejoins    bool              // see Etcd.Rejoin
}

const (
	rolesKey       = "process.roles"
	votersKey      = "controller.quorum.voters"
	bootstrapKey   = "controller.quorum.bootstrap.servers"
	controllersKey = "controller.listener.names"

	// EtcdInLogDir is the folder of the embedded etcd where Kafka would have the log of KRaft.
	EtcdInLogDir = "__cluster_metadata"
)

// given reports whether the user has set a key to more than white space.
func (s settings) given(key string) bool { return s[key].source != "" && s.text(key) != "" }

// set sets a key that follows from another one, and notes that.
func (t *translation) set(key, value, from string) {
	t.settings[key] = setting{value, "from " + from}
	if secret(key) {
		value = "[hidden]"
	}
	t.notes = append(t.notes, fmt.Sprintf("%s=%s, from %s", key, value, from))
}

// fill is set for a key that the user may have set, too.
func (t *translation) fill(key, value, from string) {
	if t.settings[key].source == "" {
		t.set(key, value, from)
	}
}

func (t *translation) fault(key, format string, args ...any) {
	v, set := t.settings[key]
	t.faults = append(t.faults, Fault{key, v.value, set, v.source, fmt.Sprintf(format, args...), nil})
}

// kraft translates the keys of KRaft. The broker is an ordinary one afterwards.
func (t *translation) kraft() {
	if _, set := t.settings["node.id"]; set && t.settings["broker.id"].source == "" {
		delete(t.settings, "broker.id") // the default
	}
	roles := splitEntries(t.text(rolesKey))
	t.deriveListeners(roles)
	if len(roles) == 0 && t.given("zookeeper.connect") {
		return // the keys of KRaft prepare a migration
	}
	switch {
	case slices.ContainsFunc(roles, func(r string) bool { return r != "broker" && r != "controller" }):
		t.fault(rolesKey, "must be broker,controller or broker")
	case len(roles) > 0 && !slices.Contains(roles, "broker"):
		t.fault(rolesKey, "klamm has no controllers that are not brokers: remove this node, and name one or three of the brokers in %s, with the roles broker,controller", votersKey)
	case len(roles) > 0 && t.given("zookeeper.connect"):
		t.fault(rolesKey, "is for KRaft, and zookeeper.connect for ZooKeeper: remove the one that does not describe where the cluster metadata is")
	}
	own := t.dropControllerListeners(len(roles) > 0)
	if t.faults == nil {
		t.quorum(own, roles)
	}
	if len(roles) == 0 {
		return
	}
	if t.given("node.id") || t.given("broker.id") {
		t.settings["broker.id.generation.enable"] = setting{"false", "from " + rolesKey} // KRaft reserves no ids
	}
	// Kafka keeps the cluster's state in the log dir, so that is the place where people have a volume.
	if dirs := splitEntries(cmp.Or(t.text("metadata.log.dir"), t.text("log.dirs"), t.text("log.dir"))); len(dirs) > 0 && !t.given("etcd.endpoints") {
		t.fill("etcd.data.dir", filepath.Join(dirs[0], EtcdInLogDir), "the place of KRaft's log")
	}
	t.dropKRaftKeys()
}

// deriveListeners listens on the ports of the advertised listeners, as Kafka's images do. A configuration that works
// without that keeps its meaning: a file listens on 9092, and outside a container, loopback is not opened to others.
func (t *translation) deriveListeners(roles []string) {
	advertised, err := parseEndpoints(t.text("advertised.listeners"))
	if t.given("listeners") || err != nil || len(advertised) == 0 {
		return
	}
	if a := advertised[0]; len(advertised) == 1 && a.Name == "PLAINTEXT" && (t.hasFile || isLoopback(a.Host) && !t.machine.isContainer && len(roles) == 0) {
		return
	}
	for i := range advertised {
		advertised[i].Host = "0.0.0.0"
	}
	t.set("listeners", joinEndpoints(advertised), "advertised.listeners")
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func joinEndpoints(list []Endpoint) string {
	parts := make([]string, len(list))
	for i, e := range list {
		parts[i] = e.String()
	}
	return strings.Join(parts, ",")
}

// controllerListener is the listener on which this node would be a controller of KRaft.
type controllerListener struct {
	Endpoint          // only the name and the protocol are set if the node does not listen on it
	hosts    []string // that this node advertises
}

// dropControllerListeners removes the listeners of KRaft's controllers, and returns the first.
func (t *translation) dropControllerListeners(hasRoles bool) controllerListener {
	names := splitEntries(strings.ToUpper(t.text(controllersKey)))
	if len(names) == 0 && hasRoles {
		names = []string{"CONTROLLER"}
	}
	if len(names) == 0 {
		return controllerListener{Endpoint: Endpoint{Protocol: "PLAINTEXT"}}
	}
	own := controllerListener{Endpoint: Endpoint{Name: names[0]}}
	for _, key := range []string{"advertised.listeners", "listeners"} {
		list, _ := parseEndpoints(t.text(key)) // the checker reports the fault
		for _, e := range list {
			own.hosts = append(own.hosts, e.Host)
			if e.Name == own.Name && key == "listeners" {
				own.Endpoint = e
			}
		}
		if kept := slices.DeleteFunc(slices.Clone(list), func(e Endpoint) bool { return slices.Contains(names, e.Name) }); len(kept) < len(list) {
			t.settings[key] = setting{joinEndpoints(kept), t.settings[key].source}
			t.notes = append(t.notes, fmt.Sprintf("%s=%s, without the listener of KRaft's controllers", key, joinEndpoints(kept)))
		}
	}
	protocols, _ := parseProtocolMap(t.text("listener.security.protocol.map"))
	own.Protocol = cmp.Or(protocols[own.Name], "PLAINTEXT")
	return own
}

// quorum makes the voters the members of etcd. Brokers that belong together must never each get an etcd of their own.
func (t *translation) quorum(own controllerListener, roles []string) {
	if t.given("etcd.cluster") || t.given("etcd.endpoints") {
		return
	}
	id := t.text("broker.id")
	if t.given("node.id") {
		id = t.text("node.id")
	}
	key, voters := t.voters(own, id, slices.Contains(roles, "controller"))
	isVoter := slices.ContainsFunc(voters, func(m EtcdMember) bool { return fmt.Sprint(m.ID) == id })
	secured := own.Protocol != "PLAINTEXT"
	decided := t.given("etcd.tls.ca") || t.given("etcd.without.tls")
	// A single voter that others cannot reach, or only with a login that etcd does not have, needs no port. Nor does it
	// open one that would be a way around the logins of its clients.
	alone := len(voters) == 1 && (isLoopback(hostOf(voters[0].Addr)) || isVoter && len(roles) == 0 ||
		!decided && (secured || isVoter && t.demandsIdentity()))
	switch {
	case t.faults != nil, len(voters) == 0 && len(roles) == 0:
	case len(voters) == 0 && !slices.Contains(roles, "controller"):
		t.fault(votersKey, "a broker that is not a controller needs the controllers of its cluster: name them as id@host:port")
	case len(voters) == 0, alone && isVoter:
		t.notes = append(t.notes, "this broker is the only voter, and runs etcd for itself; for more brokers, set etcd.cluster on all of them")
	case !t.given("node.id") && !t.given("broker.id"):
		t.fault("node.id", "is needed to tell the nodes of %s apart", key)
	case alone:
		t.fault(key, "node %s is not this only voter, which runs etcd for itself: correct node.id, or set etcd.cluster=%s on all brokers", id, voters[0])
	case secured && !decided:
		t.fault(key, "the voters become members of etcd, which cannot use the %s of listener %s. Set etcd.tls.ca, etcd.tls.cert and etcd.tls.key (`klamm cluster certificates` makes them), "+
			"or etcd.without.tls=true if nobody else reaches their ports", own.Protocol, own.Name)
	default:
		t.members(key, voters, own, isVoter)
	}
}

// demandsIdentity reports whether clients must identify themselves, also by the variables of an image.
func (t *translation) demandsIdentity() bool {
	whole := *t
	whole.settings = maps.Clone(t.settings)
	whole.images()
	c := whole.checker()
	return c.demandsIdentity(c.run()) != ""
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // the addresses of members are valid
	return host
}

// voters returns the voters and the key that has them. The addresses of a dynamic quorum have no ids, so they only help
// if the only one is this node's.
func (t *translation) voters(own controllerListener, id string, isController bool) (key string, voters []EtcdMember) {
	key, list := votersKey, splitEntries(t.text(votersKey))
	if servers := splitEntries(t.text(bootstrapKey)); len(list) == 0 && len(servers) > 0 {
		key = bootstrapKey
		host, port, _ := net.SplitHostPort(hostport.Bracket(servers[0]))
		isOwn := port == fmt.Sprint(own.Port) && (isLoopback(host) || host == t.machine.name || slices.Contains(own.hosts, host))
		if len(servers) > 1 || !isController || !isOwn {
			t.fault(key, "has no ids, and the members of etcd need them: set %s to id@host:port of each controller, on all brokers", votersKey)
			return key, nil
		}
		list = []string{id + "@" + servers[0]}
	}
	for _, text := range list {
		m, err := ParseEtcdMember(text)
		if err != nil {
			t.fault(key, "%s", err)
		}
		voters = append(voters, m)
	}
	return key, voters
}

// members sets the keys of an etcd that the voters run.
func (t *translation) members(key string, voters []EtcdMember, own controllerListener, isVoter bool) {
	list := make([]string, len(voters))
	for i, m := range voters {
		list[i] = m.String()
	}
	t.set("etcd.cluster", strings.Join(list, ","), key)
	t.rejoins = !t.given("etcd.member.replace")
	if isVoter && own.Port != 0 {
		t.fill("etcd.listen", own.Address(), "listener "+own.Name)
	}
}

// kraftPrefixes begin the keys that only KRaft or later releases of Kafka have.
var kraftPrefixes = []string{
	rolesKey, controllersKey, "controller.quorum.", "controller.performance.", "metadata.log.", "metadata.max.", "sasl.mechanism.controller.protocol",
	"early.start.listeners", "inter.broker.protocol.version",
}

func isKRaftKey(key string) bool {
	return slices.ContainsFunc(kraftPrefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

func (t *translation) dropKRaftKeys() {
	var dropped []string
	for _, key := range slices.Sorted(maps.Keys(t.settings)) {
		if isKRaftKey(key) {
			delete(t.settings, key)
			dropped = append(dropped, key)
		}
	}
	t.notes = append(t.notes, "left out, because they are for KRaft: "+strings.Join(dropped, ", "))
}
