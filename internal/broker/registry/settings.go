package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/security/acl"
)

// mode says which changes a subject accepts.
type mode string

const (
	readWriteMode mode = "READWRITE"
	readOnlyMode  mode = "READONLY"
	importMode    mode = "IMPORT"
	// overrideMode is a global mode of Confluent's registry. It is READONLY, also for subjects with a mode of their own.
	overrideMode mode = "READONLY_OVERRIDE"
)

// The fields of the records.
const (
	levelField     = "compatibilityLevel"
	normalizeField = "normalize"
	validateField  = "validateNewSchemas"
	modeField      = "mode"
)

// allContexts is the subject under which Confluent's registry keeps the settings that all contexts inherit.
const allContexts = ":.__GLOBAL:"

// own returns a setting of the request's subject, or the global one if it has none. It may be nil.
func (r *request) own(kind keyType) *setting {
	s, _ := r.settings.Get(settingKey{kind, r.subject})
	return s
}

// scopes returns the subjects whose settings apply to that of the request, in the order in which they count.
func (r *request) scopes() []string { return []string{r.subject, "", allContexts} }

// field returns the value that a field of the settings has for the request's subject, or nil.
func (r *request) field(kind keyType, name string) json.RawMessage {
	for _, subject := range r.scopes() {
		s, ok := r.settings.Get(settingKey{kind, subject})
		if ok && !slices.Contains([]string{"", "null", `""`}, string(s.fields[name])) {
			return s.fields[name]
		}
	}
	return nil
}

func (r *request) isOn(name string, byDefault bool) bool {
	if value := r.field(configKey, name); value != nil {
		return string(value) == "true"
	}
	return byDefault
}

func (r *request) level() level {
	return cmp.Or(level(textOf(r.field(configKey, levelField))), defaultLevel)
}

func (r *request) mode() mode {
	global, _ := r.settings.Get(settingKey{kind: modeKey})
	switch {
	case global.text(modeField) == string(overrideMode):
		return overrideMode
	case r.own(modeKey) == nil && r.subject != "" && r.isFrozen():
		return readOnlyMode
	}
	return cmp.Or(mode(textOf(r.field(modeKey, modeField))), readWriteMode)
}

// normalizes reports whether new versions are stored in their normalized spelling.
func (r *request) normalizes() bool { return r.flag("normalize") || r.isOn(normalizeField, false) }

// lackedSetting returns a setting of other registries that decides about new versions, and that klamm lacks, or "".
func lackedSetting(config fields) string {
	if policy := textOf(config["compatibilityPolicy"]); policy != "" && !strings.EqualFold(policy, "STRICT") {
		return fmt.Sprintf("compatibilityPolicy=%.40s", policy)
	}
	return firstUsed(config, "compatibilityGroup", "defaultMetadata", "overrideMetadata", "validateFields")
}

// checkSettings refuses a new version that klamm would judge or store differently than the subject's settings say.
// Applications that add nothing are not affected by such settings, so the registry keeps serving them.
func (r *request) checkSettings() error {
	for _, subject := range r.scopes() {
		s, _ := r.settings.Get(settingKey{configKey, subject})
		if subject == allContexts {
			subject = ""
		}
		if s != nil && lackedSetting(s.fields) != "" {
			return Errorf(NotPermitted, "klamm's schema registry does not support the setting %s, which another registry has "+
				"stored for %s. %s.", lackedSetting(s.fields), scopeOf(subject), removal(subject))
		}
	}
	return nil
}

// removal says how to remove the settings of a subject, or the global ones for "".
func removal(subject string) string {
	command := "klamm schema compatibility"
	if subject != "" {
		command = shell.Command(command, subject)
	}
	return "Note its compatibility level, run " + command + " --set default, and set the level again"
}

// checkWritable refuses changes in the mode READONLY, and in stored modes that klamm does not know.
func (r *request) checkWritable() error {
	if m := r.mode(); m != readWriteMode && m != importMode {
		return Errorf(NotPermitted, "The mode of %s is %s. Set it to READWRITE first.", scopeOf(r.subject), m)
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
	// Validate is nil unless it is set.
	Validate json.RawMessage `json:"validateNewSchemas,omitempty"`
}

func (r *request) config() shownConfig {
	return shownConfig{r.level(), r.isOn(normalizeField, false), r.field(configKey, validateField)}
}

func (r *request) showConfig() (any, error) {
	return r.config(), r.mayShow(configKey, levelNotConfigured)
}

func (r *request) setConfig() (any, error) {
	what := "set the compatibility level of " + scopeOf(r.subject)
	if err := cmp.Or(r.requireFor(what, acl.AlterConfigs), r.checkWritable()); err != nil {
		return nil, err
	}
	var body struct {
		Level     level `json:"compatibility,omitempty"`
		Normalize *bool `json:"normalize,omitempty"`
		Validate  *bool `json:"validateNewSchemas,omitempty"`
	}
	all, err := r.decodeBody(&body, `{"compatibility":"FULL"}`)
	if err != nil {
		return nil, err
	}
	if name := cmp.Or(firstUsed(all, "alias", "defaultRuleSet", "overrideRuleSet"), lackedSetting(all)); name != "" {
		return nil, unsupported("the setting " + name)
	}
	changed := fields{}
	set := func(name string, on *bool) {
		if on != nil {
			changed[name], what = marshal(*on), fmt.Sprintf("set %s=%t for %s", name, *on, scopeOf(r.subject))
		}
	}
	set(validateField, body.Validate)
	set(normalizeField, body.Normalize)
	if body.Level != "" || len(changed) == 0 {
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
	subjects := []string{r.subject}
	if r.subject == "" {
		subjects = append(subjects, allContexts)
	}
	var records []Record
	for _, subject := range subjects {
		if old, ok := r.settings.Get(settingKey{kind, subject}); ok {
			records = append(records, old.spellings.tombstones(settingKey{kind, subject}.key())...)
		}
	}
	switch {
	case records != nil:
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
	return r.unsetting(configKey, fmt.Sprint(what, ", which was ", r.level()), r.config())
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
		return nil, Errorf(NotPermitted, "Cannot import, because %s has schemas. Add ?force=true to import anyway.",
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
