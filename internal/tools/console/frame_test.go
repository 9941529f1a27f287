package console

import (
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

func TestADeadBrokerOfDevCountsWithoutReplicas(t *testing.T) {
	f := frame{Cluster: ops.Cluster{Brokers: klammapi.Brokers{1, 2}}, Dev: make([]devcontrol.Broker, 3)}
	if got := f.Brokers(); got != "2 of 3 brokers up" {
		t.Error(got)
	}
}

func TestAFindingAboutTheBackupLeadsToIt(t *testing.T) {
	if got := linked([]finding.Finding{{Code: "backup-late", Subject: "cluster"}})[0]; got.Act != "Undo and backup" {
		t.Errorf("%q leads to %s", got.Act, got.Link)
	}
}

func TestAChangeOfSettingsHasReadableValues(t *testing.T) {
	var w wayRow
	w.Kind, w.What = "settings", "set log.retention.ms=259200000 of brokers"
	if got := w.Change(); got != "set log.retention.ms=3 days of brokers" {
		t.Error(got)
	}
}
