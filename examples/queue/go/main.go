// A worker that takes jobs from a queue: worker BOOTSTRAP GROUP TOPIC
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

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ShareGroup(os.Args[2]),
		kgo.ConsumeTopics(os.Args[3]),
		kgo.ShareMaxRecords(1), // The lock of every fetched job begins at the fetch.
		kgo.ShareMaxRecordsStrict(),
		kgo.FetchMaxWait(100*time.Millisecond), // With a strict limit, brokers are asked in turn.
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				log.Print(err) // These jobs may be delivered again.
			}
		}))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			log.Print(err)
		}
		for _, job := range fetches.Records() {
			outcome := work(string(job.Value), job.DeliveryCount())
			fmt.Println(outcome, string(job.Value))
			job.Ack(outcome)
		}
		client.FlushAcks(ctx)
	}
}

// Replace this with your work. AckRelease asks for another attempt, and AckReject gives the job up.
func work(job string, attempt int32) kgo.AckStatus {
	switch {
	case job == "broken":
		return kgo.AckReject
	case job == "flaky" && attempt < 3:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}
