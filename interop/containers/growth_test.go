//go:build interop

package containers

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// The steps are those of "Add a broker" in docs/guide/maintenance.md.
func TestAClusterThatBeganWithOneHostSurvivesItsLoss(t *testing.T) {
	old := testcluster.Releases[testcluster.LastRelease].Build(t)
	m, dir := newMachines(t, testcluster.Klamm), filepath.Join(t.TempDir(), "prod")
	start := func(i int) {
		m.boxes = append(m.boxes, run(t, m.specs[i]))
	}
	m.initCluster(old, dir, "kafka1")
	start(0)
	m.boxes[0].awaitLog(t, "is ready after")
	m.klamm(0, "topic", "create", "orders", "-p", fmt.Sprint(partitions))
	app := startApplication(t, m.clientOptions()...)

	m.initCluster(testcluster.Klamm, dir, machineNames...)
	start(1)
	start(2)
	m.boxes[0].stop(syscall.SIGTERM)
	m.boxes[0] = run(t, m.specs[0])
	for _, box := range m.boxes {
		box.awaitLog(t, "is ready after")
	}
	m.klamm(0, "cluster", "balance", "--replication-factor", "3", "--wait", "--yes")
	m.boxes[0].await(t, "three brokers have the offsets and the metadata", func() error {
		members, offsets := m.klamm(0, "cluster", "members"), m.klamm(0, "topic", "describe", "__consumer_offsets")
		if strings.Count(members, " runs ") != 3 || strings.Contains(members, "learner") || !strings.Contains(offsets, "replication factor 3") {
			return errors.New(members + offsets)
		}
		return nil
	})
	m.klamm(0, "cluster", "health", "--wait", "--timeout", patience.String())

	m.boxes[0].stop(syscall.SIGKILL)
	app.finish(func() string { return m.klamm(1, "cluster", "version") })
}
