package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// A file changes only what it names. So a broker with a file has the defaults of one without, and not Kafka's, which
// would move its data to /tmp and open it to the network. These defaults have no source, which tells them from the
// user's values.
const (
	defaultID       = "1"
	defaultListener = "PLAINTEXT://127.0.0.1:9092"
	defaultLogDir   = "klamm-data/log"
	defaultEtcdDir  = "klamm-data/etcd"

	rebalanceDelayKey = "group.initial.rebalance.delay.ms"
)

// kafkasListener is Kafka's default, which listens on all addresses.
const kafkasListener = "PLAINTEXT://:9092"

// Default is the configuration of `klamm serve` without any setting: broker 1 on PLAINTEXT://127.0.0.1:9092, data in
// ./klamm-data, and groups that do not wait for more members.
func Default() *Broker {
	b, _, err := FromProperties(map[string]string{"broker.id": defaultID, "listeners": defaultListener,
		"log.dirs": defaultLogDir, "etcd.data.dir": defaultEtcdDir, rebalanceDelayKey: "0"})
	if err != nil {
		panic("config: defaults: " + err.Error())
	}
	return b
}

func (s settings) setDefault(key, value string) {
	if _, set := s[key]; !set {
		s[key] = setting{value: value}
	}
}

// logDirs returns Kafka's default if no log dir is set.
func (s settings) logDirs() []string {
	return splitEntries(cmp.Or(s.text("log.dirs"), s.text("log.dir")))
}

func (s settings) firstLogDir() string { return filepath.Clean(append(s.logDirs(), "")[0]) }

func (m machine) hasLogs(dir string) bool { return m.exists(filepath.Join(dir, "meta.properties")) }

// hasOtherID reports whether a log dir has another id than the default, such as a generated one, which the broker
// adopts.
func (m machine) hasOtherID(dir string) bool {
	text, _ := m.read(filepath.Join(dir, "meta.properties")) // the start reports a file that cannot be read
	meta, _ := ParseProperties(text)
	return cmp.Or(meta["broker.id"], meta["node.id"], defaultID) != defaultID
}

func (m machine) hasEtcd(dir string) bool { return m.exists(filepath.Join(dir, "member")) }

// etcdBeside returns the folder for etcd beside a log dir. Kafka would take a folder inside for a partition's. It has
// the log dir's name, because the parent may hold the log dirs of several brokers.
func etcdBeside(logDir string) string { return filepath.Clean(logDir) + "-etcd" }

// addDefaults adds the defaults for what the user has not set. It returns a fault if a broker has run with Kafka's log
// dir, because the same file would now begin an empty cluster.
func (t *translation) addDefaults() (faults []Fault) {
	// A file that names other machines was written for a broker in a network, and keeps Kafka's defaults for that.
	inCluster := slices.ContainsFunc([]string{"zookeeper.connect", "etcd.cluster", "etcd.endpoints", rolesKey, votersKey,
		bootstrapKey}, t.given)
	isLocal := !t.hasFile || !inCluster && !t.given("advertised.listeners")
	if !t.given("log.dirs") && !(t.hasFile && t.given("log.dir")) {
		if t.hasFile && t.machine.hasLogs(t.firstLogDir()) {
			faults = append(faults, t.formerLogDir(isLocal))
		}
		t.settings["log.dirs"] = setting{value: defaultLogDir}
	}
	if isLocal {
		t.setDefault("listeners", defaultListener)
		t.setDefault(rebalanceDelayKey, "0")
	}
	if !t.hasFile || !inCluster && !slices.ContainsFunc(t.logDirs(), t.machine.hasOtherID) {
		t.setDefault("broker.id", defaultID)
	}
	return faults
}

func (t *translation) formerLogDir(isLocal bool) Fault {
	dir := t.firstLogDir()
	lines := []string{"log.dirs=" + dir}
	if !t.given("etcd.data.dir") && t.machine.hasEtcd(etcdBeside(dir)) {
		lines = append(lines, "etcd.data.dir="+etcdBeside(dir))
	}
	if isLocal && !t.given("listeners") {
		lines = append(lines, "listeners="+kafkasListener)
	}
	return Fault{Key: "log.dirs", Lines: lines, Problem: fmt.Sprintf("is not set, and a broker has left its data in %s, "+
		"which the system may clean up. Move it to a persistent directory, and set that. "+
		"If it belongs to another broker, set log.dirs=%s", dir, defaultLogDir)}
}

// placeEtcd gives etcd.data.dir its default, which is on the volume of the first log dir. If only that volume is kept,
// as with a container, the records would otherwise outlive the metadata. It returns a fault if etcd is already
// elsewhere.
func (t *translation) placeEtcd() []Fault {
	const key = "etcd.data.dir"
	if t.given(key) {
		return nil
	}
	logDir := t.firstLogDir()
	dir, inside := etcdBeside(logDir), filepath.Join(logDir, EtcdInLogDir)
	switch {
	case t.hasFile && t.machine.hasEtcd(dir):
	case t.machine.hasEtcd(inside):
		dir = inside
	case !t.hasFile || logDir == defaultLogDir:
		dir = defaultEtcdDir
	}
	if !t.machine.sameVolume(dir, logDir) {
		if t.machine.hasEtcd(dir) && !t.given("zookeeper.connect") && !t.given("etcd.endpoints") {
			return []Fault{{Key: key, Lines: []string{key + "=" + dir}, Problem: fmt.Sprintf("is not set, and the cluster "+
				"metadata in %s is not on the volume of the records. Unless its volume is persistent, too, stop the "+
				"broker and move it to %s",
				dir, inside)}}
		}
		dir = inside
	}
	if dir != etcdBeside(logDir) { // the checker's default
		t.settings[key] = setting{value: dir}
	}
	return nil
}

// Advice returns remarks about a valid file that may not do what it did, or what its author means. A broker does not
// log them, because they may be intended for ever.
func (b *Broker) Advice() (remarks []string) {
	if o := b.origin; o != nil && o.path != "" && !o.file.given("listeners") && !o.outside.given("listeners") &&
		b.explicit["listeners"] == defaultListener {
		remarks = append(remarks, "listeners is not set, so only this machine can connect. For other machines, add "+
			"listeners="+kafkasListener)
	}
	var ones []string
	for _, key := range slices.Concat(factorKeys, minISRKeys) {
		if b.explicit[key] == "1" {
			ones = append(ones, key+"=1")
		}
	}
	if len(ones) > 0 && len(b.Etcd.Cluster) >= SafeReplicas {
		remarks = append(remarks, "there are enough brokers for three replicas, but the loss of one broker can lose "+
			"records. Unless that is intended, remove "+strings.Join(ones, ", "))
	}
	return remarks
}
