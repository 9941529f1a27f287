package registry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/security/acl"
)

// mode says which changes a subject accepts.
type mode string

const (
	readWriteMode mode = "READWRITE"
	readOnlyMode  mode = "READONLY"
	importMode    mode = "IMPORT"
)

// The fields of the records.
const (
	levelField     = "compatibilityLevel"
	normalizeField = "normalize"
	modeField      = "mode"
)

// own returns a setting of the request's subject, or the global one if it has none. It may be nil.
func (r *request) own(kind keyType) *setting {
	s, _ := r.settings.Get(settingKey{kind, r.subject})
	return s
}

// global returns a global setting, or nil.
func (r *request) global(kind keyType) *setting {
	s, _ := r.settings.Get(settingKey{kind: kind})
	return s
}

func (r *request) level() level {
	return cmp.Or(level(r.own(configKey).text(levelField)), level(r.global(configKey).text(levelField)), defaultLevel)
}

func (r *request) mode() mode {
	return cmp.Or(mode(r.own(modeKey).text(modeField)), mode(r.global(modeKey).text(modeField)), readWriteMode)
}

// normalizes reports whether new versions are stored in their normalized spelling.
func (r *request) normalizes() bool { return r.flag("normalize") || r.configuredNormalize() }

func (r *request) configuredNormalize() bool {
	for _, s := range []*setting{r.own(configKey), r.global(configKey)} {
		if s != nil && s.fields[normalizeField] != nil && string(s.fields[normalizeField]) != "null" {
			return string(s.fields[normalizeField]) == "true"
		}
	}
	return false
}

// checkWritable refuses changes in the mode READONLY, and in stored modes that klamm does not know.
func (r *request) checkWritable() error {
	if m := r.mode(); m != readWriteMode && m != importMode {
		return Errorf(NotPermitted, "The mode of %s is %s. Set the mode READWRITE first.", scopeOf(r.subject), m)
	}
	return nil
}

// mayShow checks that the client may see a setting of the request's subject, and that there is one to show.
func (r *request) mayShow(kind keyType, missing Code) error {
	if r.subject == "" {
		return nil
	}
	if err := r.require(acl.Describe); err != nil {
		return err
	}
	if r.own(kind) == nil && !r.flag("defaultToGlobal") {
		return Errorf(missing, "Subject '%s' has no such setting of its own, so the global one applies.", r.subject)
	}
	return nil
}

type shownConfig struct {
	Level     level `json:"compatibilityLevel"`
	Normalize bool  `json:"normalize,omitempty"`
}

func (r *request) showConfig() (any, error) {
	return shownConfig{r.level(), r.configuredNormalize()}, r.mayShow(configKey, levelNotConfigured)
}

func (r *request) setConfig() (any, error) {
	what := "set the compatibility level of " + scopeOf(r.subject)
	if err := cmp.Or(r.requireFor(what, acl.AlterConfigs), r.checkWritable()); err != nil {
		return nil, err
	}
	var body struct {
		Level     level `json:"compatibility,omitempty"`
		Normalize *bool `json:"normalize,omitempty"`
	}
	all, err := r.decodeBody(&body, `{"compatibility":"FULL"}`)
	if err != nil {
		return nil, err
	}
	if name := firstUsed(all, "alias", "compatibilityGroup", "defaultMetadata", "overrideMetadata", "defaultRuleSet",
		"overrideRuleSet"); name != "" {
		return nil, unsupported("the setting " + name)
	}
	changed := fields{}
	if body.Normalize != nil {
		changed[normalizeField] = marshal(*body.Normalize)
		what = fmt.Sprintf("set normalize=%t for %s", *body.Normalize, scopeOf(r.subject))
	}
	if body.Level != "" || body.Normalize == nil {
		body.Level = level(strings.ToUpper(string(body.Level)))
		if !slices.Contains(levels, body.Level) {
			return nil, Errorf(invalidLevel, `The field "compatibility" must be one of %v.`, levels)
		}
		changed[levelField] = marshal(body.Level)
		what = fmt.Sprintf("change the compatibility level of %s from %s to %s", scopeOf(r.subject), r.level(), body.Level)
	}
	return r.setting(configKey, changed, what, body), nil
}

// setting returns the change that sets some fields. If they have these values, it returns the response instead.
func (r *request) setting(kind keyType, changed fields, what string, response any) any {
	key, old := settingKey{kind, r.subject}, cmp.Or(r.own(kind), &setting{})
	next := fields{}
	maps.Copy(next, old.fields)
	maps.Copy(next, changed)
	value := marshal(next)
	if string(value) == string(marshal(old.fields)) {
		return response
	}
	return &Change{Subject: r.subject, What: what, Grows: old.fields == nil,
		Complete: writes([]Record{{old.spellings.last(key.key()), value}}, response)}
}

// unsetting returns the change that removes a setting. Without one, the global settings have their defaults already.
func (r *request) unsetting(kind keyType, what string, response any) (any, error) {
	old := r.own(kind)
	switch {
	case old != nil:
		records := old.spellings.tombstones(settingKey{kind, r.subject}.key())
		return &Change{Subject: r.subject, What: what, Complete: writes(records, response)}, nil
	case r.subject == "":
		return response, nil
	}
	return nil, Errorf(subjectNotFound, "Subject '%s' has no such setting of its own.", r.subject)
}

func (r *request) deleteConfig() (any, error) {
	what := "remove the compatibility level of " + scopeOf(r.subject)
	if err := cmp.Or(r.requireFor(what, acl.AlterConfigs), r.checkWritable()); err != nil {
		return nil, err
	}
	return r.unsetting(configKey, fmt.Sprint(what, ", which was ", r.level()), shownConfig{r.level(), r.configuredNormalize()})
}

type shownMode struct {
	Mode mode `json:"mode"`
}

func (r *request) showMode() (any, error) {
	return shownMode{r.mode()}, r.mayShow(modeKey, modeNotConfigured)
}

func (r *request) setMode() (any, error) {
	if err := r.requireFor("set the mode of "+scopeOf(r.subject), acl.AlterConfigs); err != nil {
		return nil, err
	}
	var body shownMode
	if _, err := r.decodeBody(&body, `{"mode":"READONLY"}`); err != nil {
		return nil, err
	}
	body.Mode = mode(strings.ToUpper(string(body.Mode)))
	switch {
	case body.Mode != readWriteMode && body.Mode != readOnlyMode && body.Mode != importMode:
		return nil, Errorf(invalidMode, `The field "mode" must be READWRITE, READONLY or IMPORT.`)
	case body.Mode == importMode && r.mode() != importMode && !r.flag("force") && r.hasVersions():
		return nil, Errorf(NotPermitted, "Cannot import, because %s has schemas. Add ?force=true to import beside them.",
			scopeOf(r.subject))
	}
	what := fmt.Sprintf("change the mode of %s from %s to %s", scopeOf(r.subject), r.mode(), body.Mode)
	return r.setting(modeKey, fields{modeField: marshal(body.Mode)}, what, body), nil
}

// hasVersions reports whether the request's subject, or else any, has a version that is not deleted.
func (r *request) hasVersions() bool {
	isLive := func(subject string) bool { return len(r.versionsOf(subject, false)) > 0 }
	if r.subject != "" {
		return isLive(r.subject)
	}
	return slices.ContainsFunc(r.subjects.Keys(), isLive)
}

func (r *request) deleteMode() (any, error) {
	what := "remove the mode of " + scopeOf(r.subject)
	if err := r.requireFor(what, acl.AlterConfigs); err != nil {
		return nil, err
	}
	return r.unsetting(modeKey, fmt.Sprint(what, ", which was ", r.mode()), shownMode{r.mode()})
}
