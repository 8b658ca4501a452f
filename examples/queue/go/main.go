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
			// The library sometimes fetches one job ahead, whose lock may have expired by now.
			if time.Now().After(job.AcquisitionDeadline()) {
				job.Ack(kgo.AckRelease)
				continue
			}
			outcome := runAndRenew(client, job)
			fmt.Println(outcome, string(job.Value))
			job.Ack(outcome)
		}
		client.FlushAcks(context.Background())
	}
}

// It keeps the job's lock until the work is done. A poll meanwhile would accept the job.
func runAndRenew(client *kgo.Client, job *kgo.Record) kgo.AckStatus {
	done := make(chan kgo.AckStatus)
	go func() { done <- work(string(job.Value), job.DeliveryCount()) }()
	renewals := time.Tick(time.Until(job.AcquisitionDeadline()) / 3)
	for {
		select {
		case outcome := <-done:
			return outcome
		case <-renewals:
			job.Ack(kgo.AckRenew)
			client.FlushAcks(context.Background())
		}
	}
}

// Replace this with your work. AckRelease asks for another attempt, and AckReject gives the job up.
func work(job string, attempt int32) kgo.AckStatus {
	var seconds float64
	if _, err := fmt.Sscanf(job, "sleep %g", &seconds); err == nil {
		time.Sleep(time.Duration(seconds * float64(time.Second)))
	}
	switch {
	case job == "broken":
		return kgo.AckReject
	case job == "flaky" && attempt < 3:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}
