package orders

import (
	"encoding/json"
	"os"
	"os/exec"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func startMillrace(t *testing.T) string {
	dev := exec.Command("millrace", "dev", "--port", "0", "--json", "--topic", "orders")
	dev.Stderr = os.Stderr
	output, _ := dev.StdoutPipe()
	check(t, dev.Start())
	t.Cleanup(func() { dev.Process.Kill(); dev.Wait() })
	var ready struct{ Bootstrap string }
	check(t, json.NewDecoder(output).Decode(&ready))
	return ready.Bootstrap
}

func TestAnOrderArrives(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(startMillrace(t)), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	check(t, err)
	defer client.Close()
	check(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("order 1")}).FirstErr())

	fetched := client.PollFetches(t.Context())
	check(t, fetched.Err())
	if value := string(fetched.Records()[0].Value); value != "order 1" {
		t.Fatalf("read %q", value)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
