package migrate

import (
	"bytes"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/testkit/fuzz"
)

// FuzzBackups reads its input as a backup, and restores it as a node of a backup with a correct checksum.
func FuzzBackups(f *testing.F) {
	fileWith := func(t testing.TB, path string, data []byte) []byte {
		var file bytes.Buffer
		if err := (Backup{Tree: Tree{Nodes: []coord.Node{{Path: path, Data: data}}}}).Write(&file); err != nil {
			t.Fatal(err)
		}
		return file.Bytes()
	}
	f.Add("/brokers/ids/1", fileWith(f, coord.BrokerSequencePath, []byte("1")))
	f.Add("/brokers/topics/t", []byte(`{"partitions":{"0":[0,2,1],"1":[]},"version":3}`))
	f.Add("/brokers/topics/t/partitions/0/state", []byte(`{"controller_epoch":1,"leader":0,"version":1,"leader_epoch":0,"isr":[0,2]}`))
	f.Add("/kafka-acl/Group/gr\xfcn", []byte{})
	f.Add(coord.ControllerEpochPath, []byte("7"))
	f.Add(coord.ProducerIDBlockPath, coord.EncodeProducerIDBlock(coord.ProducerIDBlock{}))
	f.Fuzz(func(t *testing.T, path string, data []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(path)+len(data))
		_, _ = ReadBackup(bytes.NewReader(data))
		coord.ParseBrokerPath(path)
		if !coord.ValidPath(path) {
			return
		}
		b, err := ReadBackup(bytes.NewReader(fileWith(t, path, data)))
		if err != nil || b.Tree.Nodes[0].Path != path || !bytes.Equal(b.Tree.Nodes[0].Data, data) {
			t.Fatalf("the backup returns %+v: %v", b.Tree.Nodes, err)
		}
		_, _ = b.Restorable()
	})
}
