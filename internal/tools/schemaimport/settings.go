package schemaimport

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"klamm/internal/klammapi"
)

// settingFields is a response to GET /config or GET /mode.
type settingFields map[string]json.RawMessage

// getSetting returns the fields of a setting, which are empty if it is not set, and nil if they are unknown.
func (s *schemaSource) getSetting(ctx context.Context, subject, what, uri string) (settingFields, error) {
	fields := settingFields{}
	if err := s.get(ctx, uri, &fields); err != nil && !hasStatus(err, http.StatusNotFound, http.StatusMethodNotAllowed) {
		return nil, s.unlessDenied(subject, 0, what, err)
	}
	return fields, nil
}

// keepConfig adds the fields of a config to the content, also the absence of those that klamm has.
func (s *schemaSource) keepConfig(subject string, config settingFields) {
	if config == nil {
		return
	}
	names := append(slices.Collect(maps.Keys(config)), klammapi.LevelSetting, klammapi.NormalizeSetting)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		s.settings = append(s.settings, klammapi.ImportedSetting{Subject: subject, Name: name, Value: config[name]})
	}
}

func (s *schemaSource) readSettings(ctx context.Context) error {
	// With defaultToGlobal, Confluent's registry adds the settings of its context :.__GLOBAL:.
	global, err := s.getSetting(ctx, "", "its default level", "/config?defaultToGlobal=true")
	if err != nil {
		return err
	}
	globalMode, err := s.getSetting(ctx, "", "its mode", "/mode?defaultToGlobal=true")
	if err != nil {
		return err
	}
	configs, modes := map[string]settingFields{}, map[string]settingFields{}
	err = readEach(ctx, s, "Reading the settings of subjects", s.subjects, func(ctx context.Context, subject string) error {
		config, err := s.getConfig(ctx, subject, string(global[klammapi.NormalizeSetting]) == "true")
		if err != nil {
			return err
		}
		mode, err := s.getSetting(ctx, subject, "its mode", "/mode/"+subjectInPath(subject))
		s.locked(func() { configs[subject], modes[subject] = config, mode })
		return err
	})
	// Karapace, and Confluent's registry in its first releases, return the global mode for a subject without its own.
	s.mode = modeOf(globalMode)
	inherits := !slices.ContainsFunc(s.subjects, func(subject string) bool { return modeOf(modes[subject]) == "" })
	s.keepConfig("", global)
	for _, subject := range s.subjects {
		if s.keepConfig(subject, configs[subject]); modes[subject] == nil {
			continue
		}
		setting := klammapi.ImportedSetting{Subject: subject, Name: klammapi.ModeSetting}
		if mode := modeOf(modes[subject]); mode != "" && (mode != s.mode || !inherits) {
			setting.Value, _ = json.Marshal(mode) // a string
		}
		s.settings = append(s.settings, setting)
	}
	return err
}

// getConfig is getSetting for the config of a subject. In klamm, a subject always inherits normalize. In other
// registries a config of its own may end that, which only shows in the config that applies.
func (s *schemaSource) getConfig(ctx context.Context, subject string, normalizes bool) (settingFields, error) {
	path := "/config/" + subjectInPath(subject)
	config, err := s.getSetting(ctx, subject, "its level", path)
	if len(config) == 0 || !normalizes || config[klammapi.NormalizeSetting] != nil {
		return config, err
	}
	applied, err := s.getSetting(ctx, subject, "its level", path+"?defaultToGlobal=true")
	if applied[klammapi.NormalizeSetting] == nil {
		config[klammapi.NormalizeSetting] = json.RawMessage("false")
	}
	return config, err
}

// modeOf returns the mode in a response, or "". The override only differs for the subjects below a mode.
func modeOf(fields settingFields) (mode string) {
	_ = json.Unmarshal(fields[klammapi.ModeSetting], &mode) // it may be absent
	return strings.TrimSuffix(mode, "_OVERRIDE")
}
