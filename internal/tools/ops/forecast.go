package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/forecast"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Forecast says how large some topics get, and whether that fits.
type Forecast struct {
	// Growth counts one replica of each partition.
	klammapi.Growth
	Disks []klammapi.DiskForecast `json:"disks"` // those that fill first come first
	// Measuring are the brokers that have just started, and Unreported those that are down or cannot forecast.
	Measuring  klammapi.Brokers `json:"measuring,omitempty"`
	Unreported klammapi.Brokers `json:"unreported,omitempty"`

	topics int
}

// Forecast returns the future of a topic with its present retention. It returns nil if no broker reports one.
func (c *Client) Forecast(ctx context.Context, topic string, partitions []Partition) *Forecast {
	var brokers []int32
	for _, p := range partitions {
		brokers = append(brokers, p.Copies...)
	}
	return c.forecast(ctx, klammapi.ForecastQuery{topic: nil}, brokers)
}

// ForecastSettings returns the future of the topics whose retention some changes set, whether or not they are made
// yet. It returns nil if there are none, or if no broker reports it.
func (c *Client) ForecastSettings(ctx context.Context, of Configurable, changes []Change) *Forecast {
	if of.Group != "" {
		return nil
	}
	retentions, err := c.retentionChanges(ctx, of.Topic, changes)
	if err != nil || len(retentions) == 0 {
		return nil
	}
	all, err := c.metadataFor(ctx, of.Topic)
	if err != nil {
		return nil
	}
	q := klammapi.ForecastQuery{}
	var brokers []int32
	for _, t := range all.Topics {
		x, ok := retentions[deref(t.Topic)]
		if !ok || of.Topic == "" && maps.Equal(x.before, x.after) {
			continue
		}
		q[deref(t.Topic)] = &klammapi.Retention{Ms: x.after.limit("retention.ms"), Bytes: x.after.limit("retention.bytes"),
			Compact: x.after.has("compact")}
		for _, p := range t.Partitions {
			brokers = append(brokers, p.Replicas...)
		}
	}
	return c.forecast(ctx, q, brokers)
}

// forecast asks the brokers with replicas. It changes the slice, which may repeat them.
func (c *Client) forecast(ctx context.Context, q klammapi.ForecastQuery, brokers []int32) *Forecast {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil
	}
	slices.Sort(brokers)
	brokers = slices.Compact(brokers)
	live := slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return !slices.Contains(cluster.Brokers, id) })
	body, _ := json.Marshal(q) // it only has plain values
	answers, _ := answersOf[klammapi.BrokerForecast](ctx, c, live, wire.OwnRequest{Path: klammapi.ForecastPath, Body: body})
	if len(answers) == 0 {
		return nil
	}
	return joinForecasts(len(q), brokers, answers)
}

func joinForecasts(topics int, brokers []int32, answers map[int32]klammapi.BrokerForecast) *Forecast {
	f := &Forecast{Disks: []klammapi.DiskForecast{}, topics: topics}
	for _, id := range brokers {
		switch a, ok := answers[id]; {
		case !ok:
			f.Unreported = append(f.Unreported, id)
		case a.Measuring:
			f.Measuring = append(f.Measuring, id)
		default:
			f.Add(a.Growth)
			f.Disks = append(f.Disks, a.Disks...)
		}
	}
	slices.SortStableFunc(f.Disks, func(a, b klammapi.DiskForecast) int { return cmp.Compare(fullIn(a), fullIn(b)) })
	return f
}

// fullIn returns more than the horizon for a disk that does not fill.
func fullIn(d klammapi.DiskForecast) time.Duration {
	switch {
	case d.Full:
		return 0
	case d.Filling != nil:
		return d.Filling.In()
	}
	return 2 * forecast.Horizon
}

// dependsOnKeys reports whether compaction alone limits the topics.
func dependsOnKeys(g klammapi.Growth) bool { return g.Compacted && g.Endless }

// overfull returns the disks that the topics fill, or that have no room for their records in the next days.
func (f *Forecast) overfull() []klammapi.DiskForecast {
	return slices.DeleteFunc(slices.Clone(f.Disks), func(d klammapi.DiskForecast) bool {
		return d.Rate == 0 || fullIn(d) > klammapi.FillingNear && (d.Filling == nil || d.ByOthers)
	})
}

// Fits reports whether no disk is known to fill.
func (f *Forecast) Fits() bool { return len(f.overfull()) == 0 }

// HasRate reports whether any replica is written at a lasting rate.
func (f *Forecast) HasRate() bool {
	return slices.ContainsFunc(f.Disks, func(d klammapi.DiskForecast) bool { return d.Rate > 0 })
}

// String returns the size and whether it fits, in whole sentences.
func (f *Forecast) String() string {
	sentences := slices.DeleteFunc([]string{f.size(), f.fit(), f.gaps()}, func(s string) bool { return s == "" })
	return strings.Join(sentences, " ")
}

func (f *Forecast) size() string {
	it, grows, levels := "it", "grows", "levels off"
	if f.topics > 1 {
		it, grows, levels = klammapi.Plural(f.topics, "topic"), "grow", "level off"
	}
	at := fmt.Sprintf("At %s (the rate of the last %s), %s", f.Rate, f.Over, it)
	switch {
	case f.Rate == 0 && (f.HasRate() || len(f.Measuring)+len(f.Unreported) > 0):
		return "The rate is not known."
	case f.Rate == 0:
		return "There is no steady write rate for a forecast."
	case dependsOnKeys(f.Growth):
		return fmt.Sprintf("The rate is %s. With compaction, the size depends on the keys.", f.Rate)
	case f.Endless:
		return fmt.Sprintf("%s %s by %s a day, without a limit.", at, grows, klammapi.Bytes(f.Rate*24*60*60))
	case f.Compacted:
		return fmt.Sprintf("%s %s at %s, or below with compaction.", at, levels, f.Peak)
	}
	return fmt.Sprintf("%s %s at about %s.", at, levels, f.Peak)
}

func (f *Forecast) fit() string {
	over := f.overfull()
	switch isUnsized := func(d klammapi.DiskForecast) bool { return d.Unsized }; {
	case len(over) > 0:
		return describeOverfull(over)
	case !f.HasRate(), dependsOnKeys(f.Growth):
		return ""
	case slices.ContainsFunc(f.Disks, isUnsized):
		return "The size of a disk is not known."
	case f.Disks[0].Filling != nil:
		return "That fits for now. " + describeFilling(f.Disks[0])
	case len(f.Measuring)+len(f.Unreported) > 0:
		return "That fits on the disks that are known."
	case f.Endless || slices.ContainsFunc(f.Disks, func(d klammapi.DiskForecast) bool { return d.Room >= 0 && d.Peak > d.Room }):
		return "No disk fills in the next two years."
	}
	return "That fits on the disks."
}

// describeOverfull describes the first disk, and counts the others.
func describeOverfull(disks []klammapi.DiskForecast) string {
	d, text := disks[0], "That does not fit."
	if d.Compacted {
		text = "That may not fit."
	}
	text += " " + describeFilling(d)
	if !d.Endless && d.Room >= 0 && d.Peak > d.Room {
		text += fmt.Sprintf(" The replicas there need %s, but can only grow to %s.", d.Peak, d.Room)
	}
	if more := len(disks) - 1; more > 0 {
		text += " " + klammapi.PluralWith(more, "more disk", "fills", "fill") + ", too."
	}
	return text
}

func describeFilling(d klammapi.DiskForecast) string {
	if d.Full {
		return fmt.Sprintf("The disk of broker %d is full.", d.Broker)
	}
	text := fmt.Sprintf("The disk of broker %d will be full in %s", d.Broker, klammapi.Duration(d.Filling.In()))
	if d.ByOthers {
		text += ", mostly because of " + cmp.Or(d.Filling.Topic, "other topics")
	}
	return text + "."
}

func (f *Forecast) gaps() string {
	var all []string
	if len(f.Measuring) > 0 {
		all = append(all, f.Measuring.Named()+" (rates are known half a minute after a start)")
	}
	if len(f.Unreported) > 0 {
		all = append(all, f.Unreported.Named()+" (no forecast in time, or an older release)")
	}
	if all == nil {
		return ""
	}
	return "This leaves out the partitions on " + strings.Join(all, " and ") + "."
}

// IsOfInterest reports whether there is a forecast, and a rate that it rests on.
func (f *Forecast) IsOfInterest() bool { return f != nil && f.HasRate() }
