package metrics

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/storage/commitlog"
)

// The broker leads all partitions. They have no logs, so each has 10 of its 16 series.
func BenchmarkScrapeOfPartitions(b *testing.B) {
	for _, topics := range []int{50, 1000} {
		b.Run(strconv.Itoa(topics*100), func(b *testing.B) {
			logs, err := commitlog.Open(b.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: vfs.NewMem()}}, BrokerID: 1, ClusterID: "c"})
			if err != nil {
				b.Fatal(err)
			}
			update := &kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, ControllerEpoch: 1}
			for t := range topics {
				topic := kmsg.UpdateMetadataRequestTopicState{Topic: "t" + strconv.Itoa(t)}
				for p := range int32(100) {
					topic.PartitionStates = append(topic.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: p, Leader: 1, ISR: []int32{1}, Replicas: []int32{1}})
				}
				update.TopicStates = append(update.TopicStates, topic)
			}
			cache := metadata.New(slog.New(slog.DiscardHandler))
			cache.Apply(update)
			page := promhttp.HandlerFor(New(Partitions(PartitionOptions{Broker: 1, Topics: cache, Logs: logs, MinISR: func(string, int) int { return 1 }})), promhttp.HandlerOpts{})
			b.ReportAllocs()
			for b.Loop() {
				page.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
			}
		})
	}
}
