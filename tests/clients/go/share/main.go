// The worker of tests/clients/share-groups, with franz-go. Arguments: BOOTSTRAP TOPIC DELIVERIES.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func outcome(value string, attempt int32) kgo.AckStatus {
	switch {
	case value == "poison":
		return kgo.AckReject
	case value == "stuck", value == "flaky" && attempt == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func main() {
	left, err := strconv.Atoi(os.Args[3])
	check(err)
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.ShareGroup(os.Args[2]),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { check(results.Error()) }),
	)
	check(err)
	defer client.Close()
	for left > 0 {
		fetches := client.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Printf("got %s %d\n", record.Value, record.DeliveryCount())
			record.Ack(outcome(string(record.Value), record.DeliveryCount()))
			left--
		})
		check(client.FlushAcks(context.Background()))
	}
}
