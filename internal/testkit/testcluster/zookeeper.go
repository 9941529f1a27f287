package testcluster

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testport"
)

// ZooKeeper is a node that runs a ZooKeeper server. Its sessions last from one second to ten minutes.
type ZooKeeper struct {
	*Node
	Addr     string
	Data     string   // its dataDir
	Jars     string   // by default those of Kafka3
	Settings []string // the lines of zoo.cfg
	JVM      []string // more options
}

// NewEnsemble prepares n servers. One alone is standalone.
func NewEnsemble(t testing.TB, n int) []*ZooKeeper {
	t.Helper()
	var members []string
	for id := 1; n > 1 && id <= n; id++ {
		members = append(members, fmt.Sprintf("server.%d=%s:%d", id, testport.Address(t), testport.Number(t)))
	}
	var servers []*ZooKeeper
	for id := 1; id <= n; id++ {
		z := &ZooKeeper{Node: NewNode(t, fmt.Sprint("ZooKeeper ", id)), Addr: testport.Address(t), Jars: Jars(t, Kafka3)}
		z.Data = filepath.Dir(z.Write("data/myid", strconv.Itoa(id)))
		host, port, _ := net.SplitHostPort(z.Addr)
		z.Settings = append([]string{
			"dataDir=" + z.Data, "clientPortAddress=" + host, "clientPort=" + port, "maxClientCnxns=0",
			"tickTime=500", "initLimit=20", "syncLimit=10", "maxSessionTimeout=600000", "admin.enableServer=false",
		}, members...)
		servers = append(servers, z)
	}
	return servers
}

// StartZooKeeper starts a standalone server.
func StartZooKeeper(t testing.TB) *ZooKeeper {
	t.Helper()
	z := NewEnsemble(t, 1)[0]
	z.Start()
	return z
}

// Launch starts the server, and does not wait for it.
func (z *ZooKeeper) Launch() {
	z.t.Helper()
	const class = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
	z.ExecJava(z.Jars, append(slices.Clone(z.JVM), class, z.Write("zoo.cfg", z.Settings...))...)
}

// Start starts the server, and waits until it serves. It accepts connections earlier, and then closes them.
func (z *ZooKeeper) Start() {
	z.t.Helper()
	z.Launch()
	z.Await("ZooKeeper serves", func() (bool, string) { return z.Mode() != "", "no response to srvr" })
}

// Mode returns the role of the server: leader, follower or standalone; "" if it does not serve.
func (z *ZooKeeper) Mode() string {
	conn, err := net.Dial("tcp", z.Addr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Second)) // during its start it may leave a connection open for ever
	_, _ = io.WriteString(conn, "srvr")
	status, _ := io.ReadAll(conn)
	_, mode, _ := strings.Cut(string(status), "Mode: ")
	mode, _, _ = strings.Cut(mode, "\n")
	return mode
}
