package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// A register of a later release was called damaged and replaced, and the broker doubted its logs.
func TestAStartRefusesFilesOfALaterRelease(t *testing.T) {
	const begin = "begin 2 with other fields"
	for name, text := range map[string]string{
		logfile.Replicas:      fmt.Sprintf("%08x %s\n", crc32.Checksum([]byte(begin), castagnoli), begin),
		logfile.Store:         "version 2\n",
		logfile.Session:       "version 2\n",
		logfile.Retention:     `{"version":2}`,
		logfile.Audit:         `{"version":2}` + "\n{}\n",
		logfile.CleanShutdown: `{"version":0,"brokerEpoch":-1,"klammVersion":2}`,
		"t-0.v2_a-delete":     "",
	} {
		t.Run(name, func(t *testing.T) {
			b := newWitnessed(t, vfs.NewMem(), vfs.NewMem())
			b.written()
			b.close()
			if err := vfs.WriteFile(b.dirs[1], name, []byte(text)); err != nil {
				t.Fatal(err)
			}
			first, _ := vfs.ReadFile(b.dirs[0], logfile.Replicas)
			o := b.options()
			o.Dirs = []DirSpec{{Path: "/a", FS: b.dirs[0]}, {Path: "/b", FS: b.dirs[1]}}
			_, err := Open(t.Context(), o)
			var later *logfile.VersionError
			if !errors.As(err, &later) || *later != (logfile.VersionError{File: "/b/" + name, Version: 2}) {
				t.Errorf("the start ends with %v", err)
			}
			if data, err := vfs.ReadFile(b.dirs[1], name); err != nil || string(data) != text {
				t.Errorf("the file has %q, %v", data, err)
			}
			if after, _ := vfs.ReadFile(b.dirs[0], logfile.Replicas); !bytes.Equal(first, after) {
				t.Error("the other log dir has changed")
			}
		})
	}
}

func TestAPartitionWithAFileOfALaterReleaseIsOffline(t *testing.T) {
	for _, name := range []string{logfile.SegmentListName(0), logfile.TxnSummaries} {
		b := newWitnessed(t)
		b.written()
		b.close()
		const text = "version 2\n"
		if err := vfs.WriteFile(b.dirs[0], "t-0/"+name, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if _, err := b.start().again("t", 0); err == nil || !strings.Contains(err.Error(), name+" has version 2") {
			t.Errorf("%s: %v", name, err)
		}
		b.close()
		if data, err := vfs.ReadFile(b.dirs[0], "t-0/"+name); err != nil || string(data) != text {
			t.Errorf("%s has %q, %v", name, data, err)
		}
	}
}

// The link was skipped without a word. The replica counted as lost, and could not be created again.
func TestAStartRefusesAPartitionThatIsASymbolicLink(t *testing.T) {
	dir := t.TempDir()
	o := newBroker(t).options()
	open := func(link string) error {
		if err := os.Symlink(t.TempDir(), filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
		o.Dirs = OpenDirs(vfs.OSDisks{}, []string{dir})
		m, err := Open(t.Context(), o)
		if err != nil {
			return err
		}
		return m.Close(t.Context())
	}
	if err := open("backups"); err != nil {
		t.Errorf("another link: %v", err)
	}
	if err := open("t-0"); err == nil || !strings.Contains(err.Error(), filepath.Join(dir, "t-0")+" is a symbolic link") {
		t.Errorf("the start ends with %v", err)
	}
}
