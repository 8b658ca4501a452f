// Writes an invoice for each order, at least once.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func invoice(order *kgo.Record) *kgo.Record {
	time.Sleep(50 * time.Millisecond) // This stands for the work, such as a call to a tax service.
	return &kgo.Record{Topic: "invoices", Value: fmt.Appendf(nil, `{"invoice":%s}`, order.Value)}
}

func main() {
	ctx := context.Background()
	running, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	must(err)
	defer client.Close()

	for running.Err() == nil {
		fetches := client.PollRecords(running, 5)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		orders := fetches.Records()
		for _, order := range orders {
			must(client.ProduceSync(ctx, invoice(order)).FirstErr())
		}
		must(client.CommitRecords(ctx, orders...))
	}
}
