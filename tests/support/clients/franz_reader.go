// A member of a group, with franz-go. It prints "group topic partition offset value" for each record and commits it, until SIGTERM.
// Usage: franz_reader BROKERS GROUP TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	group := os.Args[2]
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(os.Args[3]), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		fetches.EachError(func(topic string, partition int32, err error) { log.Println(topic, partition, err) })
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Println(group, record.Topic, record.Partition, record.Offset, string(record.Value))
		})
		if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
			log.Println(err)
		}
	}
}
