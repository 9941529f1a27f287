package admin

import (
	"math"
	"slices"

	"klamm/internal/base/volume"
	"klamm/internal/klammapi"
)

// largestTopics is the number of topics that the description of a volume names.
const largestTopics = 5

// DescribeVolumes only names topics that pass sees. It does not wait for a disk.
func (s *Server) DescribeVolumes(sees func(topic string) bool) (out []klammapi.Volume) {
	for _, v := range s.Volumes.All() {
		out = append(out, s.describeVolume(v, sees))
	}
	return out
}

// statusOf returns the status of a volume with its present contents, which its owner only has while it is crowded.
func (s *Server) statusOf(v *volume.Volume) volume.Status {
	now := v.Status()
	now.Contents = s.Logs.Contents(v)
	now.Verdict = volume.Judge(now.Facts, v.Settings())
	return now
}

func (s *Server) describeVolume(v *volume.Volume, sees func(topic string) bool) klammapi.Volume {
	now := s.statusOf(v)
	out := klammapi.Volume{
		Broker: int32(s.Broker.ID), Dirs: v.Dirs(), State: stateOf(v), Inodes: now.Inodes, FreeInodes: now.FreeInodes,
		Total: klammapi.Bytes(now.Capacity()), Free: klammapi.Bytes(now.Usable), Floor: klammapi.Bytes(now.Floor),
		Logs: klammapi.Bytes(now.Logs), Trash: klammapi.Bytes(now.Trash),
		FullInSeconds: int64(math.Ceil(now.FullIn.Seconds())), Sustained: now.Sustained,
		Largest:  s.largest(v, sees),
		TrashMax: -1, TrashThreatened: volume.Threatens(now.Facts, v.Settings()), PurgesFreeNothing: now.Withheld,
	}
	if !slices.Contains(s.Logs.Volumes(), v) {
		return out
	}
	out.Filling = s.futureOf(v, now, nil).filling(now, sees)
	if out.CopyRoom = klammapi.Bytes(now.Room[volume.Copy]); now.Shortfall > now.Trash && !now.Withheld {
		out.TrashMax = klammapi.Bytes(now.TrashSpared)
	}
	for _, tp := range s.Replicas.WaitingCopies(v) {
		if sees(tp.Topic) {
			out.Waiting = append(out.Waiting, tp.String())
		}
	}
	return out
}

func (s *Server) largest(v *volume.Volume, sees func(topic string) bool) (out []klammapi.VolumeTopic) {
	for _, t := range s.Logs.Largest(v, largestTopics, sees) {
		out = append(out, klammapi.VolumeTopic{Topic: t.Topic, Bytes: klammapi.Bytes(t.Bytes)})
	}
	return out
}

func stateOf(v *volume.Volume) string {
	switch {
	case v.Hangs():
		return klammapi.VolumeHangs
	case v.Status().Full:
		return klammapi.VolumeFull
	case !v.Steady():
		return klammapi.VolumeUnsteady
	}
	return klammapi.VolumeOK
}

// volumeNotes names the full volumes. The broker stays ready, because clients need it to free space.
func (s *Server) volumeNotes() (notes []Note) {
	for _, v := range s.Volumes.All() {
		if v.Status().Full {
			notes = append(notes, Note{Text: "the disk of " + v.Name() + " is full, and accepts no new records: see klamm doctor"})
		}
	}
	return notes
}
