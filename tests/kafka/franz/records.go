// Walks that produce, fetch, search and delete records.

package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const readCommitted = 1

type partition struct {
	topic
	index int32
}

func (s *scene) newPartition(settings ...string) partition {
	return partition{s.newTopic(1, settings...), 0}
}

// missing returns a partition of an unknown topic, or an unknown partition of this one.
func (s *scene) missing(t topic) partition {
	return pick(s, partition{s.unknownTopic(), 0}, partition{t, 99}, partition{t, -1})
}

func produceRequest(p partition, data []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: timeoutMs,
		Topics: []kmsg.ProduceRequestTopic{{Topic: p.name,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.index, Records: data}}}}}
}

func (s *scene) produce(p partition, data []byte) bool {
	return !hasError(s.send(produceRequest(p, data)))
}

func (s *scene) fetchRequest(p partition, offset int64) *kmsg.FetchRequest {
	r, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.index, offset, 1<<20
	part.CurrentLeaderEpoch = pick[int32](s, -1, 0)
	r.IsolationLevel, r.MaxBytes = int8(s.IntN(2)), 1<<20
	r.Topics = []kmsg.FetchRequestTopic{{Topic: p.name, TopicID: p.id,
		Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	return r
}

func (s *scene) listRequest(p partition, timestamp int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: int8(s.IntN(2)),
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: p.name,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.index,
				Timestamp: timestamp, CurrentLeaderEpoch: pick[int32](s, -1, 0)}}}}}
}

func (s *scene) bounds(p partition) (start, end int64) {
	offset := func(timestamp int64) int64 {
		r := s.listRequest(p, timestamp)
		r.IsolationLevel = 0
		return s.send(r).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	}
	return offset(-2), offset(-1)
}

// someOffset returns an offset from the partition's start to its end.
func (s *scene) someOffset(p partition) int64 {
	start, end := s.bounds(p)
	return start + s.Int64N(end-start+1)
}

func (s *scene) deleteRecords(p partition, offset int64) {
	s.send(&kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.name,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{
				{Partition: p.index, Offset: offset}}}}})
}

func (s *scene) epochEnd(p partition, current, epoch int32) {
	s.send(&kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1,
		Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.name,
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
				{Partition: p.index, CurrentLeaderEpoch: current, LeaderEpoch: epoch}}}}})
}

func (s *scene) describeProducers(p partition) {
	s.send(&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
		{Topic: p.name, Partitions: []int32{p.index}}}})
}

func walkRecords(s *scene) {
	t := s.newTopic(2, "max.message.bytes=4000")
	table := s.newPartition("cleanup.policy=compact")
	stamped := s.newPartition("message.timestamp.type=LogAppendTime")
	limited := s.newPartition("message.timestamp.before.max.ms=172800000",
		"message.timestamp.after.max.ms=3600000")
	zstdOnly := s.newPartition()
	plain := func() partition { return partition{t, s.Int32N(2)} }
	some := func() partition { return pick(s, plain(), plain(), table, stamped, limited) }
	edited := func(edit func(*kmsg.RecordBatch)) func() {
		return func() {
			b := s.newBatch()
			b.Attributes = 0
			s.produce(plain(), b.bytes(edit))
		}
	}
	s.walk(4, moves{
		"produce": func() {
			for range 4 {
				r := produceRequest(some(), s.newBatch().bytes())
				r.Acks = pick[int16](s, 1, -1)
				s.send(r)
			}
		},
		"produce without acks": func() {
			p, b := plain(), s.newBatch()
			_, end := s.bounds(p)
			r := produceRequest(p, b.bytes())
			r.Acks = 0
			s.begin(&s.link, r)
			list := s.listRequest(p, -1)
			list.Version = 1
			awaitBoth(s, "the records", list, func(r *kmsg.ListOffsetsResponse) bool {
				return r.Topics[0].Partitions[0].Offset == end+int64(len(b.records))
			})
		},
		"produce to several partitions": func() {
			r := produceRequest(table, s.newBatch().bytes())
			for _, p := range []partition{plain(), {s.unknownTopic(), 0}, stamped} {
				r.Topics = append(r.Topics, produceRequest(p, s.newBatch().bytes()).Topics...)
			}
			s.send(r)
		},
		"zstd": func() {
			b := s.newBatch()
			b.Attributes = zstd
			s.produce(zstdOnly, b.bytes())
			s.send(s.fetchRequest(zstdOnly, s.someOffset(zstdOnly)))
		},
		"invalid acks": func() {
			r := produceRequest(plain(), s.newBatch().bytes())
			r.Acks = pick[int16](s, 2, -2)
			s.send(r)
		},
		"oversized batch": func() {
			b := s.newBatch()
			b.records[0].Value = s.text(10_000)
			s.produce(plain(), b.bytes())
		},
		"batch that fits only compressed": func() {
			b := s.newBatch()
			b.Attributes, b.records[0].Value = 1+int16(s.IntN(3)), make([]byte, 10_000)
			s.produce(plain(), b.bytes())
		},
		"no key in a table": func() {
			b := s.newBatch()
			b.records[s.IntN(len(b.records))].Key = nil
			s.produce(table, b.bytes())
		},
		"timestamp out of range": func() {
			b := s.newBatch()
			b.records[s.IntN(len(b.records))].TimestampDelta64 = pick[int64](s, -99, 99) * hourMs
			s.produce(limited, b.bytes())
		},
		"wrong checksum": func() {
			data := s.newBatch().bytes()
			data[crcAt] ^= 1
			s.produce(plain(), data)
		},
		"truncated batch": func() {
			data := s.newBatch().bytes()
			s.produce(plain(), data[:len(data)-1])
		},
		"two batches": func() {
			s.produce(plain(), slices.Concat(s.newBatch().bytes(), s.newBatch().bytes()))
		},
		"no batch":           func() { s.produce(plain(), []byte{}) },
		"wrong record count": edited(func(b *kmsg.RecordBatch) { b.NumRecords++ }),
		"control batch":      edited(func(b *kmsg.RecordBatch) { b.Attributes |= control }),
		"leader epoch given": edited(func(b *kmsg.RecordBatch) { b.PartitionLeaderEpoch = 7 }),
		"fetch": func() {
			for range 4 {
				p := some()
				s.send(s.fetchRequest(p, s.someOffset(p)))
			}
		},
		"fetch several partitions": func() {
			r := s.fetchRequest(table, s.someOffset(table))
			for _, p := range []partition{stamped, limited} {
				r.Topics = append(r.Topics, s.fetchRequest(p, s.someOffset(p)).Topics...)
			}
			s.send(r)
		},
		"fetch with a small limit": func() {
			p := some()
			r := s.fetchRequest(p, s.someOffset(p))
			*pick(s, &r.MaxBytes, &r.Topics[0].Partitions[0].PartitionMaxBytes) = 1 + s.Int32N(900)
			s.send(r)
		},
		"fetch that waits in vain": func() {
			p := some()
			_, end := s.bounds(p)
			r := s.fetchRequest(p, end)
			r.MinBytes, r.MaxWaitMillis = 1, 10
			s.send(r)
		},
		"fetch out of range": func() {
			p := some()
			start, end := s.bounds(p)
			s.send(s.fetchRequest(p, pick(s, start-1, end+1, end+1000)))
		},
		"fetch in an unknown session": func() {
			r := s.fetchRequest(table, 0)
			r.SessionID, r.SessionEpoch = 12345, 1
			s.send(r)
		},
		"fetch after a last epoch": func() {
			p := some()
			r := s.fetchRequest(p, s.someOffset(p))
			r.Version, r.Topics[0].Partitions[0].LastFetchedEpoch = 12, 0
			s.send(r)
		},
		"future leader epoch": func() {
			fetch, list := s.fetchRequest(table, 0), s.listRequest(table, -1)
			fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = 3
			list.Topics[0].Partitions[0].CurrentLeaderEpoch = 3
			s.send(fetch)
			s.send(list)
			s.epochEnd(table, 3, 0)
		},
		"end of an epoch": func() {
			s.epochEnd(some(), pick[int32](s, -1, 0), pick[int32](s, -1, 0, 0, 5))
		},
		"search by time": func() {
			for range 4 {
				s.send(s.listRequest(pick(s, table, limited, stamped), yesterday+s.Int64N(1300)))
			}
		},
		"search by time after deletion": func() {
			s.send(s.listRequest(plain(), yesterday+s.Int64N(1300)))
		},
		"special timestamps": func() {
			for timestamp := int64(-5); timestamp < 0; timestamp++ {
				s.send(s.listRequest(pick(s, table, limited), timestamp))
			}
		},
		"list a partition twice": func() {
			r := s.listRequest(plain(), -1)
			r.Topics[0].Partitions = slices.Repeat(r.Topics[0].Partitions, 2)
			s.send(r)
		},
		"delete records": func() {
			p := plain()
			s.deleteRecords(p, pick(s, s.someOffset(p), s.someOffset(p), 0, -1))
		},
		"delete records out of range": func() {
			s.deleteRecords(plain(), pick[int64](s, -2, 9999))
		},
		"delete records of a table": func() { s.deleteRecords(table, 0) },
		"unknown partition": func() {
			s.produce(s.missing(t), s.newBatch().bytes())
			s.send(s.fetchRequest(s.missing(t), 0))
			s.send(s.listRequest(s.missing(t), -1))
			s.deleteRecords(s.missing(t), 0)
			s.epochEnd(s.missing(t), -1, 0)
			s.describeProducers(s.missing(t))
		},
		"log directories": func() {
			s.send(&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{
				{Topic: table.name, Partitions: []int32{0, 9}}}})
		},
	})
}

// walkProducer plays an idempotent producer.
func walkProducer(s *scene) {
	p, producer := s.newPartition(), s.newProducer(nil)
	var sent [][]byte // in the current epoch
	produce := func() {
		b := producer.batch(p)
		if data := b.bytes(); s.produce(p, data) {
			producer.sequences[p] += int32(len(b.records))
			sent = append(sent, data)
		}
	}
	bump := func() {
		producer.epoch++
		producer.sequences[p], sent = 0, nil
		produce()
	}
	wrong := func(edit func(*kmsg.RecordBatch)) func() {
		return func() { s.produce(p, producer.batch(p).bytes(edit)) }
	}
	bump()
	s.walk(5, moves{
		"next sequence": func() {
			for range 1 + s.IntN(6) {
				produce()
			}
		},
		"duplicate":     func() { s.produce(p, pick(s, sent...)) },
		"old duplicate": func() { s.produce(p, sent[0]) },
		"sequence gap":  wrong(func(b *kmsg.RecordBatch) { b.FirstSequence += 1 + s.Int32N(9) }),
		"no sequence":   wrong(func(b *kmsg.RecordBatch) { b.FirstSequence = -1 }),
		"old epoch":     wrong(func(b *kmsg.RecordBatch) { b.ProducerEpoch-- }),
		"new epoch":     bump,
		"new epoch that continues the sequence": wrong(
			func(b *kmsg.RecordBatch) { b.ProducerEpoch++ }),
		"new producer in the middle of a sequence": func() {
			b := s.newProducer(nil).batch(p)
			b.FirstSequence = 7
			s.produce(p, b.bytes())
		},
		"describe producers": func() { s.describeProducers(p) },
		"fetch":              func() { s.send(s.fetchRequest(p, s.someOffset(p))) },
	})
}
