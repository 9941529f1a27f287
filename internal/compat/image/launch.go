package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path"
	"slices"
	"strings"

	"klamm/internal/config"
	"klamm/internal/node"
)

// Launch is the start of a broker by the launcher.
type Launch struct {
	Config   *config.Broker
	Warnings []config.Warning
	Seed     node.Seed
}

// container has the facts about a container that the launcher depends on.
type container struct {
	mounts     []string
	exists     func(path string) bool
	isFree     func(addr string) bool // no process listens there
	hasStandIn func(addr string) bool // the stand-in for ZooKeeper runs in place of this address
	usersDir   string
}

// Load is config.Load with the defaults of Kafka's images. After an error, only the warnings are set.
func Load(ctx context.Context, file string, overrides, env []string) (Launch, error) {
	unlinked := errors.Join(linkEntries(apacheMounted, apacheConfig), linkEntries(bitnamiMounted, bitnamiConfig))
	l, err := load(file, overrides, env, container{mounts: mountPoints(), exists: exists, isFree: isFree, usersDir: usersDir,
		hasStandIn: func(addr string) bool { return awaitStandIn(ctx, addr) }})
	if unlinked != nil {
		l.Warnings = append(l.Warnings, config.Warning{Message: "mounted files are only at their mount: " + unlinked.Error()})
	}
	return l, err
}

func mountPoints() (points []string) {
	table, _ := os.ReadFile("/proc/self/mounts") // without it, the data is in /data
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 1 {
			points = append(points, fields[1])
		}
	}
	return points
}

func isFree(addr string) bool {
	l, err := net.Listen("tcp", addr)
	return err == nil && l.Close() == nil
}

// sources has all places in which the user may have set a key.
type sources struct {
	file       map[string]string
	env        []string
	overrides  []string
	isDebezium bool
	notes      []string // of the launcher's changes
}

func lookUp(entries []string, name string) (value string, set bool) {
	for _, e := range slices.Backward(entries) {
		if value, set = strings.CutPrefix(e, name+"="); set {
			return strings.TrimSpace(value), true
		}
	}
	return "", false
}

func (s *sources) get(key string) (value string, set bool) {
	if value, set = lookUp(s.overrides, key); set {
		return value, true
	}
	for _, prefix := range []string{"KLAMM_", "KAFKA_CFG_", "KAFKA_"} {
		if value, set = lookUp(s.env, prefix+strings.ToUpper(strings.ReplaceAll(key, ".", "_"))); set {
			return value, true
		}
	}
	value, set = s.file[key]
	return value, set
}

func (s *sources) text(key string) string {
	value, _ := s.get(key)
	return value
}

func (s *sources) set(key, value, because string) {
	s.overrides = append(s.overrides, key+"="+value)
	s.notes = append(s.notes, fmt.Sprintf("%s=%s, %s", key, value, because))
}

// take removes a variable that is not a setting, and returns its value.
func (s *sources) take(name string) string {
	value := ""
	s.env = slices.DeleteFunc(s.env, func(e string) bool {
		v, found := strings.CutPrefix(e, name+"=")
		if found {
			value = v
		}
		return found
	})
	return value
}

func load(file string, overrides, env []string, in container) (l Launch, err error) {
	s := &sources{env: slices.Clone(env), overrides: slices.Clone(overrides)}
	file = in.settingsFile(file)
	if file != "" {
		s.file, _, _ = config.ReadProperties(file) // config.Load reports its faults
	}
	s.fromDebezium(in)
	s.nameIgnored(in)
	if l.Seed.Topics, err = parseTopics(s.take(topicsVariable), s.take(topicsVariable+"_SEPARATOR")); err != nil {
		return l, err
	}
	if l.Seed.Users, err = readUsers(in.usersDir); err != nil {
		return l, err
	}
	s.placeListeners()
	if addr := s.text("zookeeper.connect"); isLoopback(addr) && in.hasStandIn(addr) {
		s.set("zookeeper.connect", "", "because the embedded etcd stands in for the ZooKeeper of zookeeper-server-start")
	}
	s.placeData(file != "", in)
	if _, set := s.get("web.listen"); !set {
		if c, _, err := config.Load(file, append(s.overrides, "web.listen="), s.env); err == nil { // else the next call fails, too
			s.placeWeb(c, in)
		}
	}
	if l.Config, l.Warnings, err = config.Load(file, s.overrides, s.env); err != nil {
		return l, err
	}
	l.Config.Translated = append(s.notes, l.Config.Translated...)
	return l, nil
}

// isLoopback reports whether a text is one host:port on this machine.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && (strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback())
}

// placeData keeps the records and the cluster's state on the volume that the user has mounted for Kafka's. In /data
// they would be lost with the container. Data that is already in /data stays in use.
func (s *sources) placeData(hasFile bool, in container) {
	logDir, _, _ := strings.Cut(cmp.Or(s.text("log.dirs"), s.text("log.dir")), ",")
	if s.text("log.dirs") == "" && !in.exists(dataDir+"/klamm-data/log") {
		if logDir == "" {
			logDir = in.mountedLogDir()
		}
		if logDir != "" {
			s.set("log.dirs", logDir, "where Kafka's image has its data")
		}
	}
	isElsewhere := path.IsAbs(logDir) && !isBelow(logDir, dataDir)
	switch {
	case !isElsewhere || hasFile || s.text("process.roles") != "" || s.text("etcd.data.dir") != "" ||
		s.text("zookeeper.connect") != "" || s.text("etcd.endpoints") != "":
	case in.hasOwnState():
		s.set("etcd.data.dir", "klamm-data/etcd", "where the cluster has begun")
	default:
		s.set("etcd.data.dir", path.Join(strings.TrimSpace(logDir), config.EtcdInLogDir), "on the volume of the records")
	}
}

func isBelow(name, dir string) bool { return strings.HasPrefix(path.Clean(name)+"/", dir+"/") }

func (in container) mountedLogDir() string {
	for _, dir := range kafkaLogDirs {
		// A mount at /tmp or /var is mostly memory, for a file system that is read-only.
		if slices.ContainsFunc(in.mounts, func(m string) bool {
			return isBelow(dir, m) && (strings.Contains(m, "kafka") || m == dir || m == "/bitnami")
		}) {
			return dir
		}
	}
	return ""
}

// placeWeb opens the console to the network if Kafka's protocol is open to it anyway. Kafka's images do not use its
// port, so a container that shares its network with another server must start without it.
func (s *sources) placeWeb(c *config.Broker, in container) {
	isOpen := !c.Authorizer.Enabled && slices.ContainsFunc(c.Listeners, func(l config.Endpoint) bool {
		return l.Protocol == "PLAINTEXT" && !isLoopback(l.Address())
	})
	const port = "8080"
	switch isOwn := slices.ContainsFunc(c.Listeners, func(l config.Endpoint) bool { return fmt.Sprint(l.Port) == port }); {
	case isOwn || !in.isFree(":"+port):
		s.set("web.listen", "127.0.0.1:0", "because port "+port+" is in use")
	case isOpen:
		s.set("web.listen", "0.0.0.0:"+port, "because a listener needs no authentication either")
	}
}

// Announce prints the lines of Kafka's log for which the modules of Testcontainers wait.
func Announce(w io.Writer, c *config.Broker) {
	id := max(c.ID, 0) // a generated id is not known here
	fmt.Fprintf(w, "[BrokerLifecycleManager id=%d] Transitioning from RECOVERY to RUNNING (klamm is ready)\n", id)
	fmt.Fprintf(w, "[KafkaServer id=%d] started (klamm is ready)\n", id)
	fmt.Fprintf(w, "[KafkaRaftServer nodeId=%d] Kafka Server started (klamm is ready)\n", id)
}
