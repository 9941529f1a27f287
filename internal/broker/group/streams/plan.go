package streams

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// The limits of a group. They bound the work of a heartbeat, which delays the other groups of its partition.
const (
	tasksMax  = 50_000
	inputsMax = 200_000 // partitions that the tasks read
)

// plan is what follows from a topology and the cluster's topics (Kafka: ConfiguredTopology). It is never changed.
type plan struct {
	hash int64 // of the topics that it was made from
	// With an error or a status, the group has no tasks.
	err     *cluster.APIError
	status  *Status
	missing []InternalTopic // sorted, with their partitions

	partitions map[string]int32 // that each topic has, or must have
	tasks      []int32          // of each of topology.sorted
	total      int
	ids        []cluster.TopicID // of topology.topics; zero for a missing one

	// Only a plan from guard has these.
	doubted   []Doubted
	inTrash   []string
	otherwise *plan // if none is in the trash
}

func (p *plan) isReady() bool { return p.err == nil && p.status == nil }

// hashIn returns a hash of the ids and partition counts of the topics, or 0 if no topic exists.
func (t *topology) hashIn(view group.Topics) int64 {
	h, isEmpty := fnv.New64a(), true
	var b []byte
	for _, name := range t.topics {
		if topic, exists := view.ByName(name); exists {
			b = append(binary.BigEndian.AppendUint32(b[:0], uint32(topic.Partitions)), topic.ID[:]...)
			h.Write(append(b, name...))
			isEmpty = false
		}
	}
	if isEmpty {
		return 0
	}
	return int64(h.Sum64())
}

// planner makes a plan. Each of its steps takes time in proportion to the topology.
type planner struct {
	*topology
	*plan
	view           group.Topics
	recordBytesMax int
	stated         map[string]int32 // by repartition topic; 0 if the topology leaves it open
}

// newPlan returns the tasks of a topology, or the reason why it has none.
func newPlan(t *topology, view group.Topics, recordBytesMax int) *plan {
	p := &planner{t, &plan{hash: t.hashIn(view), partitions: map[string]int32{}}, view, recordBytesMax, map[string]int32{}}
	for _, name := range t.topics {
		topic, _ := view.ByName(name)
		p.ids = append(p.ids, topic.ID)
	}
	for _, step := range []func(){p.findSources, p.sizeRepartitions, p.copartition, p.countTasks, p.findInternal} {
		if p.isReady() {
			step()
		}
	}
	return p.plan
}

func (p *planner) setStatus(code StatusCode, format string, args ...any) {
	p.status = &Status{code, fmt.Sprintf(format, args...)}
}

func (p *planner) findSources() {
	var missing []string
	for _, s := range p.sorted {
		for _, name := range s.Sources {
			topic, exists := p.view.ByName(name)
			if !exists {
				missing = append(missing, name)
			}
			p.partitions[name] = topic.Partitions
		}
	}
	if missing != nil {
		p.setStatus(MissingSourceTopics, "Source topics %s are missing.", summary(sortedSet(missing)))
	}
}

// summary names the first few topics, as Kafka does.
func summary(names []string) string {
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:shown], ", "), len(names)-shown)
}

// largestInput returns the most partitions among the known inputs of a subtopology.
func (p *planner) largestInput(subtopology int) (most int32) {
	for _, name := range p.inputs[subtopology] {
		most = max(most, p.partitions[name])
	}
	return most
}

// sizeRepartitions gives each repartition topic its stated partitions, or those of the subtopology that writes it. A
// join on a foreign key is a cycle. So as in Kafka, one known input is enough, and subtopologies come by their numbers.
func (p *planner) sizeRepartitions() {
	readers, work := map[string][]int{}, make([]int, len(p.sorted))
	for i, s := range p.sorted {
		work[i] = i
		for _, t := range s.RepartitionSources {
			readers[t.Name] = append(readers[t.Name], i)
			p.stated[t.Name] = max(p.stated[t.Name], t.Partitions)
			p.partitions[t.Name] = cmp.Or(p.stated[t.Name], p.partitions[t.Name])
		}
	}
	slices.SortStableFunc(work, func(a, b int) int { return cmp.Compare(len(p.sorted[a].ID), len(p.sorted[b].ID)) })
	done := make([]bool, len(p.sorted))
	for next := 0; next < len(work); next++ {
		i := work[next]
		if done[i] {
			continue
		}
		most := p.largestInput(i)
		done[i] = most > 0
		for _, sink := range p.sorted[i].RepartitionSinks {
			if done[i] && p.partitions[sink] == 0 {
				p.partitions[sink], work = most, append(work, readers[sink]...)
			}
		}
	}
	for _, name := range sortedKeys(p.stated) {
		if p.partitions[name] == 0 {
			p.err = invalidTopology("Repartition topic %s has no number of partitions, because no subtopology with "+
				"a known input writes it.", name)
			return
		}
	}
}

func (p *planner) copartition() {
	for _, s := range p.sorted {
		for _, c := range s.Copartitions {
			var external, internal []string
			for _, i := range c.Sources {
				external = append(external, s.Sources[i])
			}
			for _, i := range c.RepartitionSources {
				internal = append(internal, s.RepartitionSources[i].Name)
			}
			if !p.equalize(external, internal) {
				return
			}
		}
	}
}

// equalize gives repartition topics the partitions of the topics that they are joined with, if it can.
func (p *planner) equalize(external, internal []string) bool {
	fixed, common := external, int32(0)
	for _, name := range internal {
		if p.stated[name] > 0 {
			fixed = append(fixed, name)
		}
		common = max(common, p.partitions[name])
	}
	for _, name := range fixed {
		common = p.partitions[fixed[0]]
		if p.partitions[name] != common {
			p.setStatus(IncorrectlyPartitionedTopics, "The partition count of topic %s is %d and that of topic %s is %d, but "+
				"subtopologies that join topics need equal numbers.", fixed[0], common, name, p.partitions[name])
			return false
		}
	}
	for _, name := range internal {
		p.partitions[name] = common
	}
	return true
}

func (p *planner) countTasks() {
	// The record of a member has the id of a subtopology in up to four lists, and two numbers for a task.
	const listsMax, listBytes, taskBytes, keyBytesMax = 4, 20, 8, 1 << 16
	var tasks, inputs, bytes int64
	for i, s := range p.sorted {
		n := p.largestInput(i)
		if n == 0 {
			p.err = invalidTopology("No source topics found for subtopology %s", s.ID)
			return
		}
		p.tasks, tasks = append(p.tasks, n), tasks+int64(n)
		bytes += int64(min(n, listsMax))*int64(len(s.ID)+listBytes) + int64(n)*taskBytes
		for _, name := range p.inputs[i] {
			inputs += int64(p.partitions[name])
		}
	}
	switch {
	case tasks > tasksMax || inputs > inputsMax:
		p.setStatus(IncorrectlyPartitionedTopics, "The topology has %d tasks that read %d partitions, and klamm allows %d "+
			"and %d. Divide the application, or use group.protocol=classic.", tasks, inputs, tasksMax, inputsMax)
	case bytes > int64(max(p.recordBytesMax-keyBytesMax, p.recordBytesMax/2)):
		p.setStatus(IncorrectlyPartitionedTopics, "The %d tasks of the topology may not fit into one record. Raise "+
			"max.message.bytes of topic %s.", tasks, cluster.GroupOffsetsTopic)
	default:
		p.total = int(tasks)
	}
}

// findInternal gives the changelogs their partitions, and compares all internal topics with the cluster's.
func (p *planner) findInternal() {
	internal, changelogs := map[string]InternalTopic{}, map[string]int32{}
	for i, s := range p.sorted {
		for _, t := range s.RepartitionSources {
			internal[t.Name] = t
		}
		for _, t := range s.Changelogs {
			if _, isRead := p.readers[t.Name]; !isRead { // the source of a table can be its changelog
				internal[t.Name], changelogs[t.Name] = t, max(changelogs[t.Name], p.tasks[i])
				p.partitions[t.Name] = changelogs[t.Name]
			}
		}
	}
	var missing []InternalTopic
	for _, name := range sortedKeys(internal) {
		t := internal[name]
		t.Partitions = p.partitions[name]
		switch found, exists := p.view.ByName(name); {
		case !exists:
			missing = append(missing, t)
		case found.Partitions != t.Partitions:
			p.setStatus(IncorrectlyPartitionedTopics, "Existing topic %s has different number of partitions: expected %d, "+
				"found %d", name, t.Partitions, found.Partitions)
			return
		}
	}
	if missing != nil {
		p.missing = missing
		p.setStatus(MissingInternalTopics, "Internal topics are missing: %s", summary(namesOf(missing)))
	}
}
