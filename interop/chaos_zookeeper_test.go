//go:build interop

package interop

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/interop/jvm"
	"klamm/interop/process"
)

// zooKeeper is the server with the brokers' state.
type zooKeeper struct {
	t    *testing.T
	dir  string
	addr string
	cmd  *exec.Cmd
}

func startZooKeeper(t *testing.T) *zooKeeper {
	t.Helper()
	z := &zooKeeper{t: t, dir: t.TempDir(), addr: process.ReserveAddress(t)}
	_, port, _ := net.SplitHostPort(z.addr)
	conf := fmt.Sprintf("tickTime=500\ndataDir=%s\nclientPort=%s\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nmaxSessionTimeout=600000\nadmin.enableServer=false\n", z.data(), port)
	if err := os.WriteFile(z.conf(), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	z.start()
	t.Cleanup(z.stop)
	return z
}

func (z *zooKeeper) data() string { return filepath.Join(z.dir, "data") }
func (z *zooKeeper) conf() string { return filepath.Join(z.dir, "zoo.cfg") }

func (z *zooKeeper) start() {
	z.t.Helper()
	z.cmd = exec.Command("java", append(jvm.Options(env(z.t, "KAFKA_JARS_3_9_1")), "-Xmx192M", "org.apache.zookeeper.server.quorum.QuorumPeerMain", z.conf())...)
	z.cmd.Dir, z.cmd.Env = z.dir, process.Env()
	if err := z.cmd.Start(); err != nil {
		z.t.Fatal(err)
	}
	// It accepts connections before it has read its data, and then closes them.
	eventually(z.t, 60*time.Second, "ZooKeeper serves", func() (bool, string) {
		conn, err := net.Dial("tcp", z.addr)
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(2 * time.Second)) // during its start it may leave a connection open for ever
		_, _ = conn.Write([]byte("srvr"))
		status, err := io.ReadAll(conn)
		return strings.Contains(string(status), "Mode: standalone"), fmt.Sprintf("%q, %v", status, err)
	})
}

func (z *zooKeeper) stop() {
	_ = z.cmd.Process.Kill()
	_ = z.cmd.Wait()
}

func (z *zooKeeper) save(dir string) {
	z.t.Helper()
	z.stop()
	replaceDir(z.t, dir, z.data())
	z.start()
}

func (z *zooKeeper) restore(dir string) {
	z.t.Helper()
	z.stop()
	replaceDir(z.t, z.data(), dir)
	z.start()
}
