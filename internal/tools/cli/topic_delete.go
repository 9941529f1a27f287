package cli

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// deleteTopics shows the topics, asks, and deletes them.
func deleteTopics(in *input) (*result, error) {
	topics, err := in.topicsToDelete()
	if err != nil {
		return nil, err
	}
	if len(topics) == 0 {
		return said([]string{}, "No topic matches. Nothing has changed."), nil
	}
	p, err := change.DeleteTopics(in, in.client, topics, in.on("purge"))
	if err != nil {
		return nil, err
	}
	if len(p.NoRoom) > 0 {
		return nil, needsPurge(p.NoRoom)
	}
	restorable, purge := p.Data.(ops.Restorable), p.Risk == change.Purges
	if in.dryRun {
		return &result{data: topics, head: in.deletionPreview(topics), rows: []struct{}{}, tail: []string{p.Effect, "Nothing has changed."}}, nil
	}
	if err := in.confirmDeletion(p, topics); err != nil {
		return nil, err
	}
	made, err := in.carryOut(p)
	if !made.HasBegun {
		return nil, err
	}
	gone := made.Data.([]string)
	if purge && err != nil && !ops.Denied.Is(err) {
		in.note("Nothing was purged, so deleted topics go to the trash. See them: klamm trash list")
	}
	if len(gone) == 0 {
		return nil, err
	}
	r := said(gone, "Deleted %s.", strings.Join(gone, ", "))
	if restorable.For > 0 && !slices.Contains(restorable.Final, gone[0]) {
		command := in.wayBack(gone[0], shell.Command("klamm trash restore", gone[0]))
		r.tail = []string{fmt.Sprintf("Undo within %s: %s", klammapi.Duration(restorable.For), command)}
	}
	if purge && err == nil {
		err = in.client.PurgeDeleted(in, topics)
	}
	if len(r.tail) == 0 && err == nil {
		r.tail = in.client.TopicInBucket(in, topics[0].Name, topics[0].ID)
	}
	if purge && err == nil {
		r.tail = append(r.tail, filesGoSoon+ops.CheckErasure(gone[0]))
	}
	return r, err
}

// topicsToDelete returns the topics that the arguments name, each once.
func (in *input) topicsToDelete() (all []klammapi.Topic, err error) {
	seen := map[string]bool{}
	for _, arg := range in.args {
		topics, err := in.client.Topics(in, ops.TopicFilter{Pattern: arg, Lag: true})
		if err != nil {
			return nil, err
		}
		if arg == "" || len(topics) == 0 && !ops.IsPattern(arg) { // an empty variable of a script must not select all
			_, err := in.client.Topic(in, arg) // returns an error that suggests a name
			if arg != "" && ops.NotFound.Is(err) && in.on("if-exists") {
				continue
			}
			return nil, err
		}
		for _, t := range topics {
			if !seen[t.Name] && !(t.Internal && ops.IsPattern(arg)) { // * must not take the offsets of all groups
				seen[t.Name] = true
				all = append(all, t)
			}
		}
	}
	return all, nil
}

func (in *input) confirmDeletion(p *change.Plan, topics []klammapi.Topic) error {
	restorable := p.Data.(ops.Restorable)
	if in.yes && !in.on("purge") && (restorable.AtRisk() || restorable.Why != "") { // nobody sees the question
		in.note("%s", p.Effect)
	}
	if in.asks() {
		in.noteAll(in.deletionPreview(topics))
	}
	p.Question, p.Name = "Delete it?", topics[0].Name
	if len(topics) > 1 || slices.ContainsFunc(in.args, ops.IsPattern) {
		p.Question = "Delete " + klammapi.Plural(len(topics), "topic") + "?"
	}
	if in.on("purge") {
		p.Risk, p.Name = change.Purges, in.args[0]
	}
	return in.agreeTo(p)
}

// topicsExamined limits the topics whose use is described before a deletion. The others get a row of a table.
const topicsExamined = 5

// deletionPreview describes topics and their clients.
func (in *input) deletionPreview(topics []klammapi.Topic) (lines []string) {
	var others []klammapi.Topic
	for i, t := range topics {
		var use *ops.TopicUse
		if i < topicsExamined {
			use, _ = in.client.TopicUse(in, t.Name) // a topic without leaders can be deleted, too
		}
		if use == nil {
			others = append(others, t)
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: %s, %s, %s", t.Name, klammapi.Plural(t.Partitions, "partition"), use.Stored, t.Bytes),
			"  last write  "+shell.Clean(use.Written(in.Now())), "  read by     "+shell.Clean(use.ReadBy()))
		if use.Rules > 0 {
			lines = append(lines, fmt.Sprintf("  ACLs        %d for this topic only; they stay", use.Rules))
		}
		if gap := use.Gap(); gap != "" {
			lines = append(lines, "  "+gap)
		}
	}
	if len(others) > 0 {
		lines = append(lines, in.lines(others)...)
	}
	return lines
}
