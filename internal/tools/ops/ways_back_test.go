package ops

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

func TestTheBestWayBack(t *testing.T) {
	trash := []klammapi.DeletedTopic{{Topic: "t", TopicID: "a", DeletedAt: time.Unix(10, 0), NameTaken: true}}
	backup := func(id string) klammapi.BucketDeleted {
		return klammapi.BucketDeleted{Topics: []klammapi.BucketFound{{Topic: "t", TopicID: id, Point: time.Unix(11, 0)}}}
	}
	entry := func(topic string, at int64) klammapi.UndoList {
		return klammapi.UndoList{Entries: []klammapi.UndoEntry{{ID: "u", Kind: "settings", Topic: topic, At: time.Unix(at, 0)}}}
	}
	download := klammapi.BucketDeleted{Downloads: []klammapi.BucketDownload{{TopicID: "a"}}}
	for name, c := range map[string]struct {
		sources WaySources
		unasked WaySource
		want    string
	}{
		"a point during the deletion": {WaySources{Trash: trash, Backup: backup("a")}, "", "take trash a"},
		"a later topic is purged":     {WaySources{Trash: trash, Backup: backup("b")}, "", "take backup b"},
		"an earlier change":           {WaySources{Trash: trash, Undo: entry("t", 9)}, "", "take trash a"},
		"a later change":              {WaySources{Trash: trash, Undo: entry("t", 11)}, "", "take undo u"},
		"a change of all topics":      {WaySources{Undo: entry("", 11)}, "", "Undo it for all: klamm undo apply u"},
		"a download":                  {WaySources{Trash: trash, Backup: download}, "", "klamm backup status"},
		"a final deletion":            {WaySources{Deletions: []klammapi.Deletion{{Topic: "t"}}}, "", "klamm deletion why t"},
		"the bucket is down":          {WaySources{Trash: trash}, FromBackup, "take trash a"},
		"only the bucket may have it": {WaySources{}, FromBackup, `how best to restore "t" without the backup`},
		"the trash may have more": {WaySources{Backup: backup("a")}, FromTrash,
			`how best to restore "t" without the trash`},
	} {
		b := WaysBack{Name: "t", Ways: c.sources.Ways(), sources: c.sources}
		if c.unasked != "" {
			b.Unasked = []Unasked{NewUnasked(c.unasked, errors.New("down"))}
		}
		w, err := b.Best()
		got := fmt.Sprintf("take %s %s", w.From, w.ID)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
}
