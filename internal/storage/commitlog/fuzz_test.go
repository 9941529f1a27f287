package commitlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/testkit/fuzz"
)

func FuzzDecodeOffsets(f *testing.F) {
	f.Add([]byte("0\n1\nt_a 0 0\n"))
	f.Add([]byte("0\n2\na 1 5\nb.c 0 -1"))
	f.Add([]byte("1\n0\n"))
	f.Add([]byte("0\n99999999999\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(b))
		got, err := logfile.DecodeOffsets(b)
		if err != nil {
			return
		}
		again, err := logfile.DecodeOffsets(logfile.EncodeOffsets(got))
		if err != nil || !cmp.Equal(got, again) {
			t.Errorf("%v, again %v, %v", got, again, err)
		}
	})
}

func FuzzDecodeEpochs(f *testing.F) {
	f.Add([]byte("0\n2\n0 0\n3 17\n"))
	f.Add([]byte("0\n1\n-1 0\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(b))
		got, err := logfile.DecodeEpochs(b)
		if err != nil {
			return
		}
		again, err := logfile.DecodeEpochs(logfile.EncodeEpochs(got))
		if err != nil || len(again) != len(got) {
			t.Errorf("%v, again %v, %v", got, again, err)
		}
	})
}

func FuzzDecodeMeta(f *testing.F) {
	f.Add([]byte("#\n#date\nbroker.id=0\nversion=0\ncluster.id=x\n"))
	f.Add([]byte("version: 0\ntopic_id: iXSowKrDRC-SdTPijpkHgQ"))
	f.Add([]byte("begin 1 a - b whole\nboot c\nmarks 1\n+ iXSowKrDRC-SdTPijpkHgQ 0 t"))
	f.Add([]byte(testID.String() + " 0 0:10 5:20"))
	f.Fuzz(func(t *testing.T, b []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(b))
		_, _ = logfile.DecodeMeta(b)
		var checked []byte // random changes would never pass the checksums
		for line := range strings.SplitSeq(string(b), "\n") {
			checked = fmt.Appendf(checked, "%08x %s\n", crc32.Checksum([]byte(line), castagnoli), line)
		}
		for _, data := range [][]byte{b, checked} {
			logfile.DecodeRegister(data)
			logfile.DecodeSegmentList(testID, 0, data)
		}
		if id, err := logfile.DecodePartitionMeta(b); err == nil && !id.IsZero() {
			again, err := logfile.DecodePartitionMeta(logfile.EncodePartitionMeta(id))
			if err != nil || again != id {
				t.Errorf("%s, again %s, %v", id, again, err)
			}
		}
	})
}

// FuzzIndexAndSegmentFiles opens a partition's directory with arbitrary bytes. It must open or be refused, and reads
// must not go beyond the files.
func FuzzIndexAndSegmentFiles(f *testing.F) {
	good := batchOf(3, 20, 1000)
	f.Add([]byte{}, []byte{}, good, true)
	f.Add([]byte{0, 0, 0, 2, 0, 0, 0, 0}, []byte{0, 0, 0, 0, 0, 0, 3, 232, 0, 0, 0, 2}, good, true)
	f.Add([]byte{0, 0, 0, 2, 0, 0, 0, 200}, []byte{}, append(good, good[:40]...), false)
	f.Fuzz(func(t *testing.T, index, timeIndex, log []byte, clean bool) {
		fuzz.LimitAllocations(t, fuzz.Small, len(index)+len(timeIndex)+len(log))
		m := vfs.NewMem()
		if err := m.Mkdir("t-0", vfs.DirPerm); err != nil {
			t.Fatal(err)
		}
		log = bytes.Clone(log)
		if b, _, err := record.NextBatch(log); err == nil { // random changes would never pass the checksum
			binary.BigEndian.PutUint32(b.Raw[17:], crc32.Checksum(b.Raw[21:], castagnoli))
		}
		files := map[string][]byte{logfile.IndexSuffix: index, logfile.TimeIndexSuffix: timeIndex, logfile.LogSuffix: log}
		for suffix, data := range files {
			if err := vfs.WriteFile(m, "t-0/"+logfile.Name(0, suffix), data); err != nil {
				t.Fatal(err)
			}
		}
		if clean {
			if err := vfs.WriteFile(m, logfile.CleanShutdown, nil); err != nil {
				t.Fatal(err)
			}
		}
		b := newBroker(t, m)
		b.opts.Log = quiet
		b.open()
		l := b.log("t", 0)
		end := l.LogEndOffset()
		for _, offset := range []int64{l.LogStartOffset(), end / 2, end} {
			r, err := l.Read(offset, ReadOptions{MaxBytes: 1 << 20, Isolation: LogEnd, MinOneMessage: true})
			if err != nil {
				if c := Code(err); c != cluster.OffsetOutOfRange && c != cluster.CorruptMessage && c != cluster.UnsupportedForMessageFormat {
					t.Errorf("read %d of %d: %v", offset, end, err)
				}
				continue
			}
			if r.Records.Len() > len(log) {
				t.Errorf("%d bytes of %d", r.Records.Len(), len(log))
			}
			r.Records.Release()
		}
	})
}

func TestFilesAreKafkasByteForByte(t *testing.T) {
	got := string(logfile.EncodeOffsets(map[cluster.TopicPartition]int64{tp("t3", 2): 0, tp("t3", 0): 5, tp("a_b", 1): 1 << 40}))
	if want := "0\n3\na_b 1 1099511627776\nt3 0 5\nt3 2 0\n"; got != want {
		t.Errorf("checkpoint %q, want %q", got, want)
	}
	if got, want := string(logfile.EncodeEpochs([]logfile.EpochStart{{Epoch: 0, Start: 0}, {Epoch: 4, Start: 17}})), "0\n2\n0 0\n4 17\n"; got != want {
		t.Errorf("epochs %q, want %q", got, want)
	}
	id, err := cluster.ParseTopicID("iXSowKrDRC-SdTPijpkHgQ")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(logfile.EncodePartitionMeta(id)), "version: 0\ntopic_id: iXSowKrDRC-SdTPijpkHgQ"; got != want {
		t.Errorf("partition.metadata %q, want %q", got, want)
	}
	for in, want := range map[string]string{
		"x\n":               "line 1: unknown version \"x\"",
		"0\n":               "<nil>",
		"0\n2\na 0 1\n":     "expected 2 entries, found 1",
		"0\n1\na 0\n":       "line 3: \"a 0\" has 2 fields, not 3",
		"0\n1\na 0 x\n":     "line 3: \"x\" is not an offset",
		"0\n1\na 0 1\n\n":   "expected 1 entries, found 2",
		"0\nmany\na 0 1\n":  "line 2: \"many\" is not a number of entries",
		"0\n1\na\t0   17\n": "<nil>",
		"":                  "<nil>",
	} {
		_, err := logfile.DecodeOffsets([]byte(in))
		if got := "<nil>"; err != nil {
			got = err.Error()
			if got != want {
				t.Errorf("%q: %s, want %s", in, got, want)
			}
		} else if want != got {
			t.Errorf("%q: no error, want %s", in, want)
		}
	}
}
