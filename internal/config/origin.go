package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/spelling"
	"klamm/internal/klammapi"
)

// origin has a broker's static settings as they were written, before references were resolved and keys were translated.
// A later version of the file can be compared with that.
type origin struct {
	path    string                    // absolute; "" without a file
	file    settings                  // at the start
	outside settings                  // of the environment and --override
	unknown []string                  // keys of both
	ignored []klammapi.UnknownSetting // misspelled variables
}

// newOrigin takes the settings of the file, and those that the environment and the overrides have made of them.
func newOrigin(path string, file, all settings) *origin {
	o := &origin{file: settings{}, outside: settings{}}
	if path != "" {
		o.path, _ = filepath.Abs(path) // without it, later edits are not reported
		o.file = file
	}
	for key, s := range all {
		if s != file[key] {
			o.outside[key] = s
		}
	}
	return o
}

// noteUnknown takes the unknown keys from the warnings of the start. Containers get many variables that only look like
// settings, so one counts only if it is misspelled.
func (o *origin) noteUnknown(warnings []Warning) {
	for _, w := range warnings {
		rest, isVariable := strings.CutPrefix(w.Message, ignoredVariable)
		if name, _, _ := strings.Cut(rest, " "); isVariable && misspelled(w.Key) != "" {
			o.ignored = append(o.ignored, klammapi.UnknownSetting{Key: w.Key, Place: "environment " + name})
		} else if w.UnknownKey() != nil {
			o.unknown = append(o.unknown, w.Key)
		}
	}
}

// reread returns the present settings of the file. A file that is gone, or was a pipe, has only served the start.
func (o *origin) reread() (settings, error) {
	info, err := os.Stat(o.path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return o.file, nil
	}
	now := settings{}
	if _, err := now.addFile(o.path); err != nil {
		return o.file, err
	}
	return now, nil
}

// Report reads the broker's file again, and returns the settings that do not count as they are written now.
func (d *Dynamic) Report() klammapi.SettingsReport {
	s := d.current.Load()
	o := cmp.Or(s.static.origin, &origin{})
	file, err := o.reread()
	before := ranking{placed(s.mine, klammapi.ForThisBroker), placed(s.all, klammapi.ForAllBrokers), o.outside, o.file}
	now := before
	now.file = file
	r := klammapi.SettingsReport{File: o.path, Overridden: now.overridden(), Unknown: o.unknownIn(now)}
	if err != nil {
		r.Faults = []string{err.Error()}
	}
	for _, key := range editedKeys(o.file, file) {
		_, isOutside := o.outside[key]
		if problem := invalid(key, file); problem != "" && !isOutside {
			r.Faults = append(r.Faults, Fault{Key: key, Source: file[key].source, Problem: problem}.String())
		} else if isPending(key, before, now) {
			r.Pending = append(r.Pending, cmp.Or(showable(key), "a key in "+cmp.Or(file[key], o.file[key]).source))
		}
	}
	return r
}

// ranking has the settings of a broker by precedence, except that the keys of outside and file rank as one place.
type ranking struct{ mine, all, outside, file settings }

func placed(values map[string]string, source string) settings {
	out := settings{}
	for key, value := range values {
		out[key] = setting{value, source}
	}
	return out
}

// counting returns the setting that decides about a key. Without any, it returns the default and no place.
func (p ranking) counting(key string) klammapi.PlacedSetting {
	names := sameSetting(key)
	for _, place := range [][]settings{{p.mine}, {p.all}, {p.outside, p.file}} {
		for _, name := range names {
			for _, in := range place {
				if s, ok := in[name]; ok {
					return s.named(name)
				}
			}
		}
	}
	return defaultOf(key)
}

func (s setting) named(key string) klammapi.PlacedSetting {
	return klammapi.PlacedSetting{Key: key, Value: strings.TrimSpace(s.value), Place: s.source}
}

// sameSetting returns the keys that only differ from the named one in their unit, by precedence. It is one of them.
func sameSetting(key string) []string {
	for _, g := range synonymGroups {
		if slices.Contains(g, key) {
			return g
		}
	}
	return []string{key}
}

func defaultOf(key string) klammapi.PlacedSetting {
	for _, name := range sameSetting(key) {
		if d := brokerIndex[name]; d != nil && d.HasDefault {
			return klammapi.PlacedSetting{Key: name, Value: d.Default}
		}
	}
	return klammapi.PlacedSetting{Key: key}
}

// meaning returns a value in one spelling, which all keys of sameSetting share.
func meaning(s klammapi.PlacedSetting) string {
	d := brokerDefinition(s.Key)
	if d == nil {
		return s.Value
	}
	v, err := d.parse(s.Value)
	if err != nil {
		return s.Value
	}
	if n, _ := v.(int64); n > 0 && len(sameSetting(s.Key)) > 1 {
		return strconv.FormatInt(n*unitOf(s.Key).Milliseconds(), 10)
	}
	return render(v)
}

// overridden leaves out what is usual. Containers and scripts override the listeners and directories of a common file,
// and Kafka's example has log.retention.hours at its default, beside which people set log.retention.ms. So among static
// settings, only defaults of topics count, and only if somebody has chosen their value.
func (p ranking) overridden() (out []klammapi.OverriddenSetting) {
	for _, in := range []settings{p.all, p.outside, p.file} {
		for _, key := range slices.Sorted(maps.Keys(in)) {
			s, by := in[key].named(key), p.counting(key)
			isStatic := by.Place != klammapi.ForAllBrokers && by.Place != klammapi.ForThisBroker
			switch {
			case secret(key), throttleIndex[key] != nil, meaning(s) == meaning(by):
			case reference().MatchString(s.Value + by.Value): // the values may be equal
			case isStatic && (topicKeyOf[key] == "" || meaning(s) == meaning(defaultOf(key))):
			default:
				out = append(out, klammapi.OverriddenSetting{PlacedSetting: s, By: by})
			}
		}
	}
	return out
}

func editedKeys(before, now settings) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool {
		was, wasSet := before[key]
		is, isSet := now[key]
		return wasSet == isSet && strings.TrimSpace(was.value) == strings.TrimSpace(is.value)
	})
}

// isPending reports whether a restart would change the value of a key.
func isPending(key string, before, now ranking) bool {
	was, is := before.counting(key), now.counting(key)
	switch key {
	case "etcd.member.replace": // it only matters to a broker without data
		return false
	case "etcd.cluster": // running brokers follow etcd's own list
		return (was.Value == "") != (is.Value == "")
	}
	return meaning(was) != meaning(is)
}

// invalid returns the reason why no broker accepts the value of a key, whatever its machine and other settings are.
func invalid(key string, in settings) string {
	s, isSet := in[key]
	d := brokerIndex[key]
	if !isSet || d == nil || reference().MatchString(s.value) {
		return ""
	}
	if _, err := d.parse(s.value); err != nil {
		return err.Allowed
	}
	return ""
}

// unknownIn returns the unknown keys of the start that are still there.
func (o *origin) unknownIn(now ranking) []klammapi.UnknownSetting {
	out := slices.Clone(o.ignored)
	for _, key := range o.unknown {
		if place := now.counting(key).Place; place != "" {
			out = append(out, klammapi.UnknownSetting{Key: key, Place: place})
		}
	}
	for i, u := range out {
		if meant := misspelled(u.Key); meant != "" && now.counting(meant).Place == "" {
			out[i].Meant = meant
		}
		out[i].Key = showable(u.Key)
	}
	return out
}

// typoEdits is the most edits by which a misspelled key differs from the right one.
const typoEdits = 2

// misspelled returns the key that an unknown one stands for almost certainly, or "".
func misspelled(key string) string {
	if topic := topicIndex[key]; topic != nil && len(topic.brokerKeys) > 0 && brokerIndex[key] == nil {
		return topic.brokerKeys[0]
	}
	near := nearestKey(key)
	if near == "" || spelling.Distance(strings.ToLower(key), near, typoEdits+1) > typoEdits {
		return ""
	}
	return near
}

var usualKey = lazy.Regexp(`^[a-z][a-z0-9_-]*(\.[a-z0-9_-]+)+$`)

// showable returns a key, or "" if it may be the rest of a password whose line has lost its backslash.
func showable(key string) string {
	if brokerDefinition(key) != nil || usualKey().MatchString(key) || misspelled(key) != "" {
		return key
	}
	return ""
}

// CheckElsewhere judges the file of a broker that runs on another machine. That one may have other variables and files,
// so the error only has faults that these cannot cure. The warnings have the other faults, and the unknown keys.
func CheckElsewhere(path string) (warnings []Warning, _ error) {
	file := settings{}
	if _, err := file.addFile(path); err != nil {
		return nil, err
	}
	b, all, err := Load(path, nil, nil)
	if err == nil {
		err = b.Refusals()
	}
	for _, w := range all {
		if w.UnknownKey() != nil && showable(w.Key) != "" {
			warnings = append(warnings, w)
		}
	}
	found, isFaulty := errors.AsType[*Faults](err)
	if !isFaulty {
		return warnings, err
	}
	isComplete := !slices.ContainsFunc(found.List, func(f Fault) bool { return reference().MatchString(file[f.Key].value) })
	var certain []Fault
	for _, f := range found.List {
		if invalid(f.Key, file) != "" {
			certain = append(certain, f)
		} else if isComplete {
			warnings = append(warnings, Warning{f.Key, fmt.Sprint("the broker will not start, unless its variables correct this: ", f)})
		}
	}
	if certain != nil {
		return nil, &Faults{certain}
	}
	return warnings, nil
}

// InMilliseconds returns the setting that has the same meaning as one in hours or minutes, and can change while brokers
// run. It returns false for all other keys.
func InMilliseconds(key, value string) (msKey, msValue string, ok bool) {
	msKey = sameSetting(key)[0]
	return msKey, meaning(klammapi.PlacedSetting{Key: key, Value: value}), msKey != key
}
