package records

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

// copyCheck has what the records of a copy must be like. Nobody can take a record back that splits a key between two
// partitions, or at which the consumers of the target fail.
type copyCheck struct {
	sample       *sample       // of the target
	fitting      []Partitioner // those that fit the keys of the target
	checksPlaces bool          // the user has not chosen the partitioner, and the target has keys
	isCompacted  bool
	formats      map[schemas.Part]*targetFormats // only for the parts of which the target tells
}

// targetFormats says what the keys or the values of a target are.
type targetFormats struct {
	known   []string        // as formatOf returns them
	subject *Encoder        // the latest version, or nil
	types   []string        // of the subject and the sample
	ids     map[string]bool // those that have passed
}

// examineTarget chooses the partitioner, and prepares the check. Records keep their partitions if both topics have as
// many, which is right for any producer. Otherwise a key belongs where the producers of the target put it.
func (cp *Copy) examineTarget(ctx context.Context, c *ops.Client) error {
	targets := cp.target.Partitions()
	for p := targets; p < len(cp.rest.from) && cp.Partitioner == SamePartition; p++ {
		if cp.rest.from[p] < cp.rest.until[p] {
			return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("--partitioner same needs a partition %d in %s, which has %s", p, cp.To,
				klammapi.Plural(targets, "partition")), Next: "Leave it out, so that the keys choose the partitions."}
		}
	}
	lookup, cancel := context.WithTimeout(ctx, cp.Timeout)
	defer cancel()
	s, err := awaitSample(lookup, c, Read{Topic: cp.To}, cp.target.leaders.topic, cp.Registry)
	if err != nil {
		return err
	}
	cp.check.sample = s
	isItself := cp.To == cp.Read.Topic
	cp.check.isCompacted = strings.Contains(cp.target.leaders.settings["cleanup.policy"], "compact")
	if len(s.keys) > 0 {
		cp.check.fitting, _ = s.fitting()
		cp.check.checksPlaces = cp.Partitioner == "" && targets > 1 && !isItself
	}
	switch {
	case cp.Partitioner != "":
	case targets == cp.source.Partitions():
		cp.Partitioner = SamePartition
	case len(cp.check.fitting) > 0:
		cp.Partitioner = cp.check.fitting[0]
	default:
		cp.Partitioner = Murmur2
	}
	if cp.AllowsMixing || cp.Registry == nil || isItself {
		return nil
	}
	cp.check.formats = map[schemas.Part]*targetFormats{}
	for part, sampled := range s.parts {
		if f := cp.formatsOf(ctx, part, sampled); len(f.known) > 0 {
			cp.check.formats[part] = f
		}
	}
	return nil
}

const (
	withoutSchema = "without a schema"
	withUnknown   = "with a schema that klamm cannot read"
)

func inFormat(f schemas.Format) string {
	if f == schemas.JSON {
		return "in JSON Schema"
	}
	return "in " + string(f)
}

func (cp *Copy) formatsOf(ctx context.Context, part schemas.Part, sampled *sampledPart) *targetFormats {
	f := &targetFormats{ids: map[string]bool{}}
	lookup, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	if latest, err := cp.Registry.API().SchemaByVersion(lookup, part.Subject(cp.To), ops.Latest); err == nil {
		if e, err := cp.Registry.Encoder(lookup, latest, ""); err == nil {
			f.subject = &Encoder{e, latest.Subject, latest.Version}
			f.known, f.types = []string{inFormat(e.Format)}, append(e.Others, e.Type)
		}
	}
	for _, t := range sampled.types {
		f.known, f.types = append(f.known, inFormat(t.Format)), append(f.types, t.name)
	}
	if sampled.plain > 0 && (f.subject == nil || sampled.encoded == 0) {
		f.known = append(f.known, withoutSchema)
	}
	if sampled.unknown > 0 {
		f.known = append(f.known, withUnknown)
	}
	return f
}

// MayRefuse reports whether Count can find a record for which the copy must not begin.
func (cp *Copy) MayRefuse() bool {
	return len(cp.Resume) == 0 && (cp.check.checksPlaces || cp.check.isCompacted || len(cp.check.formats) > 0)
}

// checkFit returns an error for a record that must not go to a partition of the target.
func (cp *Copy) checkFit(ctx context.Context, rec *kgo.Record, partition int32) error {
	c := &cp.check
	agrees := func(p Partitioner) bool { return p.partitionOf(rec.Key, cp.target.Partitions()) == partition }
	switch {
	case rec.Key == nil && c.isCompacted:
		return &ops.Error{Kind: ops.Usage, Text: cp.To + " is compacted, so it refuses this record without a key",
			Next: "Leave out such records with --filter 'key != nil'."}
	case len(rec.Key) == 0, !c.checksPlaces, slices.ContainsFunc(c.fitting, agrees):
	case !c.sample.isConclusive() && !c.sample.hasElsewhere(rec.Key, partition):
	case len(c.fitting) > 0:
		return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the keys of %s are partitioned by %s, as in %s, which "+
			"puts this key into another partition",
			cp.To, c.fitting[0], c.fitting[0].clients()),
			Next: fmt.Sprintf("To use that partitioner, add --partitioner %s. To keep the partitions, add "+
				"--partitioner same.",
				c.fitting[0])}
	case cp.Partitioner != SamePartition:
		return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the keys of %s match no partitioner that klamm knows, "+
			"so this key may land in the wrong partition", cp.To),
			Next: "Choose one with --partitioner murmur2, crc32, fnv1a or same."}
	}
	for _, part := range []schemas.Part{schemas.ValuePart, schemas.KeyPart} {
		if target := c.formats[part]; target != nil {
			if has, wants := target.misfit(ctx, cp.Registry, part.Of(rec)); has != "" {
				return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("the %s is %s, but the %[1]ss of %[3]s are %s", part,
					has, cp.To, wants),
					Next: "Its consumers may fail to read it. To copy it anyway, add --mix-formats."}
			}
		}
	}
	return nil
}

// misfit returns what a field is and what the target has instead, or "" if the target has such fields.
func (t *targetFormats) misfit(ctx context.Context, registry *ops.Registry, f schemas.Field) (has, wants string) {
	id := f.SchemaID()
	if f.Data() == nil || t.ids[id] {
		return "", ""
	}
	d, _ := registry.Decode(ctx, f) // then it has no Schema
	switch has = withoutSchema; {
	case d.Schema != nil:
		has = inFormat(d.Schema.Format)
	case f.LooksEncoded() && !slices.Contains(t.known, withoutSchema) && t.subject == nil:
		has = withUnknown
	case id != "" && slices.ContainsFunc(t.known, func(known string) bool { return known != withoutSchema }):
		return "", "" // its schema may well be right, but it is damaged, or the registry does not answer
	}
	switch {
	case !slices.Contains(t.known, has):
		return has, t.known[0]
	case d.Schema != nil && t.subject != nil && d.Type != "" && t.subject.Type != "" && !slices.Contains(t.types, d.Type) &&
		d.Schema.Format != schemas.JSON: // a title is no name
		return "of the type " + d.Type, "of the type " + t.subject.Type
	case d.Schema != nil || id == "":
		t.ids[id] = true
	}
	return "", ""
}
