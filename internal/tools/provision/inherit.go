package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"klamm/internal/config"
)

// inheritance is what new hosts get from the edited files of the others. Without it, a new broker would lack the
// cluster's retention and its backup.
type inheritance struct {
	shared map[string]*string // nil for a setting that all have removed
	from   []string           // the hosts whose files were read
	left   []string           // edited settings that differ, or describe one machine
}

// hostSettings are the settings in a host's file, and those that it had at first.
type hostSettings struct {
	host       string
	now, first map[string]string
}

func (p *Plan) readSettings(host string) (hostSettings, error) {
	path := p.path(folderOf(host), settingsFile)
	now, _, err := config.ReadProperties(path)
	if err != nil {
		return hostSettings{}, err
	}
	if file, err := os.ReadFile(path); err == nil && len(p.withoutFirstFactors(file)) < len(file) {
		removed, _ := config.ParseProperties(replicationLines(p.state.Founders, 1))
		maps.DeleteFunc(now, func(key, value string) bool { return value != "" && removed[key] == value })
	}
	first, _ := config.ParseProperties(string(p.before.serverProperties(host))) // the template is valid
	return hostSettings{host, now, first}, nil
}

// edited may return a key twice.
func (h hostSettings) edited() []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(h.now)), maps.Keys(h.first))
	return slices.DeleteFunc(keys, func(key string) bool { return !differs(h.now, h.first, key) })
}

// readInheritance reads the files of the hosts, if one of them has none yet.
func (p *Plan) readInheritance(hosts []string) error {
	var all []hostSettings
	var unreadable error
	grows := false
	for _, host := range hosts {
		h, err := p.readSettings(host)
		if errors.Is(err, fs.ErrNotExist) {
			grows = grows || p.replaced[host] == ""
			continue
		}
		all, unreadable = append(all, h), errors.Join(unreadable, err)
	}
	switch {
	case !grows || p.IsNew:
	case unreadable != nil:
		return fmt.Errorf("a new host needs the settings of the others: %w", unreadable)
	case len(all) == 0:
		p.warn("no host has a %s here, so the new ones lack any settings that you have added", settingsFile)
	default:
		p.inherit(inheritanceOf(all))
	}
	return nil
}

// inherit names no values, which may be passwords.
func (p *Plan) inherit(in inheritance) {
	p.inheritance, p.Inherited = in, slices.Sorted(maps.Keys(in.shared))
	if len(in.left) > 0 {
		p.warn("a new host does not get the settings that differ between the others, or describe one machine: %s. "+
			"Set them in its %s before it starts", strings.Join(in.left, ", "), settingsFile)
	}
}

func inheritanceOf(all []hostSettings) inheritance {
	in := inheritance{shared: map[string]*string{}}
	edited := map[string]bool{}
	for _, h := range all {
		in.from = append(in.from, h.host)
		for _, key := range h.edited() {
			edited[key] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(edited)) {
		isOwn := func(h hostSettings) bool { return differs(h.now, all[0].now, key) || h.describesMachine(key) }
		switch value, isSet := all[0].now[key]; {
		case key == rejoinKey && slices.ContainsFunc(all, isOwn): // of a replaced host, and a new one does not need it
		case slices.ContainsFunc(all, isOwn):
			in.left = append(in.left, key)
		case isSet:
			in.shared[key] = &value
		default:
			in.shared[key] = nil
		}
	}
	return in
}

func differs(a, b map[string]string, key string) bool {
	x, inA := a[key]
	y, inB := b[key]
	return inA != inB || strings.TrimSpace(x) != strings.TrimSpace(y)
}

// describesMachine reports a setting that may be wrong on another machine, even if all hosts so far have it.
func (h hostSettings) describesMachine(key string) bool {
	switch key {
	case "broker.id", "node.id", "broker.rack", "cordoned.log.dirs":
		return true
	case "listeners", "etcd.listen", "web.listen", registryKey:
		return strings.Contains(h.now[key], h.host) || loopbackOf(h.host) != ""
	}
	return strings.Contains(key, "advertise")
}

// applyTo changes a file from the template, which has each setting in one line.
func (in inheritance) applyTo(file []byte) []byte {
	var out strings.Builder
	rest := maps.Clone(in.shared)
	write := func(key string) {
		if value := rest[key]; value != nil {
			out.WriteString(keyEscapes.Replace(key) + "=" + escapeProperty(strings.TrimSpace(*value)) + "\n")
		}
		delete(rest, key)
	}
	for line := range strings.Lines(string(file)) {
		key, _, _ := strings.Cut(line, "=")
		if _, isShared := rest[key]; isShared {
			write(key)
		} else {
			out.WriteString(line)
		}
	}
	if len(rest) > 0 {
		out.WriteString("\n# From the files of the other brokers.\n")
	}
	for _, key := range slices.Sorted(maps.Keys(rest)) {
		write(key)
	}
	return []byte(out.String())
}

var keyEscapes = strings.NewReplacer(`\`, `\\`, "=", `\=`, ":", `\:`, " ", `\ `)
