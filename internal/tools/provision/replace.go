package provision

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
	"klamm/internal/config"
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
			return nil, fmt.Errorf("%s is named twice, or is not one of the hosts %s",
				from, strings.Join(p.before.Hosts, ","))
		case from == to: // a new machine with the former name keeps the folder
			p.replaced[to] = from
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
	p.Loss = p.lossOf(hosts)
	return hosts, nil
}

// Replaced returns the former hosts, by the new ones.
func (p *Plan) Replaced() map[string]string { return p.replaced }

// FormerFolders returns the folders of replaced hosts that are no longer needed. One in which a broker has run is left
// out, because it has records.
func (p *Plan) FormerFolders() (folders []string) {
	for host, former := range p.replaced {
		if folder := p.path(folderOf(former)); host != former && exists(folder) && !exists(filepath.Join(folder, "data")) {
			folders = append(folders, folder)
		}
	}
	slices.Sort(folders)
	return folders
}

// Loss says what a cluster has lost with the hosts that are replaced. It decides how the new ones get the metadata.
type Loss int

// The kinds of Loss.
const (
	NoLoss       Loss = iota
	MinorityLost      // the other etcd members have a quorum, and the new ones join them
	QuorumLost        // a member is left, and must be recovered
	MetadataLost      // no member is left, so the cluster must be restored
)

// lossOf counts the etcd members among the hosts that stay. Their files know the members better than the state, which
// does not follow a decommission.
func (p *Plan) lossOf(hosts []string) Loss {
	if len(p.replaced) == 0 {
		return NoLoss
	}
	staying := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return p.replaced[host] != "" })
	if len(staying) == 0 {
		return MetadataLost
	}
	h, err := p.readSettings(staying[0])
	if err != nil { // it is reported with the other faults of the files
		h.now, _ = config.ParseProperties(string(p.before.serverProperties(staying[0])))
	}
	members, left := textfile.List(h.now[membersKey]), 0
	for _, text := range members {
		m, err := config.ParseEtcdMember(text)
		if err == nil && slices.ContainsFunc(staying, func(host string) bool { return p.state.id(host) == int(m.ID) }) {
			left++
		}
	}
	switch {
	case len(members) == 0 || left > len(members)/2: // without members, the store is outside the brokers
		return MinorityLost
	case left > 0:
		return QuorumLost
	}
	return MetadataLost
}

const (
	membersKey = "etcd.cluster"
	rejoinKey  = "etcd.member.replace"
	rejoinLine = "\n# This machine replaces a lost one. While its directories are empty, it takes the place of that etcd member.\n" +
		rejoinKey + "=true\n"
)

// afterReplacement returns the file of a host as the replacement needs it. Only two things change. etcd.cluster gets
// the new addresses, because the file of a later host is made from this one, and must name a member that runs. And a
// new machine may take the place of its etcd member, without which its broker refuses to start.
func (p *Plan) afterReplacement(host string, file []byte) []byte {
	text, err := textfile.DecodeCommented(settingsFile, file)
	before, faulty := config.ParseProperties(text)
	if err != nil || faulty != nil || p.Loss == NoLoss {
		return file
	}
	edited := text
	for _, member := range textfile.List(before[membersKey]) {
		edited = strings.ReplaceAll(edited, member, p.withNewAddresses(member))
	}
	if p.replaced[host] != "" && p.Loss != MetadataLost && before[membersKey] != "" &&
		!strings.EqualFold(strings.TrimSpace(before[rejoinKey]), "true") {
		edited = strings.TrimRight(rejoinSetting().ReplaceAllString(edited, ""), "\n") + "\n" + rejoinLine
	}
	after, _ := config.ParseProperties(edited) // only plain text was added
	if members := after[membersKey]; members != p.withNewAddresses(members) {
		p.warn("%s of %s names a former host in a form that klamm cannot edit: change it", membersKey, host)
	}
	if edited == text {
		return file
	}
	return []byte(edited)
}

var rejoinSetting = lazy.Regexp(`(?m)^[ \t]*etcd\.member\.replace\b.*\n?`)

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
		if id := p.before.id(strings.ToLower(host)); id > 0 && p.state.Hosts[id-1] != p.before.Hosts[id-1] {
			return net.JoinHostPort(p.state.Hosts[id-1], port)
		}
		return addr
	})
}

// warnOfFormerMembers checks the file of a new host for etcd members whose hosts have left the folder. A restored
// cluster would count them for its quorum, and so tolerate no failure, or not start at all.
func (p *Plan) warnOfFormerMembers(host string, file []byte) {
	settings, _ := config.ParseProperties(string(file)) // applyTo has written it
	for _, addr := range hostAndPort().FindAllString(settings[membersKey], -1) {
		member, _, _ := net.SplitHostPort(addr)
		if p.state.id(member) > 0 && !slices.Contains(p.hosts, member) {
			p.warn("etcd.cluster of %s names %s, which has no folder. If that broker was decommissioned, name its "+
				"successor instead, in each %s", host, member, settingsFile)
		}
	}
}
