package ops

import (
	"testing"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheSizeOfAPartitionIsThatOfItsLargestCopy(t *testing.T) {
	dir := func(partitions ...kmsg.DescribeLogDirsResponseDirTopicPartition) brokerDirs {
		return brokerDirs{dirs: []kmsg.DescribeLogDirsResponseDir{{Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "orders", Partitions: partitions}}}}}
	}
	type part = kmsg.DescribeLogDirsResponseDirTopicPartition
	sizes := sizesOf([]brokerDirs{
		dir(part{Partition: 2, Size: 5}, part{Partition: 0, Size: 10}),
		dir(part{Partition: 0, Size: 30}, part{Partition: 2, Size: 4}, part{Partition: 1, Size: 100, IsFuture: true}),
	})
	for partition, want := range []klammapi.Bytes{30, -1, 5, -1} {
		if got := sizes.of("orders", int32(partition)); got != want {
			t.Errorf("partition %d has %d bytes, want %d", partition, got, want)
		}
	}
	if got := sizes.total("orders"); got != 35 {
		t.Errorf("the topic has %d bytes, want 35", got)
	}
	if got := sizes.total("unknown"); got != -1 {
		t.Errorf("an unknown topic has %d bytes, want -1", got)
	}
}
