package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"klamm/internal/config"
	"klamm/internal/testkit/testbroker"
)

// Nothing listens on the advertised port, as in a container that publishes its port under another number.
func TestASingleNodeOfKRaftStartsTwiceFromOneVolume(t *testing.T) {
	dir := t.TempDir()
	cfg, _, err := config.Load("", nil, []string{
		"KAFKA_NODE_ID=2", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_QUORUM_VOTERS=2@localhost:9093", "KAFKA_LOG_DIRS=" + dir,
		"KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9093", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:1", "KLAMM_WEB_LISTEN=127.0.0.1:0",
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) { testbroker.Start(t, cfg) }) // returns when the broker is ready
	}
	if _, err := os.Stat(filepath.Join(dir, config.EtcdInLogDir, "member")); err != nil {
		t.Error(err)
	}
}
