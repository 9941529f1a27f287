package round

import (
	"cmp"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// A round cannot end during an upload. So on a slow link, a broker gets smaller objects, and then fewer at a time.

// window is the number of bytes that a broker uploads at a time.
type window int

const (
	windowMin   window = 512 << 10
	windowFirst        = UploadsPerBroker * 2 * windowMin
	windowMax   window = UploadsPerBroker * archive.ObjectBytes
)

func (w window) uploads() int { return min(int(w/windowMin), UploadsPerBroker) }

// pace has the times of a round.
type pace struct {
	round   time.Duration // no upload begins later, so that the point comes in time
	upload  time.Duration // the aim for one object
	timeout time.Duration // of one object
}

// paceOf returns the pace for bucket.interval.ms. The lower limits are far above the latency of a request. The upper
// one saves the progress of a long upload before a restart can lose much of it.
func paceOf(interval time.Duration) pace {
	round := min(max(interval, 2*time.Second), 10*time.Minute)
	return pace{round: round, upload: max(round/4, 5*time.Second), timeout: max(2*round, 30*time.Second)}
}

// timeoutFor is longer if the objects cannot shrink any more. The link is then slow, but it has not failed.
func (p pace) timeoutFor(size window) time.Duration {
	if size == windowMin {
		return max(p.timeout, 2*time.Minute)
	}
	return p.timeout
}

// after returns the window for a broker that has needed some time for each of several objects of a size.
func (p pace) after(uploads int, bytes int64, took time.Duration) window {
	fits := float64(uploads) * float64(bytes) * float64(p.upload) / float64(max(took, 1))
	return window(min(max(fits, float64(windowMin)), float64(windowMax)))
}

func (w *Writer) windowOf(broker cluster.BrokerID) window {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cmp.Or(w.windows[broker], windowFirst)
}

func (w *Writer) setWindow(broker cluster.BrokerID, size window) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.windows == nil {
		w.windows = map[cluster.BrokerID]window{}
	}
	w.windows[broker] = size
}

// Pause returns the time to wait after a round that has taken some time, if the next one is due after a period. A round
// that has used all its time has left uploads for the next one.
func (w *Writer) Pause(period, took time.Duration) time.Duration {
	if took >= paceOf(w.Interval).round {
		return 0
	}
	return max(period-took, 0)
}

// Duration returns the time after its cut by which a round has usually read the logs.
func (w *Writer) Duration() time.Duration {
	p := paceOf(w.Interval)
	return p.round + p.timeout
}
