package admin

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/forecast"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/storage/commitlog"
)

// rates has the rates of all logs, also of followers.
type rates struct {
	sync.Mutex
	meter forecast.Meter[*commitlog.Log]
}

// MeasureRates samples the logs until ctx ends.
func (s *Server) MeasureRates(ctx context.Context) error {
	for goOn := true; goOn; goOn = wait.Sleep(ctx, forecast.SampleEvery) {
		logs := s.Logs.Logs()
		s.rates.Lock()
		s.rates.meter.Sample(time.Now(), func(yield func(*commitlog.Log, int64) bool) {
			for _, l := range logs {
				if !yield(l, l.Appended()) {
					return
				}
			}
		})
		s.rates.Unlock()
	}
	return nil
}

// diskFuture is the forecast of a volume. names and logs are those of its topics.
type diskFuture struct {
	forecast.Outlook
	names []string
	logs  [][]*commitlog.Log
	room  int64
}

// futureOf returns the forecast of a volume with the retentions of a query. It does not wait for the disk.
func (s *Server) futureOf(v *volume.Volume, now volume.Status, q klammapi.ForecastQuery) (f diskFuture) {
	var topics []forecast.Topic
	byTopic, wall := s.Logs.ByTopic(v), time.Now()
	s.rates.Lock()
	for _, logs := range byTopic {
		name := logs[0].TopicPartition().Topic
		assumed, asked := q[name]
		t := forecast.Topic{Asked: asked}
		for _, l := range logs {
			size, written := s.Logs.SizeWithoutUndo(l), s.rates.meter.Written(l)
			if size == 0 && written == (forecast.Written{}) && !asked {
				continue
			}
			keeps := keepsOf(l, assumed)
			keeps.Compacted = keeps.Compacted && !(asked && hasLimit(keeps)) // the limit tells how large it may get
			t.Logs = append(t.Logs, forecast.Log{Keeps: keeps, Size: size, Age: wall.Sub(l.OldestSegmentTime())})
			t.Written = append(t.Written, written)
		}
		if t.Logs != nil {
			topics, f.names, f.logs = append(topics, t), append(f.names, name), append(f.logs, logs)
		}
	}
	s.rates.Unlock()
	if f.room = now.Room[volume.Produce]; !now.Withheld {
		f.room += now.Trash // it gives way
	}
	f.Outlook = forecast.Disk(topics, f.room)
	return f
}

func keepsOf(l *commitlog.Log, assumed *klammapi.Retention) forecast.Keeps {
	c := l.Config()
	k := forecast.Keeps{Ms: -1, Bytes: -1, Compacted: c.Compact, SegmentAge: c.SegmentAge(),
		SegmentBytes: min(int64(c.SegmentBytes), l.Volume().FileMax())}
	if r := c.Retention(); assumed != nil {
		k.Ms, k.Bytes, k.Compacted = assumed.Ms, assumed.Bytes, assumed.Compact
	} else if r.Delete {
		k.Ms, k.Bytes = r.Ms, r.Bytes
	}
	return k
}

func hasLimit(k forecast.Keeps) bool { return k.Ms >= 0 || k.Bytes >= 0 }

// filling returns nil for a volume that does not fill, is full, or has no known size.
func (f diskFuture) filling(now volume.Status, sees func(topic string) bool) *klammapi.Filling {
	if f.FullIn == 0 || now.Full || now.Total <= 0 {
		return nil
	}
	out := &klammapi.Filling{InSeconds: int64(math.Ceil(f.FullIn.Seconds())), Over: klammapi.Age(f.Over.Milliseconds()),
		Firm: f.Firm}
	most := 0
	for i, t := range f.Topics {
		if t.Taken > f.Topics[most].Taken {
			most = i
		}
	}
	if sees(f.names[most]) {
		out.Topic = f.names[most]
	}
	return out
}

// smallPart is the share of a volume's growth below which some topics are not the reason why it fills.
const smallPart = 0.1

// forecast says how large some topics get here. Topics that the client may not describe count, but are not named.
func (s *Server) forecast(r *request) (any, error) {
	var q klammapi.ForecastQuery
	if err := json.Unmarshal(r.Body, &q); err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with a field for each topic"}
	}
	if s.Volumes.Hung() != nil { // its writes hold the locks of their partitions
		return nil, &klammapi.Refusal{Status: http.StatusServiceUnavailable, Text: "a disk of this broker hangs"}
	}
	maps.DeleteFunc(q, func(topic string, _ *klammapi.Retention) bool { return !r.Sees(topic) })
	s.rates.Lock()
	out := klammapi.BrokerForecast{Measuring: s.rates.meter.Measured() == 0}
	s.rates.Unlock()
	for _, v := range s.Logs.Volumes() {
		now := s.statusOf(v)
		f := s.futureOf(v, now, q)
		if !slices.ContainsFunc(f.names, func(name string) bool { _, asked := q[name]; return asked }) {
			continue
		}
		disk := klammapi.DiskForecast{Broker: int32(s.Broker.ID), Room: klammapi.Bytes(f.room), Unsized: now.Total <= 0,
			Full: now.Full, Filling: f.filling(now, r.Sees)}
		var own, all float64
		for i, t := range f.Topics {
			assumed, asked := q[f.names[i]]
			if all += t.Taken; !asked {
				continue
			}
			own += t.Taken
			for j, l := range f.logs[i] {
				g := growthOf(t, j, keepsOf(l, assumed))
				disk.Add(g)
				disk.Room += klammapi.Bytes(s.Logs.SizeWithoutUndo(l))
				if s.Replicas.Leads(l.TopicPartition()) {
					out.Add(g)
				}
			}
		}
		if disk.ByOthers = own < smallPart*all; !r.SeesCluster || disk.Unsized {
			disk.Room = -1
		}
		out.Disks = append(out.Disks, disk)
	}
	return out, nil
}

// growthOf returns the future of one log of a topic.
func growthOf(t forecast.TopicOutlook, log int, k forecast.Keeps) klammapi.Growth {
	rate, peak := t.Rates[log], t.Peaks[log]
	return klammapi.Growth{Rate: klammapi.Rate(math.Ceil(rate)), Over: klammapi.Age(t.Over.Milliseconds()),
		Peak: klammapi.Bytes(min(peak, klammapi.PeakMax)), Compacted: k.Compacted,
		Endless: peak >= klammapi.PeakMax || k.Compacted && !hasLimit(k)}
}
