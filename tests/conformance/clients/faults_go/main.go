// A franz-go that has both group protocols, with the verbs that lib/cases/drawn_faults.py needs.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"conformance/golib"

	"github.com/twmb/franz-go/pkg/kgo"
)

var must = golib.Must

func member(brokers kgo.Opt, group, topic string, more ...kgo.Opt) []kgo.Opt {
	return append(more, brokers, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))
}

func poll(client interface {
	PollFetches(context.Context) kgo.Fetches
}) []*kgo.Record {
	fetches := client.PollFetches(context.Background())
	fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
	return fetches.Records()
}

func write(brokers kgo.Opt, topic, codec, path string) {
	if codec != "snappy" {
		golib.Fail("this driver has only the library's default codec, snappy")
	}
	// By default franz-go gives up if a fault closes a new connection.
	client, err := kgo.NewClient(brokers, kgo.AlwaysRetryEOF())
	must(err)
	defer client.Close()
	var failed kgo.FirstErrPromise
	golib.Written(path, func(r golib.Record) {
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value}, failed.Promise())
	})
	must(failed.Err())
}

func group(brokers kgo.Opt, name, topic, protocol string) {
	options := member(brokers, name, topic, kgo.DisableAutoCommit())
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client, err := kgo.NewClient(options...)
	must(err)
	for {
		records := poll(client)
		for _, record := range records {
			fmt.Println(record.Partition, record.Offset)
		}
		if err := client.CommitRecords(context.Background(), records...); err != nil {
			log.Print(err)
		}
	}
}

func copyAll(brokers kgo.Opt, id, from, to, timeoutMs string) {
	ctx := context.Background()
	timeout, err := time.ParseDuration(timeoutMs + "ms")
	must(err)
	session, err := kgo.NewGroupTransactSession(member(brokers, to, from, kgo.TransactionalID(id),
		kgo.TransactionTimeout(timeout), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	must(err)
	for {
		var copies []*kgo.Record
		for _, record := range poll(session) {
			for partition := range int32(3) {
				copies = append(copies, &kgo.Record{Topic: to, Partition: partition, Value: record.Value})
			}
		}
		must(session.Begin())
		failed := session.ProduceSync(ctx, copies...).FirstErr()
		_, err := session.End(ctx, failed == nil && rand.Intn(5) > 0)
		must(err)
	}
}

func main() {
	brokers := kgo.SeedBrokers(strings.Split(os.Args[2], ",")...)
	switch args := os.Args[3:]; os.Args[1] {
	case "write":
		write(brokers, args[0], args[1], args[2])
	case "group":
		group(brokers, args[0], args[1], args[2])
	case "copy":
		copyAll(brokers, args[0], args[1], args[2], args[3])
	default:
		golib.Fail("write, group or copy")
	}
}
