package klammtest_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/klammtest"
)

// In a test, klammtest.Start(t, ...) replaces New and Close.
func Example() {
	cluster, err := klammtest.New(klammtest.Topic("orders", 1))
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ConsumeTopics("orders"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx := context.Background()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("two apples")}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	for _, r := range client.PollFetches(ctx).Records() {
		fmt.Println(string(r.Value))
	}
	// Output: two apples
}

// A producer continues when a broker crashes.
func ExampleCluster_Kill() {
	cluster, err := klammtest.New(klammtest.Brokers(3), klammtest.Topic("orders", 1, "min.insync.replicas=2"))
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := cluster.Kill(1); err != nil {
		log.Fatal(err)
	}
	r, err := client.ProduceSync(context.Background(), &kgo.Record{Topic: "orders"}).First()
	fmt.Println("without broker 1: offset", r.Offset, err)
	fmt.Println("restart:", cluster.Restart(1))
	// Output:
	// without broker 1: offset 0 <nil>
	// restart: <nil>
}

func ExampleUser() {
	cluster, err := klammtest.New(klammtest.TLS(), klammtest.User("shop", "secret"))
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.DialTLSConfig(cluster.TLSConfig()),
		kgo.SASL(scram.Auth{User: "shop", Pass: "secret"}.AsSha512Mechanism()))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	fmt.Println(client.Ping(context.Background()))
	// Output: <nil>
}
