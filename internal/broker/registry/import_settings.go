package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// planSetting gives one field of a setting the value that it has in the other registry.
func (u *importation) planSetting(in klammapi.ImportedSetting) (klammapi.SchemaVerdict, error) {
	verdict := klammapi.SchemaVerdict{Effect: klammapi.ImportAdds}
	key, value, err := importedSetting(in)
	if err != nil {
		return verdict, err
	}
	stored, _ := u.settings.Get(key)
	old := cmp.Or(u.newSettings[key], stored, &setting{})
	former := old.fields[in.Name]
	if in.Subject == "" { // it may be stored for all contexts
		former = u.about("").field(key.kind, in.Name)
	}
	before, after := key.shown(in.Name, former), key.shown(in.Name, value)
	switch {
	case key.kind == "", before == after:
		return klammapi.SchemaVerdict{Effect: klammapi.ImportKnown}, nil
	case former != nil, len(u.versionsOf(in.Subject, true)) > 0, in.Subject == "" && u.Stats().Subjects > 0:
		verdict.Effect = klammapi.ImportReplaces
		if u.about(in.Subject).require(acl.AlterConfigs) == nil {
			verdict.Change = fmt.Sprintf("change %s of %s from %s to %s", settingNames[in.Name], scopeOf(in.Subject),
				before, after)
		}
	}
	if err := u.mayChange(in.Subject, acl.AlterConfigs); err != nil {
		return verdict, err
	}
	next := &setting{fields: fields{}, spellings: old.spellings}
	maps.Copy(next.fields, old.fields)
	if next.fields[in.Name] = value; value == nil {
		delete(next.fields, in.Name)
	}
	if u.newSettings[key] = next; len(next.fields) == 0 {
		u.records = append(u.records, old.spellings.tombstones(key.key())...)
	} else {
		u.records = append(u.records, Record{old.spellings.last(key.key()), marshal(next.fields)})
	}
	return verdict, nil
}

// settingNames names the fields that an import copies.
var settingNames = map[string]string{levelField: "the compatibility level", normalizeField: "normalize",
	validateField: validateField, modeField: "the mode"}

// importedSetting returns the key of a field, and its value or nil. The key has no kind if there is nothing to store.
func importedSetting(in klammapi.ImportedSetting) (key settingKey, value json.RawMessage, err error) {
	if in.Subject != "" {
		if err := checkImportedSubject(in.Subject); err != nil {
			return key, nil, err
		}
	}
	key = settingKey{configKey, in.Subject}
	if string(in.Value) != "null" {
		value = in.Value
	}
	given := &setting{fields: fields{in.Name: value}}
	var isValid bool
	switch text := given.text(in.Name); in.Name {
	case levelField:
		isValid = slices.Contains(levels, level(text))
	case normalizeField, validateField:
		isValid = string(value) == "true" || string(value) == "false"
	case modeField: // the whole registry keeps its own
		key.kind = modeKey
		isValid = in.Subject != "" && slices.Contains([]mode{readWriteMode, readOnlyMode, importMode}, mode(text))
	case "validateRules": // rules are refused anyway
		return settingKey{}, nil, nil
	default: // unlike a load, an import can also refuse the settings that klamm does not know yet
		if isEmpty(value) || in.Name == "compatibilityPolicy" && lackedSetting(given.fields) == "" {
			return settingKey{}, nil, nil
		}
	}
	if !isValid && (value != nil || key == settingKey{kind: modeKey}) {
		return key, nil, Errorf(NotPermitted, "It has the setting %.100s=%.100s, which klamm does not support.", in.Name,
			strings.Trim(string(marshal(value)), `"`))
	}
	return key, value, nil
}

// shown returns the value of a field for a message. A global one that is not set has its default.
func (k settingKey) shown(name string, value json.RawMessage) string {
	switch {
	case value != nil && string(value) != "null":
		return strings.Trim(string(value), `"`)
	case k.subject != "":
		return "the default"
	case name == levelField:
		return string(defaultLevel)
	}
	return strconv.FormatBool(name == validateField)
}
