package metrics

import (
	"math"

	"klamm/internal/klammapi"
)

// Volumes covers the file systems of the broker. The label "dir" is the first of its directories on each.
func Volumes(describe func() []klammapi.Volume) Source {
	return func(e emitter) {
		for _, v := range describe() {
			e.volume(v)
		}
	}
}

func (e emitter) volume(v klammapi.Volume) {
	const p = "klamm_volume_"
	dir := []string{"dir", v.Name()}
	is := map[string]float64{v.State: 1}
	e.gauge(p+"full", "1 if the volume is at its floor, and takes no new records", is[klammapi.VolumeFull], dir...)
	e.gauge(p+"hung", "1 if the volume completes no write, or has not been steady since",
		is[klammapi.VolumeHangs]+is[klammapi.VolumeUnsteady], dir...)
	e.gauge(p+"logs_bytes", "size of the replicas on the volume", float64(v.Logs), dir...)
	e.gauge(p+"trash_bytes", "size of the deleted topics on the volume", float64(v.Trash), dir...)
	e.gauge(p+"waiting_replicas", "replicas that move to the volume, and wait for space", float64(len(v.Waiting)), dir...)
	for _, t := range v.Largest {
		e.gauge("klamm_volume_topic_bytes", "size of the five largest topics on the volume", float64(t.Bytes),
			"dir", v.Name(), "topic", t.Topic)
	}
	if v.Total <= 0 {
		return
	}
	e.gauge(p+"size_bytes", "used and free space, as df counts them", float64(v.Total), dir...)
	e.gauge(p+"free_bytes", "free space, as df counts it", float64(v.Free), dir...)
	e.gauge(p+"floor_bytes", "free space at which the volume is full", float64(v.Floor), dir...)
	e.gauge(p+"inodes", "number of inodes; 0 without a limit", float64(v.Inodes), dir...)
	e.gauge(p+"free_inodes", "number of free inodes", float64(v.FreeInodes), dir...)
	fullIn := float64(v.FullInSeconds)
	if fullIn == 0 && v.State != klammapi.VolumeFull {
		fullIn = math.Inf(1)
	}
	e.gauge(p+"full_in_seconds", "time until the volume is full, at the rate of the last 15 minutes", fullIn, dir...)
}
