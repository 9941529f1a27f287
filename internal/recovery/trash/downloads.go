package trash

import "klamm/internal/coord"

// A topic from the bucket enters the cluster through the trash. Its node comes first. Each broker then downloads its
// replicas as held directories, and reports them like those of a deleted topic.

// Downloads begins the download of a topic, unless it runs already. It reports whether that has ended, and whether the
// topic has no more than the held directories that the caller has listed.
type Downloads func(topic coord.TrashedTopic, held int) (done bool)

// Downloaded makes the broker report a download that has ended.
func (t *Trash) Downloaded() { t.checkAll() }

// awaitsDownload reports whether the broker must not report a topic yet. A restoration believes a report, so an early
// one would bring the topic back without the records that are still on their way. A broker without a bucket never
// reports such a topic.
func (t *Trash) awaitsDownload(topic coord.TrashNode, held int) bool {
	if topic.Source == nil || isRestored(topic) {
		return false
	}
	return t.o.Downloads == nil || !t.o.Downloads(topic.TrashedTopic, held)
}
