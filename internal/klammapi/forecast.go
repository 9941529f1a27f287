package klammapi

import (
	"fmt"
	"time"
)

// ForecastPath is the request for a BrokerForecast. Its body is a ForecastQuery.
const ForecastPath = "/forecast"

// ForecastQuery names topics, each with the retention to assume, or with nil for its present one.
type ForecastQuery map[string]*Retention

// Retention has the settings of a topic that decide about its size.
type Retention struct {
	Ms      int64 `json:"ms"` // negative if it does not apply, like Bytes
	Bytes   int64 `json:"bytes"`
	Compact bool  `json:"compact"`
}

// BrokerForecast is the future of some topics on one broker.
type BrokerForecast struct {
	// Growth is that of the partitions that the broker leads.
	Growth
	Disks []DiskForecast `json:"disks"` // with replicas of the topics
	// Measuring is set until the broker has run for long enough to know any rate.
	Measuring bool `json:"measuring,omitempty"`
}

// Growth is the future of some replicas, if they go on at a rate that has lasted.
type Growth struct {
	Rate Rate `json:"bytesPerSecond"`
	Over Age  `json:"overMs,omitempty"` // for which it has lasted
	// Peak is the size at which they level off, unless they are Endless.
	Peak    Bytes `json:"peak"`
	Endless bool  `json:"endless,omitempty"`
	// Compacted is set if the keys decide about the size, which may then stay below Peak.
	Compacted bool `json:"compacted,omitempty"`
}

// Add adds other replicas. Over is that of the faster ones.
func (g *Growth) Add(o Growth) {
	if o.Rate > g.Rate {
		g.Over = o.Over
	}
	g.Rate, g.Peak = g.Rate+o.Rate, min(g.Peak+o.Peak, PeakMax)
	g.Endless, g.Compacted = g.Endless || o.Endless, g.Compacted || o.Compacted
}

// PeakMax is the size from which a Growth is endless.
const PeakMax = 1e18

// DiskForecast is the future of a volume, and of the replicas of some topics on it.
type DiskForecast struct {
	Broker int32 `json:"broker"`
	Growth
	// Room is the size that the replicas could have now; -1 if the user may not describe the cluster.
	Room    Bytes `json:"room"`
	Unsized bool  `json:"unsized,omitempty"` // the size of the volume is not known
	Full    bool  `json:"full,omitempty"`
	// Filling is nil unless the volume fills. ByOthers is set if these topics have little part in that.
	Filling  *Filling `json:"filling,omitempty"`
	ByOthers bool     `json:"byOthers,omitempty"`
}

// Filling is the forecast for a volume that its topics fill, at their rates and with their retentions.
type Filling struct {
	InSeconds int64 `json:"inSeconds"`
	Over      Age   `json:"overMs"` // for which the rates have lasted
	// Firm is set if that is long enough to rely on them until the volume is full.
	Firm bool `json:"firm,omitempty"`
	// Topic takes most of the space until then; "" if the user may not see it.
	Topic string `json:"topic,omitempty"`
}

// In returns InSeconds as a duration.
func (f *Filling) In() time.Duration { return time.Duration(f.InSeconds) * time.Second }

// String returns a phrase such as "full in 3 days at the rates of the last 3 h".
func (f *Filling) String() string {
	return fmt.Sprintf("full in %s at the rates of the last %s", Duration(f.In()), f.Over)
}

// FillingNear is the time within which a disk that fills is worth a word, whatever the question was.
const FillingNear = 7 * 24 * time.Hour
