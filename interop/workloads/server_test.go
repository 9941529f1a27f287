//go:build interop

package workloads

import (
	"crypto/tls"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// server is one broker, klamm or Kafka, with a limit for its memory and otherwise the settings of a single broker.
type server struct {
	*testing.T
	kafka  bool
	memory int         // MiB of the process; Kafka's heap gets three quarters
	tls    *tls.Config // of clients; nil for plain text
	broker *testcluster.Broker
}

func startServer(t *testing.T, kafka bool, memory int, w workload) *server {
	b := testcluster.NewBroker(t, "broker.id=1", "web.listen=", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
	b.Set(w.settings...)
	b.Env = []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", memory)}
	s := &server{T: t, kafka: kafka, memory: memory, broker: b}
	if w.tls {
		ca := testcluster.NewCA(t)
		s.tls = ca.Client()
		b.Set("listeners=SSL://"+b.Addr+",PLAINTEXT://"+testport.Address(t), "ssl.keystore.type=PEM",
			"ssl.keystore.location="+ca.Issue("broker", testport.Host).KeyStore)
	}
	if kafka {
		b.Program, b.JVM = testcluster.Kafka3, []string{fmt.Sprintf("-Xmx%dm", memory*3/4)}
		b.Set(w.forKafka...)
		b.Set("zookeeper.connect=" + testcluster.StartZooKeeper(t).Addr)
	}
	s.start()
	return s
}

func (s *server) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// start starts the broker, and waits until it names itself to clients.
func (s *server) start() {
	s.broker.Launch()
	c := s.client()
	defer c.Close()
	s.must(patiently(s.Context(), func() error {
		if !s.broker.Running() {
			return fmt.Errorf("the broker has ended: %v", s.broker.Cmd.ProcessState)
		}
		req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} // kadm would repeat its first answer
		if m, err := req.RequestWith(s.Context(), c.Client); err != nil || len(m.Brokers) == 0 || m.ControllerID < 0 {
			return errNotYet
		}
		return nil
	}))
}

func (s *server) restart() {
	s.checkMemory()
	s.broker.Stop()
	s.start()
}

var peakMemory = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// checkMemory fails if klamm has ever had more memory than its limit, at which a container would end it.
func (s *server) checkMemory() {
	s.Helper()
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.broker.Pid()))
	m := peakMemory.FindSubmatch(status)
	if m == nil {
		s.Fatal("the broker has ended")
	}
	kib, _ := strconv.Atoi(string(m[1]))
	if s.Logf("the broker has used at most %d MiB", kib>>10); !s.kafka && kib>>10 > s.memory {
		s.Errorf("that is more than its %d MiB", s.memory)
	}
}
