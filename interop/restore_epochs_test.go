//go:build interop

package interop

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Members that give up a deleted topic can commit its positions for the stand-in, whose leader epochs begin at 0. With
// the higher epoch, Java's consumer would ignore the stand-in's leaders, and read nothing for five minutes. Whether its
// own commit comes that late is chance, so the test sends it.
func TestJavaReadsAStandInAfterACommitFromTheDeletedTopic(t *testing.T) {
	s := &shop{t: t, broker: startBroker(t, "auto.create.topics.enable=true", "log.trash.disk.percent=100",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1")}
	s.klamm("topic", "create", shopTopic, "--partitions", "1")
	s.klamm("topic", "delete", shopTopic, "--yes")
	s.connect()
	s.write(10, 0)
	g := &runningGroup{id: "java-eager", read: map[int]int{}}
	var late kadm.Offsets
	late.AddOffset(shopTopic, 0, 500, 3)
	s.check(kadm.NewClient(s.client).CommitAllOffsets(t.Context(), g.id, late))

	java := javaLibrary(t, "KAFKA_JARS_4_4_0", "Application")
	g.members, s.groups = []*application{startApplication(t, java, s.broker, "eager", g.id, shopTopic)}, []*runningGroup{g}
	s.catchUp(0)
	s.klamm("undo", shopTopic, "--yes")
	s.connect()
	s.catchUp(0)
}
