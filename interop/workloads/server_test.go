//go:build interop

package workloads

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"klamm/interop/jvm"
	"klamm/interop/process"
)

var klammBinary string

func TestMain(m *testing.M) { process.Main(m, "../../cmd/klamm", &klammBinary) }

// server is one broker, klamm or Kafka, with a limit for its memory and otherwise the settings of a single broker.
type server struct {
	*testing.T
	kafka  bool
	memory int // MiB of the process; Kafka's heap gets three quarters
	dir    string
	addr   string
	tls    *tls.Config // of clients; nil for plain text
	broker process.Process
}

func startServer(t *testing.T, kafka bool, memory int, w workload) *server {
	s := &server{T: t, kafka: kafka, memory: memory, dir: t.TempDir(), addr: process.ReserveAddress(t)}
	lines := append([]string{
		"broker.id=1", "log.dirs=" + filepath.Join(s.dir, "data"), "listeners=PLAINTEXT://" + s.addr, "group.initial.rebalance.delay.ms=0",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
	}, w.settings...)
	if w.tls {
		lines = append(lines, s.secure()...)
	}
	if kafka {
		zookeeper := process.ReserveAddress(t)
		host, port, _ := net.SplitHostPort(zookeeper)
		conf := s.write("zookeeper.properties", "dataDir="+filepath.Join(s.dir, "zookeeper"), "clientPortAddress="+host, "clientPort="+port, "admin.enableServer=false")
		s.launch("zookeeper.log", s.java(256, "org.apache.zookeeper.server.ZooKeeperServerMain", conf))
		lines = append(lines, "zookeeper.connect="+zookeeper, "zookeeper.connection.timeout.ms=60000")
	} else {
		lines = append(lines, "web.listen=")
	}
	s.write("server.properties", lines...)
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(s.dir, "broker.log"))
			t.Logf("the end of the broker's log:\n%s", log[max(0, len(log)-4000):])
		}
	})
	s.start()
	return s
}

func (s *server) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *server) write(name string, lines ...string) string {
	file := filepath.Join(s.dir, name)
	s.must(os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return file
}

// secure makes a certificate, and returns the settings of a TLS listener with it.
func (s *server) secure() []string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(24 * time.Hour)}
	template.Subject.CommonName = "broker"
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	s.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	certText := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	s.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	s.tls.RootCAs.AppendCertsFromPEM(certText)
	store := s.write("broker.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})), string(certText))
	return []string{
		"listeners=SSL://" + s.addr + ",PLAINTEXT://" + process.ReserveAddress(s.T), "ssl.keystore.type=PEM", "ssl.keystore.location=" + store,
	}
}

func (s *server) java(heap int, args ...string) *exec.Cmd {
	log4j := s.write("log4j.properties", "log4j.rootLogger=WARN, out", "log4j.appender.out=org.apache.log4j.ConsoleAppender",
		"log4j.appender.out.layout=org.apache.log4j.SimpleLayout")
	options := append(jvm.Options(jvm.Jars(s, "3.9.1")), fmt.Sprintf("-Xmx%dm", heap), "-XX:+ExitOnOutOfMemoryError", "-Dlog4j.configuration=file:"+log4j)
	return exec.Command("java", append(options, args...)...)
}

func (s *server) launch(log string, cmd *exec.Cmd) process.Process {
	out, err := os.OpenFile(filepath.Join(s.dir, log), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	s.must(err)
	defer out.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, out, out
	cmd.Env = append(process.Env(), fmt.Sprintf("GOMEMLIMIT=%dMiB", s.memory))
	p, err := process.Start(cmd, nil)
	s.must(err)
	s.Cleanup(p.Kill)
	return p
}

// start starts the broker, and waits until it names itself to clients.
func (s *server) start() {
	conf := filepath.Join(s.dir, "server.properties")
	cmd := exec.Command(klammBinary, "serve", conf)
	if s.kafka {
		cmd = s.java(s.memory*3/4, "kafka.Kafka", conf)
	}
	s.broker = s.launch("broker.log", cmd)
	c := s.client()
	defer c.Close()
	s.must(patiently(s.Context(), func() error {
		if !s.broker.Running() {
			return fmt.Errorf("the broker has ended: %v", s.broker.Cmd.ProcessState)
		}
		if m, err := c.admin.BrokerMetadata(s.Context()); err != nil || len(m.Brokers) == 0 || m.Controller < 0 {
			return errNotYet
		}
		return nil
	}))
}

func (s *server) restart() {
	s.checkMemory()
	s.must(s.broker.End(syscall.SIGTERM))
	s.start()
}

var peakMemory = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// checkMemory fails if klamm has ever had more memory than its limit, at which a container would end it.
func (s *server) checkMemory() {
	s.Helper()
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.broker.Cmd.Process.Pid))
	m := peakMemory.FindSubmatch(status)
	if m == nil {
		s.Fatal("the broker has ended")
	}
	kib, _ := strconv.Atoi(string(m[1]))
	if s.Logf("the broker has used at most %d MiB", kib>>10); !s.kafka && kib>>10 > s.memory {
		s.Errorf("that is more than its %d MiB", s.memory)
	}
}
