package cli

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
	"klamm/internal/tools/recordtext"
	"klamm/internal/tools/schemas"
)

// recordSource makes the records of klamm produce from its arguments or its input.
type recordSource struct {
	in        *input
	request   records.ComposeRequest
	format    string // of --input
	headers   []kgo.RecordHeader
	key       []byte // of --key, or nil
	separator []byte
	tombstone bool
	keepsTime bool
	areLines  bool // the records come from the input

	composer           *records.Composer
	hasKeys, hasValues bool // with a schema
	line               int
	use                func(line int, r *kgo.Record)
	progress           *recordProgress // of the search for a key
}

// newRecordSource checks the options. It asks no broker yet.
func newRecordSource(in *input) (s *recordSource, err error) {
	s = &recordSource{in: in, format: in.str("input"), separator: []byte(in.str("key-separator")),
		tombstone: in.on("tombstone"), keepsTime: in.on("keep-timestamps"), progress: newRecordProgress(in.Env)}
	if s.areLines = len(in.args) == 1 && !s.tombstone; in.flags.Changed("key") {
		s.key = append([]byte{}, in.str("key")...)
	}
	for _, h := range in.list("header") {
		name, value, ok := strings.Cut(h, "=")
		if !ok {
			return nil, usage("--header %q: want NAME=VALUE", h)
		}
		s.headers = append(s.headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	if s.request, err = composeRequest(in); err != nil {
		return nil, err
	}
	switch others := in.given("key", "key-separator", "tombstone"); {
	case !slices.Contains([]string{"lines", "json", "yaml"}, s.format):
		return nil, usage("--input %q: want lines, json or yaml", s.format)
	case s.format == "lines" && (s.keepsTime || s.request.Partitioner == records.SamePartition):
		return nil, usage("--keep-timestamps and --partitioner same need whole records: add --input json or --input yaml")
	case s.format == "lines":
	case len(others) > 0 || len(in.args) > 1:
		return nil, usageNext("Leave it out.", "%s does not go with --input %s, which has whole records",
			append(others, "a value")[0], s.format)
	case s.request.Dialect == schemas.AnyDialect:
		s.request.PrintedDialect = schemas.Klamm
	}
	return s, nil
}

// open finds out how the topic's records are written.
func (s *recordSource) open() (err error) {
	searched := 0
	s.request.Searching = func() {
		if searched++; searched%1024 == 0 {
			s.progress.show("Looked for the key in", searched, 0, 0)
		}
	}
	if s.tombstone {
		s.request.Absent = func(key []byte) {
			s.progress.clear()
			s.in.note("%s has no record with the key %s, so the tombstone deletes nothing.", s.in.args[0], onTerminal(key))
		}
	}
	if s.composer, err = newComposer(s.in, s.request); err == nil {
		s.hasKeys, s.hasValues = s.composer.Usual(schemas.KeyPart) != nil, s.composer.Usual(schemas.ValuePart) != nil
	}
	return err
}

// each calls use with the record of the arguments, or with the records of the input.
func (s *recordSource) each(use func(line int, r *kgo.Record)) error {
	s.use = use
	in := s.in
	switch {
	case len(in.args) > 1:
		return s.fromLine([]byte(in.args[1]))
	case s.tombstone:
		return s.fromLine(nil)
	case in.Interactive && s.format == "lines":
		in.note("Each line is a record. End with Ctrl-D.")
	}
	switch {
	case s.format == "json":
		return in.reader.records(in.note, true, s.fromJSON)
	case s.format == "yaml":
		return s.fromYAML()
	case in.on("raw"):
		return eachLine(in.reader, s.fromLine)
	}
	return in.reader.records(in.note, s.hasValues, s.fromLine)
}

func (s *recordSource) fromLine(line []byte) error {
	if s.line++; s.line == 1 && s.areLines {
		if err := s.checkFirstLine(line); err != nil {
			return err
		}
	}
	if s.hasValues && s.areLines && len(s.separator) == 0 && len(bytes.TrimSpace(line)) == 0 {
		return nil
	}
	r := &kgo.Record{Headers: s.headers, Key: s.key, Value: line}
	if len(s.separator) > 0 {
		if len(line) == 0 && s.areLines { // such as the last line of a file
			return nil
		}
		var ok bool
		if r.Key, r.Value, ok = cutKey(line, s.separator, s.hasKeys); !ok {
			return usage("line %d has no %q between key and value", s.line, s.separator)
		}
		// klamm consume prints nothing for null, and no schema allows empty bytes.
		if s.hasKeys && len(r.Key) == 0 {
			r.Key = nil
		}
		if s.hasValues && len(r.Value) == 0 && s.areLines {
			r.Value = nil
		}
	}
	if s.tombstone {
		r.Value = nil
	}
	return s.send(records.Draft{Record: r}, s.line)
}

// checkFirstLine refuses an input whose lines are probably not meant as values.
func (s *recordSource) checkFirstLine(line []byte) error {
	const otherwise = " --input lines writes each line as a value."
	switch text := string(bytes.TrimSpace(line[:min(len(line), 10)])); {
	case s.in.flags.Changed("input") || s.in.on("raw"):
	case recordtext.IsJSON(line):
		return usageNext("--input json writes them with their keys and headers."+otherwise,
			"the input has whole records, as klamm consume -o json prints them")
	case text == recordtext.YAMLStart:
		return usageNext("--input yaml reads the records of klamm consume -o yaml."+otherwise,
			"the input begins like a document of YAML")
	case len(line) < 10 && (text == "{" || text == "["):
		return usageNext("jq -c . puts each document on one line, and jq -c '.[]' each element of an array."+otherwise,
			"the input begins like JSON over several lines, but each line would be a record")
	}
	return nil
}

func (s *recordSource) fromJSON(line []byte) error {
	if s.line++; len(bytes.TrimSpace(line)) == 0 {
		return nil
	}
	r, err := recordtext.ParseJSON(line)
	return s.sendWhole(r, s.line, err)
}

// largestDocument limits the memory for one record in YAML.
const largestDocument = 256 << 20

func (s *recordSource) fromYAML() error {
	var document []byte
	start := 1
	flush := func() error {
		if len(bytes.TrimSpace(document)) == 0 {
			return nil
		}
		r, err := recordtext.ParseYAML(document)
		return s.sendWhole(r, start, err)
	}
	err := s.in.reader.records(s.in.note, true, func(line []byte) (err error) {
		switch s.line++; {
		case string(bytes.TrimRight(line, " \r")) == recordtext.YAMLStart:
			err = flush()
			document, start = document[:0], s.line
		case len(document)+len(line) > largestDocument:
			err = usage("the record from line %d on has more than %d MiB", start, largestDocument>>20)
		default:
			document = append(append(document, line...), '\n')
		}
		return err
	})
	if err != nil {
		return err
	}
	return flush()
}

// sendWhole sends the result of parsing a whole record.
func (s *recordSource) sendWhole(r recordtext.Record, line int, err error) error {
	switch {
	case err != nil:
	case !s.keepsTime:
		r.Timestamp = time.Time{}
	case r.Timestamp.IsZero():
		err = errors.New("it has no valid time for --keep-timestamps")
	}
	if err != nil {
		return &ops.Error{Text: fmt.Sprintf("line %d is not a whole record: %s", line, shell.Clean(err.Error())),
			Next: "See their form: " + shell.Command("klamm consume", s.in.args[0], shell.Option("-o", s.format))}
	}
	if s.composer.Registry == nil && (r.KeySchema != nil || r.ValueSchema != nil) {
		return usageNext("Leave out --raw, or add it to klamm consume, too.",
			"line %d has a schema, so --raw would not write its bytes", line)
	}
	r.Headers = append(r.Headers, s.headers...)
	return s.send(records.Draft(r), line)
}

func (s *recordSource) send(d records.Draft, line int) error {
	composed, err := s.composer.Compose(s.in, d)
	if s.progress.clear(); err == nil {
		s.use(line, composed.Record)
		for _, other := range composed.Others {
			s.use(line, other)
		}
		return nil
	}
	m, isMisfit := errors.AsType[*records.Misfit](err)
	switch {
	case !isMisfit:
		return err
	case s.areLines:
		return s.in.misfit(m, fmt.Sprintf("line %d: ", line))
	}
	return s.in.misfit(m, "")
}
