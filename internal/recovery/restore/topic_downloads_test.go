package restore

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// beginRestore puts a topic from the bucket into the trash. Broker 1 has all its partitions.
func (r *rig) beginRestore(partitions ...archive.Partition) coord.TrashedTopic {
	p := r.put(r.newPoint(partitions...))
	topic := coord.TrashedTopic{Topic: "back", TopicID: cluster.TopicID{2}, Marker: 1,
		Partitions: map[int32]cluster.DeletedPartition{}, Source: &coord.BucketSource{Point: string(p.Key), Topic: "t"}}
	for n := range int32(len(partitions)) {
		topic.Partitions[n] = cluster.DeletedPartition{Replicas: []cluster.BrokerID{1}, Leader: 1}
	}
	r.write(coord.TrashedTopicPath(topic.TopicID), coord.EncodeTrashedTopic(topic))
	return topic
}

// runDownloads needs a synctest bubble. The broker is not the controller, so topics stay in the trash.
func (r *rig) runDownloads(ended func()) *Downloads {
	s := NewDownloads(DownloadsOptions{Log: noLog, Broker: 1, Config: r.config, Store: r.store, Logs: r.logs,
		Topics: metadata.New(noLog), Objects: r.objects, IsController: func() bool { return false }, Ended: ended})
	stopped := make(chan error)
	go func() { stopped <- s.Run(r.Context()) }()
	r.Cleanup(func() { r.must(<-stopped) })
	return s
}

// pass lets simulated time pass, and waits for the work that is due.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func seesAll(string) bool { return true }

func TestADownloadIsOnlyDoneForACallerThatHasSeenAllItsLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ends := newRig(t), 0
		topic := r.beginRestore(r.newCopy("c0"), archive.Partition{}, r.newCopy("c0 c0"))
		s := r.runDownloads(func() { ends++ })
		if s.IsDone(topic, 0) {
			t.Fatal("the download is done before it has begun")
		}
		synctest.Wait()
		if held := len(r.logs.Held()); held != 2 || ends != 1 {
			t.Fatalf("the broker has %d directories, and the trash was told %d times", held, ends)
		}
		if s.IsDone(topic, 1) {
			t.Error("the download is done for a caller whose list lacks a directory")
		}
		if !s.IsDone(topic, 2) {
			t.Error("the download waits for a directory of the empty partition")
		}
	})
}

func TestADownloadWaitsForAMissingObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		saved := r.newCopy("c0 c0")
		topic, putBack := r.beginRestore(saved), r.lose(saved.Extents[1])
		s := r.runDownloads(func() {})
		s.IsDone(topic, 0)
		pass(2 * stoppedRetry)
		status := s.Describe(seesAll)
		if s.IsDone(topic, 1) || !status[0].Stopped || !strings.Contains(status[0].Problem, "Put the object back") {
			t.Fatalf("the download is done: %v, with the status %+v", s.IsDone(topic, 1), status)
		}

		putBack()
		pass(stoppedRetry)
		if !s.IsDone(topic, 1) {
			t.Fatalf("the download does not continue: %+v", s.Describe(seesAll))
		}
		log, err := r.logs.GetOrCreate(cluster.TopicPartition{Topic: topic.Topic}, topic.TopicID, true)
		r.must(err)
		if got := r.words(log); got != "c0 c0" {
			t.Errorf("the log is %q", got)
		}
	})
}

func TestAPurgeCancelsADownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ends := newRig(t), 0
		saved := r.newCopy("c0 c0")
		topic := r.beginRestore(saved)
		r.lose(saved.Extents[1])
		s := r.runDownloads(func() { ends++ })
		s.IsDone(topic, 0)
		synctest.Wait()

		_, err := r.store.Multi(t.Context(), coord.Delete(coord.TrashedTopicPath(topic.TopicID), coord.AnyVersion))
		r.must(err)
		pass(trashPoll)
		if status := s.Describe(seesAll); len(status) > 0 || ends != 1 {
			t.Errorf("the downloads are %+v, and the trash was told %d times", status, ends)
		}
	})
}
