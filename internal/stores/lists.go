package stores

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/protocol/cluster"
)

// This file compares etcd's list of members with values of etcd.cluster.

// isEntryOf reports whether an entry of etcd's list is a configured member. An entry has no name until its member has
// started.
func isEntryOf(entry etcdmember.MemberInfo, m config.EtcdMember) bool {
	return entry.Name == strconv.Itoa(int(m.ID)) || entry.Name == "" && entry.Addr == m.Addr
}

// ownEntry returns the entry of a broker.
func ownEntry(listed []etcdmember.MemberInfo, id cluster.BrokerID, inFile []config.EtcdMember) (etcdmember.MemberInfo, bool) {
	self, _ := config.Etcd{Cluster: inFile}.Member(id)
	self.ID = id
	for _, entry := range listed {
		if isEntryOf(entry, self) {
			return entry, true
		}
	}
	return etcdmember.MemberInfo{}, false
}

// merged returns the known members that etcd still lists, and its other voters, ordered by broker. A known member keeps
// its address unless only etcd's responds, because a broker may reach it under another name.
func merged(known []config.EtcdMember, listed []etcdmember.MemberInfo, responds func(config.EtcdMember) bool) []config.EtcdMember {
	var present []config.EtcdMember
	for _, entry := range listed {
		m, err := config.ParseEtcdMember(entry.Name + "@" + entry.Addr)
		i := slices.IndexFunc(known, func(k config.EtcdMember) bool { return isEntryOf(entry, k) })
		switch {
		case i >= 0 && (err != nil || m == known[i] || responds(known[i]) || !responds(m)):
			present = append(present, known[i])
		case i >= 0 || err == nil && !entry.Learner:
			present = append(present, m)
		}
	}
	slices.SortFunc(present, byBroker)
	return slices.CompactFunc(present, func(a, b config.EtcdMember) bool { return a.ID == b.ID })
}

func byBroker(a, b config.EtcdMember) int { return cmp.Compare(a.ID, b.ID) }

// inOrderOf returns the first of the lists that has the same members as a sorted one, or else that one.
func inOrderOf(sorted []config.EtcdMember, lists ...[]config.EtcdMember) []config.EtcdMember {
	for _, list := range lists {
		if slices.Equal(sorted, slices.SortedFunc(slices.Values(list), byBroker)) {
			return list
		}
	}
	return sorted
}

// settingOf returns a value of etcd.cluster.
func settingOf(members []config.EtcdMember) string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.String()
	}
	return strings.Join(names, ",")
}
