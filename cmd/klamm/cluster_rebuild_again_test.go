package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/node"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testcluster"
)

func TestARestoreThatNeverServedIsRepeatedWithItsDownloads(t *testing.T) {
	t.Parallel()
	t.Run("with its store", func(t *testing.T) { testRepeatedRestore(t, false) })
	t.Run("with an empty store", func(t *testing.T) { testRepeatedRestore(t, true) })
}

func testRepeatedRestore(t *testing.T, emptiesStore bool) {
	dir, backup := t.TempDir(), t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "server.properties")
	check(os.WriteFile(file, fmt.Appendf(nil, "listeners=PLAINTEXT://127.0.0.1:0\nweb.listen=\nlog.dirs=%s/log\n"+
		"etcd.data.dir=%[1]s/etcd\nbucket.url=file://%s\nbucket.interval.ms=100\n", dir, backup), 0o600))
	source, err := archive.Open(dirAsURL(backup), "", "")
	check(err)
	addr, stop := startBroker(t, file)
	var points []*archive.Point
	for n := range 2 {
		wantOutput(t, 0, "1 records", "kafka-producer-perf-test --topic t --num-records 1 --throughput -1 --record-size 9 --bootstrap-server "+addr)
		testcluster.Await(t, "a point has the record", func() (bool, string) {
			p, err := restore.NewestPoint(t.Context(), source, time.Time{})
			points = append(points[:n], p)
			return err == nil && p.Topics["t"].Bytes() > 0 && len(p.Topics["t"].Partitions[0].Extents) > n, fmt.Sprint(err)
		})
	}
	stop()
	check(errors.Join(os.RemoveAll(dir+"/log"), os.RemoveAll(dir+"/etcd")))
	damage := func(n int) { // no list shows it
		check(os.WriteFile(filepath.Join(backup, string(points[1].Topics["t"].Partitions[0].Extents[n].Object)), make([]byte, 1<<16), 0o600))
	}

	damage(1)
	restore := "cluster restore " + backup + " --config " + file
	wantOutput(t, 0, "backup adopt", restore)
	cfg, _, err := config.Load(file, nil, nil)
	check(err)
	err = node.Run(t.Context(), node.Options{Config: cfg, Log: slog.New(slog.DiscardHandler)})
	if !strings.Contains(fmt.Sprint(err), "--skip-damaged") {
		t.Fatal(err)
	}
	damage(0) // the broker must have kept its record
	if emptiesStore {
		check(os.RemoveAll(dir + "/etcd"))
	}
	wantOutput(t, 1, "For another one", fmt.Sprint(restore, " --at ", points[0].Key.Time().UnixMilli()))
	wantOutput(t, 0, "That restore is resumed", restore+" --skip-damaged")
	addr, stop = startBroker(t, file)
	wantOutput(t, 0, "total of 1 messages", "kafka-console-consumer --topic t --partition 0 --offset 0 --max-messages 1 --timeout-ms 60000 --bootstrap-server "+addr)
	stop()
	wantOutput(t, 1, "a broker has used the log dir", restore+" --skip-damaged")
}
