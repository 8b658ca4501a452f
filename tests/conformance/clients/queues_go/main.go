// Share consumers of franz-go. With BOOTSTRAP alone it obeys the commands that
// lib/cases/queue_drivers.py describes. With more arguments it is the worker of kill_queue.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var statuses = map[string]kgo.AckStatus{
	"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject, "renew": kgo.AckRenew,
}

type member struct {
	client  *kgo.Client
	held    []*kgo.Record
	lock    sync.Mutex
	results kgo.ShareAckResults
}

func (m *member) open(group, topic string, limit int, more ...kgo.Opt) (err error) {
	options := append(more,
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ShareGroup(group),
		kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(100*time.Millisecond),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			m.lock.Lock()
			defer m.lock.Unlock()
			m.results = append(m.results, results...)
		}))
	if limit > 0 {
		options = append(options, kgo.ShareMaxRecords(int32(limit)), kgo.ShareMaxRecordsStrict())
	}
	m.client, err = kgo.NewClient(options...)
	return err
}

// flush sends the pending acknowledgements, and returns all results since the last call.
func (m *member) flush() (kgo.ShareAckResults, error) {
	err := m.client.FlushAcks(context.Background())
	m.lock.Lock()
	defer m.lock.Unlock()
	results := m.results
	m.results = nil
	return results, err
}

func (m *member) poll(millis int) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(millis)*time.Millisecond)
	defer cancel()
	fetches := m.client.PollFetches(ctx)
	m.held = fetches.Records()
	if err := fetches.Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return "", err
	}
	var text strings.Builder
	for _, r := range m.held {
		fmt.Fprintf(&text, "%d:%d:%d:%s ", r.Partition, r.Offset, r.DeliveryCount(), r.Value)
	}
	return text.String(), nil
}

func (m *member) obey(verb string, args []string) (string, error) {
	switch verb {
	case "open": // The library has no modes: a poll accepts the records that are still held.
		return "", m.open(args[0], args[1], number(args[3]))
	case "poll":
		return m.poll(number(args[0]))
	case "commit":
		for i, name := range args {
			m.held[i].Ack(statuses[name])
		}
		results, err := m.flush()
		return "", errors.Join(err, results.Error())
	case "close":
		m.client.Close()
		return "", nil
	}
	return "", errors.New("unknown command " + verb)
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	check(err)
	return n
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	if len(os.Args) > 2 {
		work(os.Args[2], os.Args[3], os.Args[4], number(os.Args[5]), os.Args[6])
	}
	members := map[string]*member{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		if members[words[0]] == nil {
			members[words[0]] = &member{}
		}
		m := members[words[0]]
		go func() {
			if text, err := m.obey(words[1], words[2:]); err != nil {
				fmt.Printf("%s error %q\n", words[0], err.Error())
			} else {
				fmt.Printf("%s ok %s\n", words[0], text)
			}
		}()
	}
}
