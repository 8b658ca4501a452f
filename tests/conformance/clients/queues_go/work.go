package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const shareFetchKey = 78

// A journal is the file that all workers append to. lib/cases/queue_history.py describes it.
type journal struct {
	file *os.File
	// The file had this size just before the latest ShareFetch was sent.
	sizeAtFetch atomic.Int64
}

type sizeAtFetchKey struct{}

// OnFetchRecordBuffered runs before the next fetch is sent, because the client has only one
// fetch at a time, and a fetch lasts until its records have been polled.
func (j *journal) OnFetchRecordBuffered(r *kgo.Record) {
	r.Context = context.WithValue(r.Context, sizeAtFetchKey{}, j.sizeAtFetch.Load())
}

// write begins with a line end, because a killed worker may have left half a line.
func (j *journal) write(lines []byte) {
	_, err := j.file.Write(append([]byte("\n"), lines...))
	check(err)
}

type watchedConnection struct {
	net.Conn
	journal *journal
}

// Write gets one whole request at a time.
func (c watchedConnection) Write(request []byte) (int, error) {
	if binary.BigEndian.Uint16(request[4:]) == shareFetchKey {
		info, err := c.journal.file.Stat()
		check(err)
		c.journal.sizeAtFetch.Store(info.Size())
	}
	return c.Conn.Write(request)
}

// verdict reads the last letter of a value, which says what is to become of the record.
func verdict(r *kgo.Record) kgo.AckStatus {
	switch kind := r.Value[len(r.Value)-1]; {
	case kind == 'r':
		return kgo.AckReject
	case kind == 'f', kind == 'o' && r.DeliveryCount() == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

// work runs until the process is killed. Without a limit the client fetches ahead.
func work(group, topic, name string, limit int, path string) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	check(err)
	j := &journal{file: file}
	options := []kgo.Opt{kgo.ClientID(name), kgo.WithHooks(j),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
			connection, err := new(net.Dialer).DialContext(ctx, network, host)
			if err != nil {
				return nil, err
			}
			return watchedConnection{connection, j}, nil
		})}
	if limit == 0 {
		options = append(options, kgo.MaxConcurrentFetches(1))
	}
	var m member
	check(m.open(group, topic, limit, options...))
	for {
		fetches := m.client.PollFetches(context.Background())
		fetches.EachError(func(_ string, partition int32, err error) {
			fmt.Fprintln(os.Stderr, "partition", partition, err)
		})
		if records := fetches.Records(); len(records) > 0 {
			process(&m, j, name, records)
		}
	}
}

func process(m *member, j *journal, name string, records []*kgo.Record) {
	var delivered, accepting, confirmed []byte
	for _, r := range records {
		size := r.Context.Value(sizeAtFetchKey{}).(int64)
		delivered = fmt.Appendf(delivered, "delivered %s %s %d %d.\n", r.Value, name, r.DeliveryCount(), size)
		if verdict(r) == kgo.AckAccept {
			accepting = fmt.Appendf(accepting, "accepting %s %s.\n", r.Value, name)
		}
	}
	j.write(delivered)
	time.Sleep(time.Duration(rand.Intn(40)) * time.Millisecond) // Kills strike held records.
	j.write(accepting)
	for _, r := range records {
		r.Ack(verdict(r))
	}
	results, err := m.flush()
	check(err)
	// A partition may have several results, and they do not say which records they are about.
	succeeded := map[int32]bool{}
	for _, result := range results {
		soFar, isKnown := succeeded[result.Partition]
		succeeded[result.Partition] = result.Err == nil && (soFar || !isKnown)
	}
	for _, r := range records {
		if verdict(r) == kgo.AckAccept && succeeded[r.Partition] {
			confirmed = fmt.Appendf(confirmed, "confirmed %s %s.\n", r.Value, name)
		}
	}
	j.write(confirmed)
}
