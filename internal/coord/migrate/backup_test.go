package migrate

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

func TestADamagedBackupIsRefused(t *testing.T) {
	s := memstore.New().Client()
	stopped(t, s)
	b, err := TakeBackup(t.Context(), s, "a store")
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := b.Write(&file); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadBackup(bytes.NewReader(file.Bytes())); err != nil || got.Tree.Checksum() != b.Tree.Checksum() || got.ClusterID != "wpMVfTiOSKGq3eACY1zEjA" {
		t.Fatalf("read back %+v, %v", got.ClusterID, err)
	}
	lines := strings.SplitAfter(file.String(), "\n")
	for name, text := range map[string]string{
		"it ends after": file.String()[:file.Len()/2],
		"is damaged":    strings.Replace(file.String(), `"path":"/foreign"`, `"path":"/foreigm"`, 1),
		"were written":  strings.Join(append(lines[:5:5], lines[6:]...), ""),
		"not a backup":  "{}",
	} {
		if _, err := ReadBackup(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%v, want %q", err, name)
		}
	}
}

func TestARestoredStateExceedsTheEpochsAndIDsUsedSince(t *testing.T) {
	s := memstore.New().Client()
	stopped(t, s)
	state := coord.PartitionsPath("t0") + "/0/state"
	if _, err := s.Multi(t.Context(), coord.Set(state, []byte(`{"controller_epoch":7,"leader":1,"version":1,"leader_epoch":3,"isr":[1]}`), coord.AnyVersion),
		coord.Set(coord.ProducerIDBlockPath, []byte(`{"version":1,"broker":1,"block_start":"1000","block_end":"1999"}`), coord.AnyVersion)); err != nil {
		t.Fatal(err)
	}
	b, err := TakeBackup(t.Context(), s, "")
	if err != nil {
		t.Fatal(err)
	}
	tree, err := b.Restorable()
	if err != nil {
		t.Fatal(err)
	}
	to := memstore.New().Client()
	if _, err := Copy(t.Context(), tree, to, nil); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		state:                     `{"controller_epoch":7,"leader":1,"version":1,"leader_epoch":1000003,"isr":[1],"klamm_restored":true}`,
		coord.ControllerEpochPath: "1000007",
		coord.ProducerIDBlockPath: `{"version":1,"broker":1,"block_start":"1000000001000","block_end":"1000000001999"}`,
	} {
		if n, err := to.Get(t.Context(), path); err != nil || string(n.Data) != want {
			t.Errorf("%s: %s, %v; want %s", path, n.Data, err, want)
		}
	}
	tree.Nodes = slices.DeleteFunc(b.Tree.Nodes, func(n coord.Node) bool { return n.Path == state })
	if tree, err = (Backup{Tree: tree}).Restorable(); err != nil {
		t.Fatal(err)
	}
	for _, n := range tree.Nodes {
		lost, err := coord.DecodePartitionState(n.Data, 0)
		if n.Path == state && (err != nil || !lost.Restored || lost.LeaderEpoch < 1_000_000) {
			t.Errorf("the state that was missing in the backup: %s", n.Data)
		}
	}
	if !slices.ContainsFunc(tree.Nodes, func(n coord.Node) bool { return n.Path == state && len(n.Data) > 0 }) {
		t.Errorf("nothing takes the place of %s, which was missing in the backup", state)
	}
	if _, err := to.Get(t.Context(), coord.RestoredPath); err != nil {
		t.Errorf("the restored store does not say that it is one: %v", err)
	}
}
