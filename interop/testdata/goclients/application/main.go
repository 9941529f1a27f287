// Command application is a member of franz-go, sarama or kafka-go. The first argument names the library.
// applications_test.go describes the others, and the output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	libraries := map[string]func(broker, role, group string, topics []string) error{
		"franz-go": runFranz, "sarama": runSarama, "kafka-go": runKafkaGo,
	}
	log.Fatal(libraries[os.Args[1]](os.Args[2], os.Args[3], os.Args[4], os.Args[5:]))
}

func handle(topic string, value []byte) {
	number, _, hasWork := strings.Cut(string(value), " ")
	fmt.Println("read", topic, number)
	if hasWork {
		time.Sleep(10 * time.Millisecond)
	}
}

func report(err error) {
	fmt.Println("error", err)
	time.Sleep(time.Second)
}

func runFranz(broker, role, group string, topics []string) error {
	opts := []kgo.Opt{kgo.SeedBrokers(broker), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...)}
	switch role {
	case "eager":
		opts = append(opts, kgo.Balancers(kgo.RangeBalancer()))
	case "consumer":
		opts = append(opts, kgo.ServerSideBalancer())
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	for {
		fetches := cl.PollFetches(context.Background())
		fetches.EachRecord(func(r *kgo.Record) { handle(r.Topic, r.Value) })
		if err := fetches.Err(); err != nil {
			report(err)
		}
	}
}

type saramaHandler struct{}

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case m, ok := <-claim.Messages():
			if !ok {
				return nil
			}
			handle(m.Topic, m.Value)
			session.MarkMessage(m, "")
		case <-session.Context().Done():
			return nil
		}
	}
}

func runSarama(broker, role, group string, topics []string) error {
	config := sarama.NewConfig()
	if role == "cooperative" {
		config.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{sarama.NewBalanceStrategyCooperativeSticky()}
	}
	member, err := sarama.NewConsumerGroup([]string{broker}, group, config)
	if err != nil {
		return err
	}
	for {
		if err := member.Consume(context.Background(), topics, saramaHandler{}); err != nil {
			report(err)
		}
	}
}

func runKafkaGo(broker, _, group string, topics []string) error {
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{broker}, GroupID: group, GroupTopics: topics})
	for {
		m, err := r.FetchMessage(context.Background()) // ReadMessage would drop a record whose commit fails
		if err == nil {
			handle(m.Topic, m.Value)
			err = r.CommitMessages(context.Background(), m)
		}
		if err != nil {
			report(err)
		}
	}
}
