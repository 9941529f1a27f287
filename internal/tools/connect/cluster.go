package connect

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"klamm/internal/klammapi"
)

// A status topic does not say whether its workers live, or how far its sinks are. The groups do.

// clusterOf returns the connectors of a status topic with their workers and their lag. It changes connectors. A worker
// outside the groups is only gone if its cluster's group is among them, or if noOthers reports that no group is hidden.
func clusterOf(topic string, connectors []klammapi.Connector, groups []klammapi.Group,
	noOthers func() bool) klammapi.ConnectCluster {
	c := klammapi.ConnectCluster{StatusTopic: topic, Connectors: connectors, Workers: []klammapi.ConnectWorker{}}
	workers := map[string]klammapi.ConnectWorker{}
	eachStatus(connectors, func(s *klammapi.ConnectStatus, isTask bool) {
		w := workers[s.Worker]
		if isTask && s.State != "UNASSIGNED" {
			w.Tasks++
		}
		workers[s.Worker] = w
	})
	ids := slices.Sorted(maps.Keys(workers))
	group, isMirror := groupOf(ids, groups)
	c.Group, c.MirrorMaker = group.Name, isMirror
	absent := klammapi.WorkerUnknown
	switch {
	case isMirror && group.Members > 0: // its members do not say which worker they are
	case group.Name != "", len(ids) > 0 && !slices.ContainsFunc(groups, mayHide(isMirror)) && noOthers():
		absent = klammapi.WorkerGone
	}
	for id, w := range workers {
		w.ID, w.State = id, absent
		if isMirror && group.Members == 1 && len(workers) == 1 {
			w.State = klammapi.WorkerUp
		}
		workers[id] = w
	}
	for _, address := range group.Workers {
		if id := workerID(address); !isMirror {
			workers[id] = klammapi.ConnectWorker{ID: id, State: klammapi.WorkerUp, Tasks: workers[id].Tasks, URL: address}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(workers)) {
		c.Workers = append(c.Workers, workers[id])
	}
	eachStatus(connectors, func(s *klammapi.ConnectStatus, _ bool) { s.WorkerState = workers[s.Worker].State })
	sinks := sinkGroups(groups)
	for i := range connectors {
		addLag(&connectors[i], sinks[connectors[i].Name])
		connectors[i].Restart = c.RestartCommand(connectors[i])
	}
	return c
}

func eachStatus(connectors []klammapi.Connector, f func(s *klammapi.ConnectStatus, isTask bool)) {
	for i := range connectors {
		f(&connectors[i].ConnectStatus, false)
		for j := range connectors[i].Tasks {
			f(&connectors[i].Tasks[j].ConnectStatus, true)
		}
	}
}

// workerID returns the id of the worker that advertises a URL.
func workerID(address string) string {
	if at, err := url.Parse(address); err == nil && at.Host != "" {
		return at.Host
	}
	return address
}

// groupOf returns the group that has most of some sorted workers, or the zero value.
func groupOf(ids []string, groups []klammapi.Group) (best klammapi.Group, isMirror bool) {
	mirrorGroup := ""
	for _, id := range ids { // MirrorMaker's have SOURCE->TARGET, maybe after a host
		if before, _, ok := strings.Cut(id, "->"); ok {
			mirrorGroup = before[strings.LastIndexByte(before, '/')+1:] + "-mm2"
		}
	}
	most := 0
	for _, g := range groups {
		if g.Connect && g.Name == mirrorGroup {
			return g, true
		}
		shared := 0
		for _, address := range g.Workers {
			if _, has := slices.BinarySearch(ids, workerID(address)); has {
				shared++
			}
		}
		if shared > most {
			best, most = g, shared
		}
	}
	return best, mirrorGroup != ""
}

// mayHide returns a test for groups that may have a worker without showing it: one that could not be described, one in
// a rebalance, or one of MirrorMaker with a group.id of its own.
func mayHide(isMirror bool) func(klammapi.Group) bool {
	return func(g klammapi.Group) bool {
		hasNoURL := func(address string) bool { return workerID(address) == address }
		return g.State == "" || g.Connect && len(g.Workers) < g.Members ||
			isMirror && !strings.HasSuffix(g.Name, "-mm2") && slices.ContainsFunc(g.Workers, hasNoURL)
	}
}

// sinkGroups returns the groups that may belong to each connector. Those whose members are its tasks come before the
// one with the default name, which consumer.override.group.id may have replaced.
func sinkGroups(groups []klammapi.Group) map[string][]klammapi.Group {
	sinks := map[string][]klammapi.Group{}
	for _, g := range groups {
		if g.Connector != "" {
			sinks[g.Connector] = slices.Insert(sinks[g.Connector], 0, g)
		} else if name, ok := strings.CutPrefix(g.Name, "connect-"); ok && !g.Connect {
			sinks[name] = append(sinks[name], g)
		}
	}
	return sinks
}

// addLag adds the lag of the first group that reads the connector's topics. Another cluster may have its name, too.
func addLag(c *klammapi.Connector, candidates []klammapi.Group) {
	uses := func(topic string) bool { return slices.Contains(c.Topics, topic) }
	for _, g := range candidates {
		if len(c.Topics) == 0 || len(g.Topics) == 0 || slices.ContainsFunc(g.Topics, uses) {
			if c.Group = g.Name; len(g.Topics) > 0 { // a task that failed before its first commit has left no offsets
				c.Behind, c.Age = g.Behind, g.Age
			}
			return
		}
	}
}

// unexplained returns the names of the running worker groups that match no cluster in clusters.
func unexplained(groups []klammapi.Group, clusters []klammapi.ConnectCluster) (names []string) {
	for _, g := range groups {
		has := func(c klammapi.ConnectCluster) bool { return c.Group == g.Name }
		if g.Connect && len(g.Workers) > 0 && !slices.ContainsFunc(clusters, has) {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	return names
}
