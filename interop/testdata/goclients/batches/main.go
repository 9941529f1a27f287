// Command batches is the producer of clients_order_test.go. Its first argument is the client: sarama or franz.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	open := openFranz
	if os.Args[1] == "sarama" {
		open = openSarama
	}
	send := open(os.Args[2], os.Args[3], must(time.ParseDuration(os.Args[4]+"ms")))
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		send(in.Text())
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func report(value string, err error) {
	if err != nil {
		fmt.Println("failed", value, err)
	} else {
		fmt.Println("wrote", value)
	}
}

func openFranz(broker, topic string, timeout time.Duration) (send func(string)) {
	client := must(kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.RecordDeliveryTimeout(timeout), kgo.MetadataMinAge(100*time.Millisecond)))
	return func(value string) {
		client.Produce(context.Background(), kgo.StringRecord(value), func(_ *kgo.Record, err error) { report(value, err) })
	}
}

func openSarama(broker, topic string, timeout time.Duration) (send func(string)) {
	c := sarama.NewConfig()
	c.Net.MaxOpenRequests = 1 // idempotence requires it
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Producer.Return.Successes = true, sarama.WaitForAll, true
	c.Producer.Retry.Max = int(timeout / c.Producer.Retry.Backoff)
	producer := must(sarama.NewSyncProducer([]string{broker}, c))
	return func(value string) {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
		report(value, err)
	}
}
