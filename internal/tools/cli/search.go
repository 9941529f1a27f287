package cli

import (
	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/tools/filter"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// selectionFlags defines the options that select records, for consume and topic copy.
func selectionFlags(f *pflag.FlagSet) {
	f.IntP("last", "n", 0, "the newest N records of the topic, by time")
	f.String("since", "", "records from this time on: 13:00, yesterday, 2h")
	f.String("until", "", "only records before this time")
	f.String("offset", "", "from this offset in each partition, or earliest or latest")
	f.IntP("partition", "p", -1, "only this partition")
	f.Int("max-messages", 0, "stop after this many records")
	alias(f, "max-messages", "num", "limit")
	f.String("filter", "", "only records that contain this word, or for which this expression is true")
	f.String("key", "", "only records with exactly this key, in any partition")
}

// selection returns the records that the options of selectionFlags read, and the filter for them.
func selection(in *input, fromBeginning bool) (read records.Read, matcher *filter.Matcher, err error) {
	read = records.Read{Topic: in.args[0], Partition: int32(in.num("partition")), Last: in.num("last"), Offset: -1}
	offset := in.str("offset")
	if fromBeginning {
		if others := in.given("offset", "since", "last"); len(others) > 0 {
			return read, nil, usageNext("Choose one of them.", "--from-beginning cannot be combined with %s", others[0])
		}
		offset = "earliest"
	}
	switch offset {
	case "":
	case "earliest", "start":
		read.Offset = 0
	case "latest", "end":
		read.Follow = true
	default:
		read.Offset, err = textfile.Int(offset, 64)
		if err != nil || read.Offset < 0 {
			return read, nil, usage("--offset %s: want a number from 0 on, earliest or latest", shell.Word(offset))
		}
	}
	if since := in.str("since"); since != "" {
		if read.Since, err = parseTime(since, in.Now()); err != nil {
			return read, nil, err
		}
	}
	search := filter.Search{Text: in.str("filter"), Zone: in.Now().Location()}
	if in.flags.Changed("key") {
		search.Key = append([]byte{}, in.str("key")...)
	}
	if until := in.str("until"); until != "" {
		if search.Until, err = parseTime(until, in.Now()); err != nil {
			return read, nil, err
		}
		if !search.Until.After(read.Since) {
			return read, nil, usageNext("Write both with their dates, as in 2026-12-17T14:30.", "--until %s is not after --since %s",
				ops.ZonedTime(search.Until.Local()), ops.ZonedTime(read.Since.Local()))
		}
	}
	matcher, err = filter.Parse(search)
	return read, matcher, err
}

// noteDoubts says what a filter has probably misunderstood. It does so in a pipe, too, where an empty output would deny
// records that exist.
func (in *input) noteDoubts(filter *filter.Matcher) {
	for _, doubt := range filter.Doubts() {
		in.note("%s", doubt)
	}
}
