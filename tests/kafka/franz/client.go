// Uses Weir through franz-go's ordinary client, with its defaults.

package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

const orders = 300

// poll returns the sorted values of the next `count` records.
func poll(ctx context.Context, next func(context.Context) kgo.Fetches, count int) []string {
	var values []string
	for len(values) < count {
		fetches := next(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	slices.Sort(values)
	return values
}

func useClient(address string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	seed := kgo.SeedBrokers(address)
	producer := must(kgo.NewClient(seed))
	defer producer.Close()
	for _, name := range []string{"orders", "invoices"} {
		expect(!hasError(must(producer.Request(ctx, createRequest(name, 3)))), "no topic %s", name)
	}
	produce := func(client *kgo.Client, topic string, values ...string) {
		var records []*kgo.Record
		for _, value := range values {
			records = append(records,
				&kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)})
		}
		check(client.ProduceSync(ctx, records...).FirstErr())
	}
	var all []string
	for i := range orders {
		all = append(all, fmt.Sprintf("order %03d", i))
	}

	// The second consumer of a group continues where the first has committed.
	for half := range slices.Chunk(all, orders/2) {
		produce(producer, "orders", half...)
		consumer := must(kgo.NewClient(seed, kgo.ConsumerGroup("readers"),
			kgo.ConsumeTopics("orders")))
		got := poll(ctx, consumer.PollFetches, len(half))
		expect(slices.Equal(got, half), "the group has read %q", got)
		check(consumer.CommitUncommittedOffsets(ctx))
		consumer.Close()
	}

	// An abort rewinds the session, so only the second attempt's invoices become visible.
	committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
	session := must(kgo.NewGroupTransactSession(seed, committed, kgo.TransactionalID("billing"),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders")))
	defer session.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		got := poll(ctx, session.PollFetches, orders)
		check(session.Begin())
		if end == kgo.TryAbort {
			got = slices.Repeat([]string{"aborted"}, orders)
		}
		produce(session.Client(), "invoices", got...)
		expect(must(session.End(ctx, end)) == bool(end), "the transaction has the wrong outcome")
	}
	reader := must(kgo.NewClient(seed, committed, kgo.ConsumeTopics("invoices")))
	defer reader.Close()
	got := poll(ctx, reader.PollFetches, orders)
	expect(slices.Equal(got, all), "the committed invoices are %q", got)
	fmt.Println(len(got), "invoices")
}
