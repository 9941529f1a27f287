package change

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/config"
	"klamm/internal/tools/ops"
)

// SettingsChange asks to set some settings, and to remove others.
type SettingsChange struct {
	Of    ops.Configurable
	Set   map[string]string
	Unset []string
	Purge bool // the caller purges the records that it deletes afterwards
}

func settingText(key, value string) string { return cmp.Or(ops.Readable(key, value), "the default") }

// settingWords returns settings as the arguments of a command.
func settingWords(settings map[string]string) (words []string) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		words = append(words, key+"="+ops.Typed(key, settings[key]))
	}
	return words
}

func (s SettingsChange) command(options ...any) string {
	var commands []string
	if len(s.Set) > 0 {
		commands = append(commands, shell.Command("klamm config set", append([]any{s.Of, settingWords(s.Set)}, options...)...))
	}
	if len(s.Unset) > 0 {
		commands = append(commands, shell.Command("klamm config unset", append([]any{s.Of, s.Unset}, options...)...))
	}
	return strings.Join(commands, " && ")
}

// ForecastLabel is the label of the fact about the size that a retention leads to. One that does not fit is a warning.
const ForecastLabel = "Forecast"

// Settings plans a change of settings. The values that it replaces are premises. Data is a []ops.Change.
func Settings(ctx context.Context, c *ops.Client, s SettingsChange) (*Plan, error) {
	same, err := sameOwner(ctx, c, s.Of)
	if err != nil {
		return nil, err
	}
	changes, loss, err := c.PreviewSettings(ctx, s.Of, s.Set, s.Unset)
	if err != nil {
		return nil, err
	}
	s.Set = maps.Clone(s.Set)
	var keys []string
	p := &Plan{Effect: "This deletes no records now. You can undo it.", Verb: "Change", Loss: loss, Data: changes}
	for _, ch := range changes {
		if keys = append(keys, ch.Key); !slices.Contains(s.Unset, ch.Key) {
			s.Set[ch.Key] = ch.Value
		}
		label := ""
		if len(changes) > 1 {
			label = ch.Key + " "
		}
		p.addFact("Now", label+settingText(ch.Key, ch.Was))
		p.addFact("Afterwards", label+settingText(ch.Key, ch.Value))
	}
	if f := c.ForecastSettings(ctx, s.Of, changes); f != nil && f.Fits() {
		p.addFact(ForecastLabel, f)
	} else if f != nil {
		p.warn(f.String())
	}
	p.Question = fmt.Sprintf("Change %s of %s?", strings.Join(keys, ", "), strings.Replace(s.Of.String(), "/", " ", 1))
	p.Assume(same, s.sameEffect(changes, loss != ""))
	if loss != "" {
		p.Effect, p.Risk, p.Name = "This change deletes records.", Loses, cmp.Or(s.Of.Topic, s.Of.String())
		if _, setsTrash := s.Set["trash.retention.ms"]; !setsTrash {
			if outlook := p.foreseeUndo(ctx, c, s.Of.Topic, s.Purge); outlook.Kept > 0 && len(p.NoRoom) == 0 {
				p.Effect = joined(p.Effect, outlook.ForRecords())
			}
		}
	}
	p.Command = s.command(p.purgeOption(s.Purge)...)
	p.Apply = func(ctx context.Context, c *ops.Client, r *Result) error {
		var outlook ops.Outlook
		if slices.ContainsFunc(keys, config.IsRetentionKey) {
			outlook = c.Outlook(ctx, s.Of.Topic)
		}
		if _, err := c.ChangeSettings(ctx, s.Of, s.Set, s.Unset, false); err != nil {
			return err
		}
		for _, ch := range changes {
			r.Text = joined(r.Text, fmt.Sprintf("%s is now %s (was %s).", ch.Key, settingText(ch.Key, ch.Value),
				settingText(ch.Key, ch.Was)))
		}
		r.Undo = undoOfSettings(s.Of, changes, same)
		r.undoByEntry(c.EntrySince(ctx, outlook, "settings", "")) // that also brings the records back
		return nil
	}
	return p, nil
}

// sameOwner returns SameTopics for the settings of a topic, and for others a premise that always holds.
func sameOwner(ctx context.Context, c *ops.Client, of ops.Configurable) (Premise, error) {
	if of.Topic == "" {
		return sameIDs(nil), nil
	}
	return SameTopics(ctx, c, of.Topic)
}

// sameEffect returns the premise that the change replaces the same values, and deletes no records unless it did.
func (s SettingsChange) sameEffect(shown []ops.Change, deletes bool) Premise {
	return func(ctx context.Context, c *ops.Client) error {
		now, loss, err := c.PreviewSettings(ctx, s.Of, s.Set, s.Unset)
		if err != nil {
			return err
		}
		for i, ch := range now {
			if ch != shown[i] {
				return outdated("the setting %s was changed to %s", ch.Key, settingText(ch.Key, ch.Was))
			}
		}
		if loss != "" && !deletes {
			return outdated("the change would delete records, which the preview did not show: the cluster has changed")
		}
		return nil
	}
}

// undoOfSettings returns the undo of changes, or nil if a former value is a secret, which brokers do not report.
func undoOfSettings(of ops.Configurable, changes []ops.Change, same Premise) *Undo {
	back := SettingsChange{Of: of, Set: map[string]string{}}
	left := map[string]string{}
	for _, ch := range changes {
		switch left[ch.Key] = ch.Value; {
		case ch.Was == ops.HiddenValue:
			return nil
		case ch.WasOwn && ch.Was == ch.Value:
		case ch.WasOwn:
			back.Set[ch.Key] = ch.Was
		case ch.Value != "":
			back.Unset = append(back.Unset, ch.Key)
		}
	}
	if len(back.Set)+len(back.Unset) == 0 {
		return nil
	}
	return &Undo{back.command(), provided(func(ctx context.Context, c *ops.Client) (*Plan, error) {
		p, err := Settings(ctx, c, back)
		if err != nil {
			return nil, err
		}
		for _, ch := range p.Data.([]ops.Change) {
			if ch.WasOwn != (left[ch.Key] != "") || ch.WasOwn && ch.Was != ops.HiddenValue && !sameValue(ch.Was, left[ch.Key]) {
				return nil, outdated("the setting %s was changed to %s", ch.Key, settingText(ch.Key, ch.Was))
			}
		}
		return p, nil
	}, same)}
}

// sameValue reports whether a broker's value is one that was set. Brokers report lists, booleans and numbers in their
// own spelling.
func sameValue(reported, set string) bool {
	var a, b float64
	if _, err := fmt.Sscanln(reported+" "+set, &a, &b); err == nil {
		return a == b
	}
	return strings.EqualFold(strings.ReplaceAll(reported, " ", ""), strings.ReplaceAll(set, " ", ""))
}
