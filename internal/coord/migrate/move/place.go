package move

import (
	"strconv"
	"strings"
)

// The settings that name a store.
const (
	ZooKeeperKey = "zookeeper.connect"
	MembersKey   = "etcd.cluster"
	EndpointsKey = "etcd.endpoints"
)

// Place says where a store is, as settings of a broker. It has one of the three keys above, and may have others that
// are needed to connect, including passwords. The etcd of a single broker has an empty MembersKey.
type Place map[string]string

// PlaceOf returns the place that the settings of a broker name, without the other keys.
func PlaceOf(settings map[string]string) Place {
	key := Place(settings).key()
	return Place{key: strings.ReplaceAll(settings[key], " ", "")}
}

func (p Place) key() string {
	switch {
	case p[ZooKeeperKey] != "":
		return ZooKeeperKey
	case p[EndpointsKey] != "":
		return EndpointsKey
	}
	return MembersKey
}

// Address returns the line of server.properties that names the store.
func (p Place) Address() string { return p.key() + "=" + p[p.key()] }

// IsZooKeeper reports whether the store is a ZooKeeper.
func (p Place) IsZooKeeper() bool { return p.key() == ZooKeeperKey }

// InBrokers reports whether the store is an etcd inside one or several brokers.
func (p Place) InBrokers() bool { return p.key() == MembersKey }

// IsSingle reports whether the store is the etcd of a single broker, which no other can reach.
func (p Place) IsSingle() bool { return p.InBrokers() && p[MembersKey] == "" }

// Engine returns "zookeeper" or "etcd".
func (p Place) Engine() string {
	if p.IsZooKeeper() {
		return "zookeeper"
	}
	return "etcd"
}

// Members returns the brokers that run a member of the store.
func (p Place) Members() (ids []int32) {
	if !p.InBrokers() {
		return nil
	}
	for member := range strings.SplitSeq(p[MembersKey], ",") {
		name, _, _ := strings.Cut(member, "@")
		if id, err := strconv.ParseInt(name, 10, 32); err == nil {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// String describes the store for people. It shows no passwords.
func (p Place) String() string {
	switch {
	case p.IsZooKeeper():
		return "ZooKeeper at " + p[ZooKeeperKey]
	case p.IsSingle():
		return "the broker's own etcd"
	case p.InBrokers():
		return "the brokers' etcd at " + p[MembersKey]
	}
	return "etcd at " + p[EndpointsKey]
}
