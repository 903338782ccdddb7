// The adapter for kafka-go and Sarama. It has only the operation "fetch", on partition 0.
package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

type fetch struct {
	ID            int
	Topic         string
	From          map[string]int64
	Count         int
	TimeoutMs     int
	CommittedOnly bool
}

type record struct {
	Offset int64  `json:"offset"`
	Key    []byte `json:"key"`
	Value  []byte `json:"value"`
}

func readWithKafkaGo(ctx context.Context, brokers []string, args fetch) ([]record, error) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: args.Topic, MaxWait: 500 * time.Millisecond})
	defer reader.Close()
	if err := reader.SetOffset(args.From["0"]); err != nil {
		return nil, err
	}
	records := []record{}
	for len(records) < args.Count {
		message, err := reader.ReadMessage(ctx)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return nil, err
		}
		records = append(records, record{message.Offset, message.Key, message.Value})
	}
	return records, nil
}

func readWithSarama(ctx context.Context, brokers []string, args fetch) ([]record, error) {
	config := sarama.NewConfig()
	config.Consumer.Return.Errors = true
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	if args.CommittedOnly {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer(brokers, config)
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(args.Topic, 0, args.From["0"])
	if err != nil {
		return nil, err
	}
	defer partition.Close()
	records := []record{}
	for len(records) < args.Count {
		select {
		case message := <-partition.Messages():
			records = append(records, record{message.Offset, message.Key, message.Value})
		case err := <-partition.Errors():
			return nil, err
		case <-ctx.Done():
			return records, nil
		}
	}
	return records, nil
}

func main() {
	read := readWithKafkaGo
	if os.Args[1] == "sarama" {
		read = readWithSarama
	}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var request fetch
		if input.Decode(&request) != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(request.TimeoutMs)*time.Millisecond)
		records, err := read(ctx, strings.Split(os.Args[2], ","), request)
		cancel()
		response := map[string]any{"id": request.ID, "result": map[string]any{"records": records}}
		if err != nil {
			response["error"] = err.Error()
		}
		if output.Encode(response) != nil {
			return
		}
	}
}
