package provision

import (
	"bytes"
	"slices"
	"strings"

	"klamm/internal/config"
)

// A cluster that began with one or two hosts must become as safe as one that began with three. So its files change when
// it grows, except for lines that the operator has edited.

const joinLine = "\n# While its directories are empty, this broker adds its etcd member to the others.\n" + rejoinKey + "=true\n"

// withoutFirstFactors removes the replication factors that releases before 0.7.0 wrote for one or two hosts, once the
// cluster has more. The defaults follow its size.
func (p *Plan) withoutFirstFactors(file []byte) []byte {
	if founders := p.state.Founders; founders < 3 && len(p.hosts) > founders {
		return replaceLines(file, replicationLines(founders, 1), "")
	}
	return file
}

// addsMembers reports whether this run brings the third host of a cluster whose first host has the only etcd member.
// The records of three replicas would be useless without that host's metadata.
func (p *Plan) addsMembers() bool {
	s := &p.state
	if s.Founders >= 3 || len(p.replaced) > 0 || len(p.hosts) < 3 || !slices.Equal(p.hosts[:3], s.Hosts[:3]) ||
		exists(p.path(folderOf(s.Hosts[2]), settingsFile)) {
		return false
	}
	first, err := p.readSettings(s.Hosts[0])
	return err == nil && slices.Contains([]string{s.members(1), s.members(3)}, first.now[membersKey]) // 3 after an interrupted run
}

// withMembers gives a host's file three etcd members. The second and the third add themselves when they start.
func (p *Plan) withMembers(host string, file []byte) []byte {
	if !p.addsMembers() {
		return file
	}
	file = replaceLines(file, membersKey+"="+p.state.members(1)+"\n", membersKey+"="+p.state.members(3)+"\n")
	settings, _ := config.ParseProperties(string(file)) // checkSettings has judged it
	if id := p.state.id(host); (id == 2 || id == 3) && settings[rejoinKey] == "" {
		file = append(file, joinLine...)
	}
	return file
}

// replaceLines replaces lines once, and keeps their line ends.
func replaceLines(file []byte, old, new string) []byte {
	for _, end := range []string{"\n", "\r\n"} {
		file = bytes.Replace(file, []byte(strings.ReplaceAll(old, "\n", end)), []byte(strings.ReplaceAll(new, "\n", end)), 1)
	}
	return file
}

// hasOneMember reports whether the file of the first host names a single etcd member.
func (p *Plan) hasOneMember() bool {
	first, err := p.readSettings(p.hosts[0])
	return err == nil && !strings.Contains(first.now[membersKey], ",")
}
