// franz-go as a client of the matrix.
package main

import (
	"context"
	"fmt"
	"time"

	"flotilla/clients/lines"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

type client struct {
	bootstrap []string
	admin     *kadm.Client
	writer    *kgo.Client // of one codec
	codec     string
	member    *kgo.Client
}

func main() {
	lines.Serve(func(bootstrap []string) lines.Client {
		c := &client{bootstrap: bootstrap}
		c.admin = kadm.NewClient(c.open())
		return c
	})
}

func (c *client) open(options ...kgo.Opt) *kgo.Client {
	opened, err := kgo.NewClient(append(append(options, security()...), kgo.SeedBrokers(c.bootstrap...))...)
	if err != nil {
		panic(err)
	}
	return opened
}

func patience() context.Context {
	ctx, _ := context.WithTimeout(context.Background(), lines.Patience) //nolint:govet // it ends by itself
	return ctx
}

func (c *client) Create(topic string, partitions, replicas int) error {
	_, err := c.admin.CreateTopic(patience(), int32(partitions), int16(replicas), nil, topic)
	return err
}

func (c *client) Produce(topic, codec string, records []lines.Record) error {
	if codec != c.codec {
		if c.writer != nil {
			c.writer.Close()
		}
		c.writer, c.codec = c.open(kgo.ProducerBatchCompression(codecs[codec]), kgo.ProducerLinger(5*time.Millisecond)), codec
	}
	all := make([]*kgo.Record, 0, len(records))
	for _, r := range records {
		all = append(all, &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value, Headers: []kgo.RecordHeader{{Key: "first", Value: r.First}}})
	}
	return c.writer.ProduceSync(context.Background(), all...).FirstErr()
}

func (c *client) Consume(group, topic string) (func(), error) {
	c.member = c.open(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.Balancers(kgo.CooperativeStickyBalancer()), // KIP-429: the matrix has it from here
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond))
	return c.read, nil
}

func (c *client) read() {
	defer c.member.AllowRebalance()
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	found := c.member.PollFetches(ctx)
	next := map[int32]int64{}
	found.EachRecord(func(r *kgo.Record) {
		lines.Got(int(r.Partition), r.Offset, r.Timestamp, r.Key, r.Value, r.Headers[0].Value)
		next[r.Partition] = r.Offset + 1
	})
	if len(next) == 0 || c.member.CommitUncommittedOffsets(patience()) != nil {
		return // refused while the consumer group rebalances: its next reader gets them, too
	}
	for partition, offset := range next {
		lines.Committed(int(partition), offset)
	}
}

func (c *client) Leave() error {
	c.member.Close()
	return nil
}

func (c *client) Seek(topic string, partition int, ms int64) (int64, error) {
	reader := c.open(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		topic: {int32(partition): kgo.NewOffset().AfterMilli(ms)}}))
	defer reader.Close()
	found := reader.PollRecords(patience(), 1)
	if found.Empty() {
		return 0, fmt.Errorf("nothing to read there: %v", found.Err())
	}
	return found.Records()[0].Offset, nil
}

func (c *client) Delete(topic string, partition int, offset int64) (int64, error) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, int32(partition), offset, -1)
	answer, err := c.admin.DeleteRecords(patience(), offsets)
	if err != nil {
		return 0, err
	}
	row, _ := answer.Lookup(topic, int32(partition))
	return row.LowWatermark, row.Err
}

func (c *client) Describe(topic, group string) (string, error) {
	cluster, err := c.admin.Metadata(patience(), topic)
	if err != nil {
		return "", err
	}
	groups, err := c.admin.DescribeGroups(patience(), group)
	if err != nil {
		return "", err
	}
	offsets, err := c.admin.FetchOffsets(patience(), group)
	if err != nil {
		return "", err
	}
	committed := int64(0)
	offsets.Each(func(o kadm.OffsetResponse) { committed += o.At })
	partitions := cluster.Topics[topic].Partitions
	return fmt.Sprintf("brokers=%d partitions=%d replicas=%d state=%s members=%d committed=%d", len(cluster.Brokers), len(partitions),
		len(partitions[0].Replicas), groups[group].State, len(groups[group].Members), committed), nil
}
