package klammapi

import (
	"fmt"
	"strings"
	"time"
)

// Volume is a file system with log dirs or the etcd data of a broker. Its sizes are those of df, with the
// corrections of package volume.
type Volume struct {
	Broker     int32    `json:"broker"`
	Dirs       []string `json:"dirs"`
	State      string   `json:"state"`
	Total      Bytes    `json:"total"` // negative if unknown
	Free       Bytes    `json:"free"`
	Floor      Bytes    `json:"floor"`
	Inodes     int64    `json:"inodes"` // 0 without a limit
	FreeInodes int64    `json:"freeInodes"`
	Logs       Bytes    `json:"logs"`
	Trash      Bytes    `json:"trash"`
	// FullInSeconds is the time until the floor at the recent rate; 0 if the volume is full or does not fill.
	// Sustained is set if that rate has lasted for 15 minutes.
	FullInSeconds int64 `json:"fullInSeconds,omitempty"`
	Sustained     bool  `json:"sustained,omitempty"`
	// Filling is the forecast from the rates and retentions of the topics; nil if they do not fill the volume.
	Filling *Filling      `json:"filling,omitempty"`
	Largest []VolumeTopic `json:"largest,omitempty"`
	// CopyRoom is the space that reassignments may take. Waiting names the replicas that wait for more.
	CopyRoom Bytes    `json:"copyRoom"`
	Waiting  []string `json:"waiting,omitempty"`
	// TrashMax is the size from which a topic that is deleted now would be purged at once; negative for no size.
	TrashMax        Bytes `json:"trashMax"`
	TrashThreatened bool  `json:"trashThreatened,omitempty"` // deleted topics are purged, or will soon be
	// PurgesFreeNothing is set while the trash stays, because its last purge has freed no space.
	PurgesFreeNothing bool `json:"purgesFreeNothing,omitempty"`
}

// The values of Volume.State.
const (
	VolumeOK       = "ok"
	VolumeFull     = "full"
	VolumeHangs    = "hangs"
	VolumeUnsteady = "unsteady" // it has hung, and has not been quick for long enough since
)

// VolumeTopic is the size of a topic's replicas on a volume.
type VolumeTopic struct {
	Topic string `json:"topic"`
	Bytes Bytes  `json:"bytes"`
}

// Name returns the first directory on the volume.
func (v Volume) Name() string { return strings.Join(v.Dirs[:min(1, len(v.Dirs))], "") }

// UsedPercent returns the used share of the bytes.
func (v Volume) UsedPercent() float64 { return usedPercent(v.Free, v.Total) }

// InodesPercent returns the used share of the inodes.
func (v Volume) InodesPercent() float64 { return usedPercent(Bytes(v.FreeInodes), Bytes(v.Inodes)) }

// FullIn returns FullInSeconds as a duration.
func (v Volume) FullIn() time.Duration { return time.Duration(v.FullInSeconds) * time.Second }

// Shrinks reports whether the free space has fallen so steadily that it soon ends. Unlike Filling, this includes other
// programs, compacted topics, and records that something holds.
func (v Volume) Shrinks() bool {
	return v.UsedPercent() > 50 && v.Sustained && v.FullInSeconds > 0 && v.FullIn() < 6*time.Hour
}

// Fills returns Filling if it is firm or near, and if the free space does not shrink much faster.
func (v Volume) Fills() *Filling {
	f := v.Filling
	if f == nil || !f.Firm && f.In() > FillingNear || v.Shrinks() && v.FullIn() < f.In()/2 {
		return nil
	}
	return f
}

// Use describes the space for people, such as "91 % used, 4.2 GB free, full in 3 h at the recent rate". It only has a
// time that a finding reports, too.
func (v Volume) Use() string {
	if v.Total <= 0 {
		return "of an unknown size"
	}
	text := fmt.Sprintf("%.0f %% used, %s free", v.UsedPercent(), v.Free)
	if v.InodesPercent() > max(v.UsedPercent(), 50) {
		text += fmt.Sprintf(", %.0f %% of the inodes used", v.InodesPercent())
	}
	if f := v.Fills(); f != nil {
		text += ", " + f.String()
	} else if v.Shrinks() {
		text += fmt.Sprintf(", full in %s at the recent rate", Duration(v.FullIn()))
	}
	return text
}

// Content describes what takes the space, in whole sentences.
func (v Volume) Content() string {
	text := fmt.Sprintf("Topics take %s, and the trash %s.", v.Logs, v.Trash)
	var topics []string
	for _, t := range v.Largest {
		topics = append(topics, fmt.Sprintf("%s (%s)", t.Topic, t.Bytes))
	}
	if topics != nil {
		text += " The largest: " + strings.Join(topics, ", ") + "."
	}
	return text
}
