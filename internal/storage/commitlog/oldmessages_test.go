package commitlog

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// oldSegment returns records as Kafka stored them with log.message.format.version=0.10 or 0.8.
func oldSegment(t *testing.T, magic int8, codec record.Codec, from, to int64) (raw []byte) {
	t.Helper()
	for at := from; at < to; at += 5 {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: at, Compression: record.Compression{Codec: codec}})
		for o := at; o < min(at+5, to); o++ {
			if o%7 != 3 { // compaction has removed the others
				b.AppendAt(o, nowMs, []byte("key"), fmt.Appendf(nil, "value %d", o))
			}
		}
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		tail := make([]byte, 4096) // a batch that is cut off, which leaves room for all messages
		tail[10], tail[11], tail[16] = 0xff, 0xff, 2
		set, _, err := record.ToMessageSet(append(batch, tail...), magic, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		raw = append(raw, set...)
	}
	return raw
}

// Recovery took such messages for damaged ones and removed them from the log.
func TestALogWithMessagesFromBeforeKafka011IsConverted(t *testing.T) {
	want := written{}
	for o := range int64(40) {
		if o%7 != 3 || o >= 30 {
			want[o] = fmt.Sprintf("value %d", o)
		}
	}
	for _, magic := range []int8{0, 1} {
		for _, codec := range []record.Codec{record.None, record.Gzip, record.LZ4} {
			for _, clean := range []bool{true, false} {
				name := fmt.Sprintf("magic %d, codec %v, clean stop %v", magic, codec, clean)
				disk := vfs.NewMem()
				newer := record.NewBuilder(record.BuilderOptions{BaseOffset: 30})
				for o := int64(30); o < 40; o++ {
					newer.Append(nowMs, nil, fmt.Appendf(nil, "value %d", o))
				}
				batch, err := newer.Build()
				if err != nil {
					t.Fatal(err)
				}
				files := map[string][]byte{
					"t-0/" + logfile.Name(0, logfile.LogSuffix):  oldSegment(t, magic, codec, 0, 20),
					"t-0/" + logfile.Name(20, logfile.LogSuffix): append(oldSegment(t, magic, codec, 20, 30), batch...),
					logfile.Meta: logfile.MetaProperties{ClusterID: "test-cluster", BrokerID: 1}.Encode(time.Now()),
				}
				if clean {
					files[logfile.CleanShutdown] = nil
				}
				if err := disk.Mkdir("t-0", vfs.DirPerm); err != nil {
					t.Fatal(err)
				}
				for name, data := range files {
					if err := vfs.WriteFile(disk, name, data); err != nil {
						t.Fatal(err)
					}
				}
				b := newBroker(t, disk)
				b.opts.Log = quiet
				for round := range 2 {
					l := b.open().log("t", 0)
					if got := stored(t, name, l); !maps.Equal(got, want) || l.LogEndOffset() != 40 {
						t.Fatalf("%s, start %d: the log ends at %d and has %v", name, round, l.LogEndOffset(), got)
					}
					b.close()
				}
			}
		}
	}
}

// A follower could not copy such a log from a Kafka broker.
func TestAFollowerConvertsOldMessages(t *testing.T) {
	b := newBroker(t)
	b.opts.Log = quiet
	l := b.open().log("t", 0)
	raw := oldSegment(t, 1, record.None, 0, 12)
	if _, err := l.AppendAsFollower(raw[:len(raw)-5]); err != nil || l.LogEndOffset() != 10 {
		t.Fatalf("the log ends at %d, %v", l.LogEndOffset(), err)
	}
	if got := stored(t, "after a fetch", l); len(got) != 9 || got[9] != "value 9" {
		t.Errorf("the log has %v", got)
	}
}
