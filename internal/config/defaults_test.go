package config

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
)

// machineWith returns a machine that has the files, with a generated broker id in each.
// /mnt/disk is a volume of its own.
func machineWith(files ...string) machine {
	onDisk := func(dir string) bool { return strings.HasPrefix(dir+"/", "/mnt/disk/") }
	return machine{
		exists: func(path string) bool { return slices.Contains(files, path) },
		read: func(path string) (string, error) {
			if !slices.Contains(files, path) {
				return "", fs.ErrNotExist
			}
			return "broker.id=1001", nil
		},
		sameVolume: func(a, b string) bool { return onDisk(a) == onDisk(b) },
	}
}

func placesOf(b *Broker) string {
	return fmt.Sprint(b.ID, " ", b.Listeners[0], " ", b.LogDirs[0], " ", b.EtcdDataDir, " ", b.GroupInitialRebalanceDelay)
}

func TestAFileChangesOnlyWhatItNames(t *testing.T) {
	const local, kafkas = "1 PLAINTEXT://127.0.0.1:9092 ", "PLAINTEXT://:9092 klamm-data/log klamm-data/etcd 3s"
	for _, c := range []struct {
		file  string
		files []string
		want  string
	}{
		{"log.retention.hours=720", nil, placesOf(Default())},
		{"", []string{"klamm-data/log/meta.properties", "klamm-data/etcd/member"}, "-" + placesOf(Default())}, // it has the id
		{"log.dirs=klamm-data/log/", nil, local + "klamm-data/log/ klamm-data/etcd 0s"},
		{"log.dirs=/srv/log", []string{"/tmp/kafka-logs/meta.properties"}, local + "/srv/log /srv/log-etcd 0s"},
		{"log.dir=/srv/log", nil, local + "/srv/log /srv/log-etcd 0s"},
		{"log.dirs=/mnt/disk/log", nil, local + "/mnt/disk/log /mnt/disk/log-etcd 0s"},
		{"log.dirs=/mnt/disk", nil, local + "/mnt/disk /mnt/disk/__cluster_metadata 0s"},
		{"log.dirs=/srv/log", []string{"/srv/log/__cluster_metadata/member"}, local + "/srv/log /srv/log/__cluster_metadata 0s"},
		{"log.dirs=klamm-data/log", []string{"klamm-data/log-etcd/member"}, local + "klamm-data/log klamm-data/log-etcd 0s"},
		{"advertised.listeners=PLAINTEXT://kafka1:9092", nil, "1 " + kafkas},
		{"zookeeper.connect=zk:2181", nil, "-1 " + kafkas},
		{"broker.id=2\netcd.cluster=2@kafka2:2380", nil, "2 " + kafkas},
	} {
		b, _, err := load(write(t, c.file), nil, nil, machineWith(c.files...))
		if err != nil {
			t.Errorf("%q: %v", c.file, err)
		} else if got := placesOf(b); got != c.want {
			t.Errorf("%q: got %s, want %s", c.file, got, c.want)
		}
	}
	b, _, err := load("", []string{"log.dirs=/mnt/disk"}, nil, machineWith())
	if err != nil || b.EtcdDataDir != "/mnt/disk/__cluster_metadata" {
		t.Errorf("without a file: %+v, %v", b, err)
	}
}

func TestABrokerWithDataInAFormerPlaceGetsItsLines(t *testing.T) {
	inTmp := []string{"/tmp/kafka-logs/meta.properties", "/tmp/kafka-logs-etcd/member", "klamm-data/log/meta.properties"}
	for _, c := range []struct {
		file  string
		files []string
		want  string
	}{
		{"log.retention.hours=720", inTmp, "-1 PLAINTEXT://:9092 /tmp/kafka-logs /tmp/kafka-logs-etcd"},
		{"node.id=1\nprocess.roles=broker,controller", inTmp, "1 PLAINTEXT://:9092 /tmp/kafka-logs /tmp/kafka-logs-etcd"},
		{"broker.id=3\nzookeeper.connect=zk:2181", inTmp[:1], "3 PLAINTEXT://:9092 /tmp/kafka-logs"},
		{"listeners=PLAINTEXT://:1\nlog.dirs=/mnt/disk", []string{"/mnt/disk-etcd/member"}, "1 PLAINTEXT://:1 /mnt/disk /mnt/disk-etcd"},
	} {
		_, _, err := load(write(t, c.file), nil, nil, machineWith(c.files...))
		faults, ok := errors.AsType[*Faults](err)
		if !ok {
			t.Errorf("%q: got %v, want faults", c.file, err)
			continue
		}
		b, _, err := load(write(t, c.file+"\n"+strings.Join(faults.Lines(), "\n")), nil, nil, machineWith(c.files...))
		if err != nil {
			t.Errorf("%q with %q: %v", c.file, faults.Lines(), err)
		} else if got := placesOf(b); !strings.HasPrefix(got, c.want+" ") {
			t.Errorf("%q with %q: got %s, want %s", c.file, faults.Lines(), got, c.want)
		}
	}
}

func TestAdviceNamesTheLinesThatAFileMayNeed(t *testing.T) {
	const three = "broker.id=1\netcd.cluster=1@a:2380,2@b:2380,3@c:2380\n"
	for file, want := range map[string]string{
		"log.dirs=/srv/log":                      "add listeners=PLAINTEXT://:9092",
		"listeners=PLAINTEXT://127.0.0.1:9092":   "",
		three:                                    "",
		three + "default.replication.factor = 1": "remove default.replication.factor=1",
	} {
		b, _, err := load(write(t, file), nil, nil, machineWith())
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(b.Advice(), "\n"); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", file, got, want)
		}
	}
}
