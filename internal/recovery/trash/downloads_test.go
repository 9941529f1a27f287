package trash

import (
	"errors"
	"testing"

	"klamm/internal/coord"
)

// A restoration believes a report, so an early one would bring the topic back without its records.
func TestATopicFromTheBucketIsReportedOnlyAfterItsDownload(t *testing.T) {
	d := newDeletion(t)
	d.deleteReplica() // like a download, it leaves a held directory
	d.topic.Source = &coord.BucketSource{Topic: "t"}
	d.save()
	wantNoReport := func(when string) {
		t.Helper()
		d.check(d.look(t.Context()))
		_, err := d.store.Get(t.Context(), coord.TrashReportPath(d.topic.TopicID, 1))
		if !errors.Is(err, coord.ErrNoNode) {
			t.Fatalf("%s, the topic is reported: %v", when, err)
		}
	}
	wantNoReport("without a bucket")

	isDone, listed := false, 0
	d.o.Downloads = func(_ coord.TrashedTopic, held int) bool {
		listed = held
		return isDone
	}
	wantNoReport("during the download")
	if listed != 1 {
		t.Errorf("the download is asked about %d directories, and the trash has 1", listed)
	}

	isDone = true
	d.check(d.look(t.Context()))
	d.wantRecordsReported()
}
