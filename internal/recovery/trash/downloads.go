package trash

import "klamm/internal/coord"

// A topic from the bucket enters the cluster through the trash. Its record comes first. Each broker then downloads its
// replicas as held directories, and reports them like those of a deleted topic.

// Downloads begins the download of a topic, unless it runs already. It reports whether that has ended, and a number of
// held directories includes all of its replicas.
type Downloads func(topic coord.TrashedTopic, held int) (done bool)

// SetDownloads must be called before Run.
func (t *Trash) SetDownloads(d Downloads) { t.downloads = d }

// Downloaded makes the broker report a download that has ended.
func (t *Trash) Downloaded() { t.checkAll() }

func (t *Trash) awaitsDownload(topic coord.TrashNode, held int) bool {
	return topic.Source != nil && !isRestored(topic) && (t.downloads == nil || !t.downloads(topic.TrashedTopic, held))
}
