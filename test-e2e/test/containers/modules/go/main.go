package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/testcontainers/testcontainers-go/network"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	started := time.Now()
	container, err := kafka.Run(ctx, os.Args[1], network.WithNetworkName([]string{"kafka"}, os.Args[2]))
	defer testcontainers.TerminateContainer(container, testcontainers.StopTimeout(0))
	check(err)
	ready := time.Since(started)

	brokers, err := container.Brokers(ctx)
	check(err)
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.AllowAutoTopicCreation(), kgo.ConsumerGroup("billing"))
	check(err)
	defer client.Close()
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("order 1")}).FirstErr())
	client.AddConsumeTopics("orders")
	fetched := client.PollFetches(ctx)
	check(fetched.Err())
	fmt.Printf("Go: ready in %d ms, read %s\n", ready.Milliseconds(), fetched.Records()[0].Value)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
