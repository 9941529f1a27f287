package provision

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/protocol/config"
)

// replace gives new hosts the ids of former ones, as Options.Replace asks. It returns all hosts that get a folder.
func (p *Plan) replace() (hosts []string, _ error) {
	if len(p.o.Hosts) > 0 {
		return nil, errors.New("--replace cannot be combined with --hosts: replace the hosts first, and then add others")
	}
	s := &p.state
	hosts, s.Hosts, p.replaced = p.present(), slices.Clone(s.Hosts), map[string]string{}
	for _, pair := range p.o.Replace {
		from, to, isPair := strings.Cut(pair, "=")
		if !isPair {
			return nil, fmt.Errorf("--replace has %q; write the former and the new host, as in kafka1=new1,kafka2=new2", pair)
		}
		from, fromErr := parseHost(from)
		to, toErr := parseHost(to)
		switch err := cmp.Or(fromErr, toErr); {
		case err != nil:
			return nil, err
		case p.before.id(from) == 0 && p.before.id(to) > 0: // the command is repeated
		case p.before.id(from) == 0 || s.id(from) == 0:
			return nil, fmt.Errorf("%s is named twice, or is none of the hosts %s", from, strings.Join(p.before.Hosts, ","))
		case p.before.id(to) > 0:
			return nil, fmt.Errorf("%s is the host of broker %d already", to, p.before.id(to))
		default:
			if err := checkEmpty(p.path(folderOf(to))); err != nil {
				return nil, err
			}
			s.Hosts[s.id(from)-1], p.replaced[to] = to, from
		}
		hosts = append(slices.DeleteFunc(hosts, func(h string) bool { return h == from || h == to }), to)
	}
	if n := len(p.replaced); n > 0 && n < len(hosts) {
		p.warn("the other hosts keep their %s. If its etcd.cluster names a replaced host, change that; while the cluster "+
			"runs, see klamm cluster members --help", settingsFile)
	}
	return hosts, nil
}

// inheritanceFor returns the edited settings that a new host gets. One that replaces another gets all of that one's.
func (p *Plan) inheritanceFor(host string) (inheritance, error) {
	former, replaces := p.replaced[host]
	if !replaces {
		return p.inheritance, nil
	}
	h, err := p.readSettings(former)
	if errors.Is(err, fs.ErrNotExist) {
		p.warn("%s has no %s here, so %s lacks any settings that you have added", former, settingsFile, host)
		return inheritance{}, nil
	}
	in := inheritance{shared: map[string]*string{}, from: []string{former}}
	for _, key := range h.edited() {
		in.shared[key] = nil
		if value, isSet := h.now[key]; isSet {
			in.shared[key] = new(p.withNewAddresses(value))
		}
	}
	return in, err
}

var hostAndPort = lazy.Regexp(`(\[[0-9a-fA-F:]+\]|[\w.-]+):\d+`)

func (p *Plan) withNewAddresses(value string) string {
	return hostAndPort().ReplaceAllStringFunc(value, func(addr string) string {
		host, port, _ := net.SplitHostPort(addr) // an invalid one has no id
		if id := p.before.id(strings.ToLower(host)); id > 0 {
			return net.JoinHostPort(p.state.Hosts[id-1], port)
		}
		return addr
	})
}

// warnOfFormerMembers checks the file of a new host for etcd members whose hosts have left the folder. A restored
// cluster would count them for its quorum, and so tolerate no failure, or not start at all.
func (p *Plan) warnOfFormerMembers(host string, file []byte) {
	settings, _ := config.ParseProperties(string(file)) // applyTo has written it
	for _, addr := range hostAndPort().FindAllString(settings["etcd.cluster"], -1) {
		member, _, _ := net.SplitHostPort(addr)
		if p.state.id(member) > 0 && !slices.Contains(p.hosts, member) {
			p.warn("etcd.cluster of %s names %s, which has no folder. If that broker was decommissioned, name its "+
				"successor instead, in each %s", host, member, settingsFile)
		}
	}
}
