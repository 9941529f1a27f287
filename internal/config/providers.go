package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
)

// A value in a file, a variable or an override may refer to another place: ${file:/path:key} is a key of a properties
// file, ${directory:/path:name} the content of a file, and ${env:NAME} an environment variable (Kafka:
// FileConfigProvider, DirectoryConfigProvider, EnvVarConfigProvider; KIP-297, KIP-632, KIP-887). Unlike in Kafka the
// three work without config.providers.
//
// References in settings that clients send are never resolved. Otherwise a client could read the broker's files
// (CVE-2024-31141).
var reference = lazy.Regexp(`\$\{([^}:]+):(?:([^}:]*):)?([^}]*)\}`)

const providersKey = "config.providers"

// providerClasses has Kafka's providers by class.
var providerClasses = map[string]string{
	"org.apache.kafka.common.config.provider.FileConfigProvider":      "file",
	"org.apache.kafka.common.config.provider.DirectoryConfigProvider": "directory",
	"org.apache.kafka.common.config.provider.EnvVarConfigProvider":    "env",
}

// provider is a source of values.
type provider struct {
	kind  string         // file, directory or env
	paths []string       // allowed.paths; empty for all
	names *regexp.Regexp // allowlist.pattern; nil for all
}

// resolver replaces references by values.
type resolver struct {
	providers map[string]provider
	files     map[string]map[string]string // that were read, by path
}

// newResolver reads config.providers and the settings of each provider.
func newResolver(props map[string]string) (*resolver, error) {
	r := &resolver{providers: map[string]provider{"file": {kind: "file"}, "directory": {kind: "directory"}, "env": {kind: "env"}}, files: map[string]map[string]string{}}
	var errs []error
	for _, name := range strings.Split(props[providersKey], ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		prefix := providersKey + "." + name
		kind, known := providerClasses[strings.TrimSpace(props[prefix+".class"])]
		if !known {
			errs = append(errs, fmt.Errorf("%s.class must be one of %s: klamm does not load Java classes", prefix, strings.Join(slices.Sorted(maps.Keys(providerClasses)), ", ")))
			continue
		}
		p := provider{kind: kind}
		for _, path := range strings.Split(props[prefix+".param.allowed.paths"], ",") {
			if path = strings.TrimSpace(path); path != "" {
				p.paths = append(p.paths, filepath.Clean(path))
			}
		}
		if pattern := props[prefix+".param.allowlist.pattern"]; pattern != "" {
			var err error
			if p.names, err = regexp.Compile(`^(?:` + pattern + `)$`); err != nil {
				errs = append(errs, fmt.Errorf("%s.param.allowlist.pattern: %w", prefix, err))
			}
		}
		r.providers[name] = p
	}
	return r, errors.Join(errs...)
}

// resolve replaces the references in a value. References to providers that do not exist stay as they are.
func (r *resolver) resolve(value string) (string, error) {
	var errs []error
	out := reference().ReplaceAllStringFunc(value, func(ref string) string {
		m := reference().FindStringSubmatch(ref)
		p, known := r.providers[m[1]]
		if !known {
			return ref
		}
		v, err := r.get(p, m[2], m[3])
		if i := strings.LastIndexByte(m[3], ':'); err != nil && i >= 0 { // the colon is the path's, as after a drive letter
			if other, failed := r.get(p, m[2]+":"+m[3][:i], m[3][i+1:]); failed == nil {
				return other
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", ref, err))
		}
		return v
	})
	return out, errors.Join(errs...)
}

func (r *resolver) get(p provider, path, name string) (string, error) {
	if p.kind == "env" {
		v, set := os.LookupEnv(name)
		switch {
		case p.names != nil && !p.names.MatchString(name):
			return "", errors.New("allowlist.pattern does not allow this variable")
		case !set:
			return "", errors.New("the environment does not have this variable")
		}
		return v, nil
	}
	if !p.allows(path) {
		return "", errors.New("allowed.paths does not have this path")
	}
	if p.kind == "directory" {
		if name != filepath.Base(name) || name == ".." {
			return "", errors.New("the name must be that of a file in the directory")
		}
		text, err := textfile.Read(filepath.Join(path, name))
		return strings.TrimRight(text, "\n"), err // editors and echo add a line end that no secret has
	}
	if r.files[path] == nil {
		props, _, err := ReadProperties(path)
		if err != nil {
			return "", err
		}
		r.files[path] = props
	}
	v, set := r.files[path][name]
	if !set {
		return "", fmt.Errorf("the file does not have the key %q", name)
	}
	return v, nil
}

func (p *provider) allows(path string) bool {
	path = filepath.Clean(path)
	return len(p.paths) == 0 || slices.ContainsFunc(p.paths, func(dir string) bool {
		return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
	})
}

// resolve replaces the references in all settings. It warns about files with passwords that every account can read.
func (s settings) resolve() ([]Fault, []Warning) {
	props := map[string]string{}
	for k, v := range s {
		props[k] = v.value
	}
	r, err := newResolver(props)
	if err != nil {
		return []Fault{{Key: providersKey, Value: props[providersKey], Set: true, Source: s[providersKey].source, Problem: err.Error()}}, nil
	}
	var faults []Fault
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if key == providersKey || strings.HasPrefix(key, providersKey+".") {
			delete(s, key)
			continue
		}
		v, err := r.resolve(s[key].value)
		if err != nil {
			faults = append(faults, Fault{Key: key, Source: s[key].source, Problem: err.Error()})
		}
		s[key] = setting{v, s[key].source}
	}
	var open []Warning
	for _, path := range slices.Sorted(maps.Keys(r.files)) {
		if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o004 != 0 {
			open = append(open, Warning{"", fmt.Sprintf("%s holds values of the configuration, and every account of this machine can read it: run %s",
				path, shell.Command("chmod o-r", path))})
		}
	}
	return faults, open
}

// resolveProperties returns properties with their references replaced.
func resolveProperties(props map[string]string) (map[string]string, error) {
	r, err := newResolver(props)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string, len(props))
	errs := []error{}
	for _, key := range slices.Sorted(maps.Keys(props)) {
		v, err := r.resolve(props[key])
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		}
		out[key] = v
	}
	return out, errors.Join(errs...)
}
