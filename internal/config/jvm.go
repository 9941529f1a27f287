package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

// Kafka's scripts pass the options in KAFKA_OPTS to Java, and some of its system properties are about security.
const (
	jaasFileProperty = "java.security.auth.login.config"
	krb5FileProperty = "java.security.krb5.conf"
	jaasKey          = "sasl.jaas.config"
)

// systemProperties are the options -Dname=value of a JVM.
type systemProperties map[string]string

func systemPropertiesOf(env []string) systemProperties {
	p := systemProperties{}
	for _, variable := range []string{"JAVA_TOOL_OPTIONS=", "KAFKA_OPTS="} {
		for _, e := range env {
			options, ok := strings.CutPrefix(e, variable)
			if !ok {
				continue
			}
			for _, option := range strings.Fields(options) {
				// Files of variables keep the quotes that a shell would remove.
				if option, ok = strings.CutPrefix(strings.Trim(option, `"'`), "-D"); ok {
					name, value, _ := strings.Cut(option, "=")
					p[name] = strings.Trim(value, `"'`)
				}
			}
		}
	}
	return p
}

// settings returns the keys that stand for system properties. They apply unless the configuration has the key, or
// another source of trusted certificates.
func (p systemProperties) settings(has func(key string) bool) map[string]string {
	out := map[string]string{}
	keys := map[string]string{krb5FileProperty: krb5FileProperty, allowedURLsKey: allowedURLsKey}
	if p["javax.net.ssl.trustStore"] != "" && !has("ssl.truststore.location") && !has("ssl.truststore.certificates") {
		keys["javax.net.ssl.trustStore"], keys["javax.net.ssl.trustStorePassword"] = "ssl.truststore.location", "ssl.truststore.password"
	}
	for property, key := range keys {
		if v, set := p[property]; set && !has(key) {
			out[key] = v
		}
	}
	return out
}

// jaasFile reads the file that the properties name. Without one, there are no sections.
func (p systemProperties) jaasFile() (JAASFile, error) {
	path := strings.TrimPrefix(strings.TrimPrefix(p[jaasFileProperty], "="), "file:")
	if path == "" {
		return nil, nil
	}
	text, err := textfile.ReadCommented(path)
	var f JAASFile
	if err == nil {
		f, err = ParseJAASFile(path, text, p)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the JAAS file of KAFKA_OPTS: %w", err)
	}
	return f, nil
}

// JAASFile has the login modules of each section, such as KafkaServer.
type JAASFile map[string][]LoginModule

// ParseJAASFile parses a JAAS file (Java: ConfigFile). It replaces ${name} in values by system properties. The name is
// for errors.
func ParseJAASFile(name, text string, properties map[string]string) (JAASFile, error) {
	f, err := readJAAS(text, true, func(s *jaasScanner) (JAASFile, error) {
		f := JAASFile{}
		for s.kind != jaasEnd {
			if err := f.addSection(s, properties); err != nil {
				return nil, err
			}
		}
		return f, nil
	})
	if e, ok := errors.AsType[*textfile.Error](err); ok {
		e.Name = name
	}
	return f, err
}

func (f JAASFile) addSection(s *jaasScanner, properties systemProperties) error {
	section := s.value
	if _, twice := f[section]; twice {
		return fmt.Errorf("there is a second section %s: join them", section)
	}
	if s.next(false); s.kind != '{' {
		return s.missing("the start of a section, such as KafkaServer {,")
	}
	f[section] = nil
	for s.next(false); s.kind != '}'; {
		if s.kind == jaasEnd {
			return s.missing("the }; of section " + section)
		}
		start := s.start
		m, err := s.module()
		if err != nil {
			return err
		}
		for _, option := range slices.Sorted(maps.Keys(m.Options)) {
			var ok bool
			if m.Options[option], ok = properties.expand(m.Options[option]); !ok {
				s.start = start
				return fmt.Errorf("%s has a ${name} that KAFKA_OPTS does not set by -Dname=value", option)
			}
		}
		f[section] = append(f[section], m)
	}
	if s.next(false); s.kind == ';' {
		s.next(false)
	} else if !s.lenient {
		return s.missing("the semicolon after }")
	}
	return nil
}

var propertyReference = lazy.Regexp(`\$\{(?:\{.*?(?:\}\}|$)|[^}]*\})`)

// expand replaces each ${name}. It reports false if a property does not exist.
func (p systemProperties) expand(value string) (string, bool) {
	all := true
	return propertyReference().ReplaceAllStringFunc(value, func(ref string) string {
		if strings.HasPrefix(ref, "${{") {
			return ref
		}
		name := ref[2 : len(ref)-1]
		v, set := p[name]
		if !set {
			v = builtInProperty(name)
			all = all && v != ""
		}
		return v
	}), all
}

func builtInProperty(name string) (value string) {
	switch name {
	case "/", "file.separator":
		value = string(os.PathSeparator)
	case "user.dir":
		value, _ = os.Getwd()
	case "user.home":
		value, _ = os.UserHomeDir()
	case "user.name":
		if u, err := user.Current(); err == nil {
			value = u.Username
		}
	}
	return value
}

// entry returns the value of sasl.jaas.config that has the meaning of a section for a mechanism, or "". As in Java, the
// first module that has an option decides, and the first one with a name and a password has the login.
func (f JAASFile) entry(section, mechanism string) string {
	wanted := LoginModule{Class: loginModules[mechanism], Options: map[string]string{}}
	for _, m := range slices.Backward(f[section]) {
		switch {
		case m.Class == wanted.Class:
			maps.Copy(wanted.Options, m.Options)
		case m.hasPassword() && wanted.hasPassword() && m.Options["username"] != "":
			wanted.Options["username"], wanted.Options["password"] = m.Options["username"], m.Options["password"]
		}
	}
	if len(wanted.Options) == 0 {
		return ""
	}
	return wanted.String()
}

// addSystemProperties takes the settings and the logins that Kafka would get from KAFKA_OPTS. It reads the JAAS file
// only if a login is not among the settings.
func (s settings) addSystemProperties(p systemProperties) []Fault {
	const source = "KAFKA_OPTS"
	has := func(key string) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(s)), func(k string) bool { return k == key || strings.HasSuffix(k, "."+key) })
	}
	for key, v := range p.settings(has) {
		s[key] = setting{v, source}
	}
	for name, v := range p {
		if isCheckProperty(name) {
			s[name] = setting{v, "environment"}
		}
	}
	lookups := map[string]func(JAASFile) string{}
	for _, l := range s.listeners() {
		for _, m := range s.mechanisms(l) {
			lookups[mechanismKey(l.Name, m, jaasKey)] = func(f JAASFile) string {
				if own := strings.ToLower(l.Name) + ".KafkaServer"; len(f[own]) > 0 {
					return f.entry(own, m)
				}
				return f.entry("KafkaServer", m)
			}
		}
	}
	if s.text("zookeeper.connect") != "" && !strings.EqualFold(p["zookeeper.sasl.client"], "false") {
		lookups["zookeeper.sasl.jaas.config"] = func(f JAASFile) string {
			if modules := f[cmp.Or(p["zookeeper.sasl.clientconfig"], "Client")]; len(modules) > 0 {
				return modules[0].String()
			}
			return ""
		}
	}
	maps.DeleteFunc(lookups, func(key string, _ func(JAASFile) string) bool { return s.text(key) != "" })
	if len(lookups) == 0 {
		return nil
	}
	f, err := p.jaasFile()
	if err != nil {
		return []Fault{{Key: jaasFileProperty, Problem: err.Error()}}
	}
	for key, lookup := range lookups {
		if entry := lookup(f); entry != "" {
			s[key] = setting{entry, "from " + p[jaasFileProperty]}
		}
	}
	return nil
}

func mechanismKey(listener, mechanism, key string) string {
	return "listener.name." + strings.ToLower(listener+"."+mechanism) + "." + key
}

// text returns the trimmed value of a key, or else its default.
func (s settings) text(key string) string {
	if v, set := s[key]; set {
		return strings.TrimSpace(v.value)
	}
	if d := brokerIndex[key]; d != nil {
		return d.Default
	}
	return ""
}

// listeners returns the listeners with their protocols, as far as they are valid. The checker reports the faults.
func (s settings) listeners() []Endpoint {
	list, _ := parseEndpoints(s.text("listeners"))
	protocols, _ := parseProtocolMap(s.text("listener.security.protocol.map"))
	for i := range list {
		list[i].Protocol = protocols[list[i].Name]
	}
	return list
}

// mechanisms returns the SASL mechanisms that a listener offers.
func (s settings) mechanisms(l Endpoint) []string {
	if !strings.HasPrefix(l.Protocol, "SASL_") {
		return nil
	}
	return splitList(cmp.Or(s.text("listener.name."+strings.ToLower(l.Name)+".sasl.enabled.mechanisms"), s.text("sasl.enabled.mechanisms")))
}
