package cli

import (
	"errors"
	"slices"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func createCommand() Command {
	return Command{Path: "topic create", Args: "TOPIC [KEY=VALUE...]", Min: 1, Max: -1,
		Short:   "Create a topic, optionally with settings",
		Example: "klamm topic create orders --partitions 12 --config retention.ms=7d", Changes: true, Run: createTopic,
		Flags: func(f *pflag.FlagSet) {
			f.IntP("partitions", "p", 0, "number of partitions (default: num.partitions of the brokers)")
			f.IntP("replication-factor", "r", 0, "replicas of each partition (default: default.replication.factor)")
			alias(f, "replication-factor", "replicas", "copies")
			f.StringArray("config", nil, "a setting as `KEY=VALUE`; repeatable")
			alias(f, "config", "topic-config")
			f.Bool("if-not-exists", false, "succeed if the topic exists as the options describe it")
			f.Bool("ensure", false, "the same as --if-not-exists")
			f.Bool("ignore-differences", false,
				"like --if-not-exists, but only warn if the topic differs or is in the trash")
		}}
}

func createTopic(in *input) (*result, error) {
	settings, err := rawSettings(slices.Concat(in.args[1:], in.list("config")))
	if err != nil {
		return nil, err
	}
	want := ops.NewTopic{Name: in.args[0], Partitions: in.num("partitions"), Copies: in.num("replication-factor"),
		Settings: settings}
	isRepeatable := in.on("if-not-exists") || in.on("ensure") || in.on("ignore-differences")
	if isRepeatable {
		if err := in.failOrNote(in.client.CheckNotDeleted(in, want.Name)); err != nil {
			return nil, err
		}
	}
	t, err := in.client.CreateTopic(in, want, in.dryRun)
	if errors.Is(err, kerr.TopicAlreadyExists) && !errors.Is(err, ops.ErrBeingDeleted) && isRepeatable {
		return done(existingTopic(in), in.failOrNote(in.client.CompareTopic(in, want)))
	}
	if err != nil {
		return nil, withSettingHint(err, settings)
	}
	shape := ""
	if t.Partitions > 0 {
		shape = ": " + shapeOf(t.Partitions, t.Copies)
	}
	if in.dryRun {
		return said(t, "Would create %s%s. Nothing has changed.", t.Name, shape), nil
	}
	return said(t, "Created %s%s. Write to it: %s", t.Name, shape, shell.Command("klamm produce", t.Name)), nil
}

// failOrNote returns the result of a check. With --ignore-differences, it only shows what the check has found.
func (in *input) failOrNote(err error) error {
	e, isOwn := errors.AsType[*ops.Error](err)
	switch {
	case !in.on("ignore-differences"):
		if isOwn && (errors.Is(err, ops.ErrUnlike) || e.Kind == ops.Denied) {
			e.Next += "\nTo go on without this check, add --ignore-differences."
		}
		return err
	case isOwn && errors.Is(err, ops.ErrUnlike):
		in.note("Warning: %s. %s", e.Text, e.Next)
	}
	return nil
}

// existingTopic describes a topic that a creation has met, as far as the user may see it.
func existingTopic(in *input) *result {
	t, shape := klammapi.Topic{Name: in.args[0], Partitions: -1, Copies: -1, Bytes: -1}, ""
	if found, _ := in.client.Topics(in, ops.TopicFilter{Pattern: t.Name, Internal: true}); len(found) == 1 {
		t, shape = found[0], ": "+shapeOf(found[0].Partitions, found[0].Copies)
	}
	return said(t, "%s exists already%s. Nothing has changed.", t.Name, shape)
}
