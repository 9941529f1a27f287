package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/objurl"
	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// BucketLister lists the backup at a URL, for which package cli lacks the parts.
type BucketLister func(in *Input, url string, q klammapi.BucketQuery) (*klammapi.BucketList, error)

// BucketListCommand returns `backup list`. urlFlags defines the options of listURL.
func BucketListCommand(urlFlags func(*pflag.FlagSet), listURL BucketLister) Command {
	return Command{Path: "backup list", Args: "[URL] [TOPIC|ID]", Max: 2, Local: true, Repeats: true,
		Short: "List the topics of the backup, or the restore points of one",
		Long: "With a URL it needs no cluster. For a topic it shows every point after which records were deleted or " +
			"lost, and a sample of the others. START and END are the sums of the partitions' offsets, which --at and " +
			"-o json show one by one. Without a URL it needs ALTER on the cluster.",
		Example: "klamm backup list\nklamm backup list orders\nklamm backup list file:///mnt/backup orders --at 13:00",
		Flags: func(f *pflag.FlagSet) {
			f.String("at", "", "show the partitions in the topic's newest restore point up to this time")
			f.Bool("all", false, "show every restore point after which the topic has changed")
			urlFlags(f)
		},
		Run: func(in *input) (*result, error) {
			return nil, in.Repeat(func() (*result, error) { return listBucket(in, listURL) })
		}}
}

func listBucket(in *input, listURL BucketLister) (_ *result, err error) {
	url, topics := "", in.args
	if i := slices.IndexFunc(topics, objurl.IsURL); i >= 0 {
		url, topics = topics[i], slices.Concat(topics[:i], topics[i+1:])
	}
	at := in.str("at")
	q := klammapi.BucketQuery{Topic: cmp.Or(topics...), All: in.on("all")}
	q.Offsets = at != "" || in.output == "json" || in.output == "yaml"
	switch {
	case len(topics) > 1 || strings.HasPrefix(q.Topic, "/"):
		return nil, usage("name one topic at most, and a backup as s3://BUCKET/PREFIX or file:///DIRECTORY")
	case q.Topic == "" && (at != "" || q.All):
		return nil, usage("--at and --all need a topic")
	case at != "":
		if q.At, err = parsePast(at, in.Now()); err != nil {
			return nil, err
		}
	}
	var l *klammapi.BucketList
	if url != "" {
		l, err = listURL(in, url, q)
	} else {
		l, err = listOwnBucket(in, q)
	}
	if r, ok := errors.AsType[*klammapi.Refusal](err); ok && r.Status == http.StatusNotFound {
		return nil, &ops.Error{Kind: ops.NotFound, Text: r.Text}
	}
	if err != nil {
		return nil, err
	}
	return showBucketList(l, q), nil
}

func listOwnBucket(in *input, q klammapi.BucketQuery) (*klammapi.BucketList, error) {
	client, disconnect, err := in.Connect()
	if err != nil {
		in.note("Without a cluster, name its bucket.url: klamm backup list URL")
		return nil, err
	}
	defer disconnect()
	return backup.List(in, client, q)
}

func showBucketList(l *klammapi.BucketList, q klammapi.BucketQuery) *result {
	r := &result{data: l}
	switch {
	case len(l.Points) == 0:
		r.rows = bucketTopicRows(l.Topics)
	case q.At.IsZero():
		r.rows, r.tail = bucketPointRows(l), notesOnPoints(l)
	default:
		p := l.Points[0]
		r.head = []string{fmt.Sprintf("The restore point of %s has %s with %s.", PointTime(p.Point), q.Topic, p.Bytes)}
		r.rows = bucketPartitionRows(p)
	}
	if len(l.Topics) == 0 {
		r.head = []string{"No topics were found in the backup."}
	}
	for _, t := range l.Topics {
		for _, kept := range t.Kept {
			r.tail = append(r.tail,
				fmt.Sprintf("The restore point of %s is kept, because it has records that %s has lost.",
					PointTime(kept), t.Topic))
		}
	}
	if n := len(l.Unreadable); n > 0 {
		r.tail = append(r.tail, fmt.Sprintf("The list lacks %s from %s to %s. See: klamm backup verify URL",
			klammapi.Plural(n, "unreadable restore point"), PointTime(l.Unreadable[0]), PointTime(l.Unreadable[n-1])))
	}
	return r
}

type bucketTopicRow struct {
	Topic      string         `col:"TOPIC,name"`
	State      string         `col:"STATE"`
	Partitions int            `col:"PARTITIONS,drop=2"`
	Bytes      klammapi.Bytes `col:"SIZE"`
	Points     int            `col:"POINTS,drop=1"`
	First      string         `col:"FIRST,drop=3"`
	Last       string         `col:"LAST"`
	ID         string         `col:"ID,wide"`
}

func bucketTopicRows(topics []klammapi.BucketListed) (rows []bucketTopicRow) {
	for _, t := range topics {
		state := "current"
		if t.Deleted {
			state = "deleted"
		} else if t.Behind > 0 {
			state = fmt.Sprint(t.Behind, " behind")
		}
		rows = append(rows, bucketTopicRow{t.Topic, state, t.Partitions, t.Bytes, t.Points, PointTime(t.First),
			PointTime(t.Last), t.TopicID})
	}
	return rows
}

type bucketPointRow struct {
	Point  string         `col:"POINT,name"`
	Start  int64          `col:"START"`
	End    int64          `col:"END"`
	Bytes  klammapi.Bytes `col:"SIZE,drop=1"`
	Behind string         `col:"BEHIND,bad,drop=2"`
	Since  string         `col:"SAME-SINCE,wide"`
	ID     string         `col:"ID,wide"`
	Then   string         `col:"AFTERWARDS"`
}

func bucketPointRows(l *klammapi.BucketList) (rows []bucketPointRow) {
	for _, p := range l.Points {
		row := bucketPointRow{PointTime(p.Point), p.Start, p.End, p.Bytes, "", PointTime(p.Since), p.TopicID,
			describeDrop(p.Then)}
		if p.Behind > 0 {
			row.Behind = fmt.Sprint(p.Behind)
		}
		rows = append(rows, row)
	}
	return rows
}

func describeDrop(d klammapi.BucketDrop) string {
	if d.TopicDeleted {
		return "topic deleted"
	}
	var parts []string
	if d.Lost > 0 {
		parts = append(parts, fmt.Sprint(d.Lost, " lost"))
	}
	if d.Deleted > 0 {
		parts = append(parts, fmt.Sprint(d.Deleted, " deleted"))
	}
	return strings.Join(parts, ", ")
}

// notesOnPoints names the worst drop, because retention can cause hundreds of others.
func notesOnPoints(l *klammapi.BucketList) (notes []string) {
	if l.Omitted > 0 {
		notes = append(notes, fmt.Sprintf("--all adds %s after which the topic has only grown.",
			klammapi.Plural(l.Omitted, "restore point")))
	}
	p := slices.MaxFunc(l.Points, func(a, b klammapi.BucketPoint) int {
		return cmp.Or(cmp.Compare(a.Then.Lost, b.Then.Lost), cmp.Compare(a.Then.Deleted, b.Then.Deleted))
	})
	switch {
	case p.Then.Lost > 0:
		notes = append(notes, "The restore point before the largest loss: --at "+PointTime(p.Point))
	case p.Then.Deleted > 0:
		notes = append(notes, "The restore point before the largest deletion: --at "+PointTime(p.Point))
	}
	return notes
}

type bucketPartitionRow struct {
	Partition int    `col:"PARTITION,name"`
	Start     int64  `col:"START"`
	End       int64  `col:"END"`
	AsOf      string `col:"COMPLETE-UP-TO"`
}

func bucketPartitionRows(p klammapi.BucketPoint) (rows []bucketPartitionRow) {
	for n := range p.Ends {
		row := bucketPartitionRow{n, p.Starts[n], p.Ends[n], "this point"}
		switch asOf, isBehind := p.AsOf[int32(n)]; {
		case !asOf.IsZero():
			row.AsOf = PointTime(asOf)
		case isBehind:
			row.AsOf = "unknown"
		}
		rows = append(rows, row)
	}
	return rows
}
