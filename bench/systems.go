//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"klamm/internal/security/certs"
)

// A system is the software of a column.
type system struct {
	name      string
	release   string // of Kafka; "" for klamm
	bin       string // of klamm
	zooKeeper bool
	isLimit   bool // see limit.go
	synced    bool // it has flush.messages=1 in its turns
	settings  []string
}

var (
	klamm       = system{name: "klamm"}
	klammZK     = system{name: "klamm-zk", zooKeeper: true}
	kafka4      = system{name: "kafka-4.4", release: "4.4.0"}
	kafkaSynced = system{name: "kafka-synced", release: kafka4.release, synced: true}
	kafka3      = system{name: "kafka-3.9", release: "3.9.1", zooKeeper: true}
	limit       = system{name: "limit", isLimit: true}
	klammTuned  = system{name: "klamm-tuned", settings: linkTuning}
	kafkaTuned  = system{name: "kafka-tuned", release: kafka4.release, settings: linkTuning}
)

// linkTuning is what an operator sets for long links.
var linkTuning = []string{"socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
	"replica.socket.receive.buffer.bytes=-1", "replica.fetch.max.bytes=10485760"}

func (s system) isKRaft() bool { return s.release != "" && !s.zooKeeper }

func (o options) systemsOf(s suite) (all []system) {
	for _, sys := range s.systems {
		if o.only == "" || listed(o.only, sys.name) {
			sys.bin = o.bin
			all = append(all, sys)
		}
	}
	for bin := range strings.SplitSeq(o.with, ",") {
		if bin != "" {
			all = append(all, system{name: bin, bin: bin})
		}
	}
	return all
}

// install puts klamm, and links to the jars of each release that is needed, into the directory for data.
func install(ctx context.Context, o *options) error {
	if o.bin == "" {
		o.bin = filepath.Join(o.dir, "klamm")
		if _, err := output(ctx, "go", "build", "-o", o.bin, "./cmd/klamm"); err != nil {
			return err
		}
	}
	releases := map[string]bool{kafka4.release: listed(o.suites, perfTestSuite.name)}
	for _, s := range o.chosenSuites() {
		for _, sys := range o.systemsOf(s) {
			releases[kafka4.release] = releases[kafka4.release] || sys.isKRaft()
			releases[kafka3.release] = releases[kafka3.release] || sys.zooKeeper
		}
	}
	for release, needed := range releases {
		if !needed {
			continue
		}
		jars, err := output(ctx, "bash", "interop/jars.sh", release)
		if err != nil {
			return err
		}
		if err := os.Symlink(jars, filepath.Join(o.dir, release)); err != nil {
			return err
		}
	}
	return nil
}

func output(ctx context.Context, command ...string) (string, error) {
	var errs strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(command, " "), err, out, &errs)
	}
	return strings.TrimSpace(string(out)), nil
}

// java returns a command with the options of Kafka's kafka-run-class.sh.
func (c *cluster) java(release, heap string, args ...string) []string {
	return slices.Concat([]string{"java", "-Xmx" + heap, "-Xms" + heap, "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
		"-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15",
		"-Djava.awt.headless=true", "-Dlog4j.configuration=file:bench/log4j.properties",
		"-cp", filepath.Join(c.opts.dir, release, "*")}, args)
}

// The files of TLS, in the directory for data.
const caFile, keyFile = "ca.pem", "broker.pem"

func writeCertificates(dir string) error {
	ca, err := certs.NewCA("bench")
	if err != nil {
		return err
	}
	broker, err := ca.Issue(certs.Request{CommonName: "broker", Host: loopback, Client: true, Life: 365 * 24 * time.Hour})
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, caFile), certs.EncodePEM(ca.Chain), 0o600),
		os.WriteFile(filepath.Join(dir, keyFile), broker.PEM(), 0o600))
}

// A layout describes the clusters of a suite.
type layout struct {
	brokers int
	tls     bool // clients can use TLS with SCRAM, and brokers use mTLS
	acls    bool
	// roundTrips has the milliseconds at which the others reach each broker; nil for loopback.
	roundTrips []int
	settings   []string
}

// The ports of a cluster, above its first one. A broker adds its id.
const plainPort, securePort, brokerPort, quorumPort, webPort = 0, 10, 20, 30, 40

// configOf returns the settings of a broker. Later ones replace earlier ones.
func (c *cluster) configOf(b *broker) []string {
	at := func(host string, port int) string { return fmt.Sprint(host, ":", c.port+port+int(b.id)) }
	peerHost, protocols := loopback, "SECURE:PLAINTEXT,BROKER:PLAINTEXT"
	if c.layout.roundTrips != nil {
		peerHost = distantHost(c.layout.roundTrips[b.id-1])
	}
	listeners := func(host, peerHost string) string {
		return fmt.Sprintf("PLAIN://%s,SECURE://%s,BROKER://%s", at(host, plainPort), at(host, securePort), at(peerHost, brokerPort))
	}
	own := listeners("0.0.0.0", "0.0.0.0")
	// Leaders stay where they are, because their moves would disturb a measurement.
	config := []string{"log.dirs=" + b.data, "inter.broker.listener.name=BROKER", "auto.leader.rebalance.enable=false",
		"advertised.listeners=" + listeners(loopback, peerHost), "auto.create.topics.enable=false"}
	for _, topic := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		config = append(config, fmt.Sprint(topic, ".replication.factor=", c.layout.brokers))
	}
	for _, key := range []string{"min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"} {
		config = append(config, fmt.Sprint(key, "=", min(c.layout.brokers, 2)))
	}
	if c.layout.tls {
		protocols = "SECURE:SASL_SSL,BROKER:SSL"
	}
	var quorum []string
	for id := 1; id <= c.layout.brokers; id++ {
		quorum = append(quorum, fmt.Sprintf("%d@%s:%d", id, loopback, c.port+quorumPort+id))
	}
	idKey := "broker.id="
	switch {
	case c.isKRaft():
		idKey, own, protocols = "node.id=", own+",CONTROLLER://"+at(loopback, quorumPort), protocols+",CONTROLLER:PLAINTEXT"
		config = append(config, "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"controller.quorum.voters="+strings.Join(quorum, ","))
	case c.zooKeeper: // with the session of klamm on etcd, because Kafka's default is 18 s
		config = append(config, fmt.Sprint("zookeeper.connect=", loopback, ":", c.port), "zookeeper.session.timeout.ms=6000",
			"zookeeper.connection.timeout.ms=60000")
	case c.layout.brokers > 1:
		config = append(config, "etcd.cluster="+strings.Join(quorum, ","), "etcd.without.tls=true")
		fallthrough
	default:
		config = append(config, "etcd.data.dir="+filepath.Join(b.dir, "etcd"))
	}
	config = append(config, fmt.Sprint(idKey, b.id), "listeners="+own, "web.listen=",
		"listener.security.protocol.map=PLAIN:PLAINTEXT,"+protocols)
	if c.isProfiled() {
		config = append(config, "web.listen="+c.webAddress(b))
	}
	return slices.Concat(config, c.securityConfig(), c.layout.settings, c.settings)
}

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"

func (c *cluster) securityConfig() (config []string) {
	if c.layout.tls {
		config = append(config, "ssl.keystore.type=PEM", "ssl.keystore.location="+filepath.Join(c.opts.dir, keyFile),
			"ssl.truststore.type=PEM", "ssl.truststore.location="+filepath.Join(c.opts.dir, caFile),
			"listener.name.broker.ssl.client.auth=required", "sasl.enabled.mechanisms=SCRAM-SHA-512",
			"listener.name.secure.scram-sha-512.sasl.jaas.config="+scramModule+" required;")
	}
	if c.layout.tls && c.release != "" { // klamm's choice; Java would prefer the slower AES-256
		config = append(config, "ssl.cipher.suites=TLS_AES_128_GCM_SHA256")
	}
	if !c.layout.acls {
		return config
	}
	class := "kafka.security.authorizer.AclAuthorizer"
	if c.isKRaft() {
		class = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	}
	return append(config, "authorizer.class.name="+class, "super.users=User:ANONYMOUS;User:CN=broker")
}

var (
	// deleteAtOnce gives each turn the same free memory and an idle disk.
	deleteAtOnce = []string{"log.segment.delete.delay.ms=50", "log.initial.task.delay.ms=0", "log.trash.retention.ms=0"}
	// keepDeleted spares later turns the removal of many files, and the slow reuse of their inodes.
	keepDeleted = []string{"log.segment.delete.delay.ms=3600000"}
)
