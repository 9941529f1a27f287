package ops

import (
	"context"
)

// GroupList lets the tests that need the console's memory fill a list of groups. That package imports this one.
type GroupList struct{ list groupList }

// ListedGroup is what a GroupList has kept of a group.
type ListedGroup struct {
	Name      string
	Cost      int
	HasTopics bool
	Behind    int64
}

func NewGroupList(m Memory) *GroupList {
	c := &Client{Conn: &Conn{limits: &defaultLimits}, memory: m}
	return &GroupList{groupList{c: c, seen: map[string]bool{}}}
}

func (l *GroupList) Add(ctx context.Context, name string, topics int) error {
	return l.list.add(ctx, listedGroup{name: name, readings: make([]reading, topics)})
}

func (l *GroupList) Cost() int { return l.list.cost }

func (l *GroupList) Groups() (all []ListedGroup) {
	for _, g := range l.list.groups {
		all = append(all, ListedGroup{g.name, g.cost(), g.readings != nil, int64(g.behind())})
	}
	return all
}
