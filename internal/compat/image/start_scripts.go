package image

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/lazy"
)

// This file has what the start scripts of Kafka's images do besides turning variables into settings.

// linkEntries makes the files of a mounted folder appear in the one that the images copy them to.
func linkEntries(mounted, to string) error {
	entries, _ := os.ReadDir(mounted) // mostly there is none
	for _, e := range entries {
		err := os.Symlink(path.Join(mounted, e.Name()), path.Join(to, e.Name()))
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// hasOwnState reports whether a cluster has run here with klamm's defaults. Release 0.3.0 has ignored the files and
// variables of other images, and they must not lead away from its data.
func (in container) hasOwnState() bool { return in.exists(dataDir + "/klamm-data/etcd") }

// settingsFile returns the file to read for the one that a command names, or "" for none.
func (in container) settingsFile(named string) string {
	const name = "/server.properties"
	isMadeOfVariables := named == "/etc/kafka/kafka.properties" || named == bitnamiConfig+name
	switch {
	case named != "" && (!isMadeOfVariables || in.exists(named)):
		return named
	case in.exists(apacheMounted + name):
		return apacheMounted + name
	case in.hasOwnState():
	case in.exists(bitnamiMounted + name):
		return bitnamiMounted + name
	case in.exists(bitnamiConfig + name):
		return bitnamiConfig + name
	}
	return ""
}

// fromDebezium renames the variables of Debezium's image, which have no prefix.
func (s *sources) fromDebezium(in container) {
	variable := func(name string) string {
		value, _ := lookUp(s.env, name)
		return value
	}
	id, zooKeeper := cmp.Or(variable("NODE_ID"), variable("BROKER_ID")), variable("ZOOKEEPER_CONNECT")
	isKRaft := variable("NODE_ROLE") != "" || id != "" && variable("CLUSTER_ID") != ""
	if !isKRaft && zooKeeper == "" || s.text("process.roles")+s.text("zookeeper.connect") != "" {
		return
	}
	if in.hasOwnState() {
		s.notes = append(s.notes, "ignoring Debezium's variables, because "+dataDir+" has a cluster that began without them")
		return
	}
	const because = "as in Debezium's image"
	s.isDebezium, id = true, cmp.Or(id, s.text("node.id"), s.text("broker.id"), "1")
	s.set("node.id", id, because)
	if isKRaft {
		s.set("process.roles", strings.Replace(cmp.Or(variable("NODE_ROLE"), "combined"), "combined", "broker,controller", 1), because)
	} else {
		s.set("zookeeper.connect", zooKeeper, because)
	}
	if s.text("log.dirs") == "" && slices.Contains(in.mounts, debeziumDataDir) {
		s.set("log.dirs", path.Join(debeziumDataDir, id), because)
	}
	for _, name := range []string{"ADVERTISED_HOST_NAME", "ADVERTISED_PORT", "CREATE_TOPICS"} {
		if value := variable(name); value != "" && variable("KAFKA_"+name) == "" {
			s.env = append(s.env, "KAFKA_"+name+"="+value)
		}
	}
}

// placeListeners sets the listeners if the user has not. Only Apache's image advertises localhost. The others
// advertise the container, because their clients are in other containers.
func (s *sources) placeListeners() {
	if s.text("advertised.listeners") != "" {
		return
	}
	hasListeners, port := s.text("listeners") != "", "9092"
	isUsual := strings.HasPrefix(s.text("listeners"), "PLAINTEXT://") && strings.Contains(s.text("listeners"), ":"+port)
	if hasListeners && (!isUsual || s.text("advertised.host.name") == "") {
		return
	}
	host := cmp.Or(s.take("KAFKA_ADVERTISED_HOST_NAME"), s.take("KAFKA_CFG_ADVERTISED_HOST_NAME"))
	if _, err := strconv.Atoi(s.text("port")); err == nil { // Kubernetes sets a URL for a service named kafka
		port = cmp.Or(s.take("KAFKA_PORT"), port)
	}
	isBitnami := slices.ContainsFunc(s.env, func(e string) bool { return strings.HasPrefix(e, "KAFKA_CFG_") })
	zooKeeper := s.text("zookeeper.connect")
	if !isBitnami && !s.isDebezium && (zooKeeper == "" || isLoopback(zooKeeper)) {
		host = cmp.Or(host, "localhost")
	}
	const because = "as in Kafka's images"
	if !hasListeners {
		s.set("listeners", "PLAINTEXT://0.0.0.0:"+port, because)
	}
	s.set("advertised.listeners", "PLAINTEXT://"+net.JoinHostPort(host, cmp.Or(s.take("KAFKA_ADVERTISED_PORT"), port)), because)
}

var forJava = lazy.Regexp(`^(KAFKA_)?(JMX\w+|HEAP_OPTS|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|(TOOLS_)?LOG4J_\w+)=.|^\w+=.*-javaagent:`)

// nameIgnored notes what has an effect in Kafka's images, and none here. config.Load names unknown settings.
func (s *sources) nameIgnored(in container) {
	var names []string
	for _, e := range s.env {
		if name, _, _ := strings.Cut(e, "="); forJava().MatchString(e) {
			names = append(names, name)
		}
	}
	if names != nil {
		s.notes = append(s.notes, "ignoring Java's heap, JMX, agents and log4j in "+strings.Join(names, ", ")+
			"; klamm has /metrics and --log-level")
	}
	if in.exists("/docker-entrypoint-initdb.d") {
		s.notes = append(s.notes, "not running the scripts in /docker-entrypoint-initdb.d; call them in the container's command")
	}
}
