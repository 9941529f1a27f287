package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func fileWith(t *testing.T, settings string) *Broker {
	t.Helper()
	props, _ := ParseProperties("broker.id=1\n" + strings.ReplaceAll(settings, " ", "\n"))
	b, _, err := FromProperties(props)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestSharedSettingsHaveOneSpelling(t *testing.T) {
	for a, b := range map[string]string{
		"log.retention.hours=1": "log.retention.ms=3600000", "log.retention.hours=-1": "log.retention.ms=-1",
		"log.cleanup.policy=delete,compact": "log.cleanup.policy=compact,delete", "log.retention.bytes=-2": "",
	} {
		if !maps.Equal(fileWith(t, a).Shared(), fileWith(t, b).Shared()) {
			t.Errorf("%s differs from %s", a, b)
		}
	}
}

func TestABrokerKeepsWhatItsPeersKeep(t *testing.T) {
	const month = 720 * time.Hour
	d := NewDynamic(fileWith(t, ""))
	var changed []string
	d.OnBroker(func(keys []string, _ *Broker) { changed = keys })
	d.ApplyTopic("own", map[string]string{"retention.ms": "5", "delete.retention.ms": "0"})
	peer := Peer{File: fileWith(t, "log.retention.hours=720 offsets.retention.minutes=43200 log.trash.locked=true "+
		"log.trash.retention.ms=2592000000 log.cleaner.delete.retention.ms=2592000000").Shared()}

	d.ApplyPeers(Peers{2: peer})
	if r := d.LogConfig("t").Others; r == nil || r.Delete || d.Broker().OffsetsRetention != Forever {
		t.Errorf("with unknown settings, it keeps %+v", r)
	}

	d.ApplyPeers(Peers{2: peer.WithStored(map[string]string{"offsets.retention.minutes": "1"})}) // it is not dynamic
	b, c := d.Broker(), d.LogConfig("t")
	if c.Others.Ms != month.Milliseconds() || c.DeleteRetention != month || b.OffsetsRetention != month ||
		!slices.Contains(changed, trashTimeKey) || !maps.Equal(b.Shared(), fileWith(t, "").Shared()) {
		t.Errorf("it keeps %+v and offsets for %v, has %v, and reports %v", c.Others, b.OffsetsRetention, b.Shared(), changed)
	}
	if own := d.LogConfig("own"); own.Others != nil || own.DeleteRetention != 0 {
		t.Errorf("a topic's own settings give way: %+v", own)
	}
	if c := d.LogConfig("__consumer_offsets"); c.Others != nil {
		t.Errorf("the compaction of the offsets waits for %+v", c.Others)
	}
	if b.RetentionOf(nil) != *c.Others || d.DefaultRetentionWith(nil, false) != *c.Others {
		t.Error("an undo entry would have only this broker's retention")
	}

	d.ApplyClusterDefault(map[string]string{"log.retention.ms": "7", trashTimeKey: "0"})
	if d.LogConfig("t").Others != nil || d.SharedByBroker()[2]["log.retention.ms"] != "7" {
		t.Error("a setting for all brokers waits for the peer")
	}
	if d.Broker().TrashRetention != month {
		t.Error("the peer's locked trash was shortened")
	}
}
