// A walk through the transactions of two producers that share a topic and a group.

package main

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const transactionMs = 600_000 // no transaction expires during a scene

type producer struct {
	*scene
	transactionalID *string // nil if it is only idempotent
	id              int64
	epoch           int16
	sequences       map[partition]int32
}

func (s *scene) newProducer(transactionalID *string) *producer {
	p := &producer{scene: s, transactionalID: transactionalID}
	p.init(-1, -1)
	return p
}

func (p *producer) initRequest(id int64, epoch int16) *kmsg.InitProducerIDRequest {
	r := &kmsg.InitProducerIDRequest{TransactionalID: p.transactionalID, ProducerID: id,
		ProducerEpoch: epoch, TransactionTimeoutMillis: transactionMs}
	if id != -1 || epoch != -1 {
		r.Version = 3
	}
	return r
}

// init repeats its request once, if that has first aborted an open transaction.
func (p *producer) init(id int64, epoch int16) {
	r := p.send(p.initRequest(id, epoch)).(*kmsg.InitProducerIDResponse)
	if r.ErrorCode == kerr.ConcurrentTransactions.Code {
		p.awaitMarkers()
		r = p.send(p.initRequest(id, epoch)).(*kmsg.InitProducerIDResponse)
	}
	check(kerr.ErrorForCode(r.ErrorCode))
	p.id, p.epoch, p.sequences = r.ProducerID, r.ProducerEpoch, map[partition]int32{}
}

func (p *producer) describeRequest() *kmsg.DescribeTransactionsRequest {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{*p.transactionalID}}
}

func (p *producer) awaitMarkers() {
	awaitBoth(p.scene, "the markers", p.describeRequest(),
		func(r *kmsg.DescribeTransactionsResponse) bool {
			return !strings.HasPrefix(r.TransactionStates[0].State, "Prepare")
		})
}

func (p *producer) batch(to partition) *batch {
	b := p.newBatch()
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = p.id, p.epoch, p.sequences[to]
	if p.transactionalID != nil {
		b.Attributes |= transactional
	}
	return b
}

func (p *producer) write(to partition) {
	b := p.batch(to)
	r := produceRequest(to, b.bytes())
	r.TransactionID = p.transactionalID
	if !hasError(p.send(r)) {
		p.sequences[to] += int32(len(b.records))
	}
}

func (p *producer) addPartitions(partitions ...partition) {
	r := &kmsg.AddPartitionsToTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id,
		ProducerEpoch: p.epoch}
	for _, each := range partitions {
		r.Topics = append(r.Topics,
			kmsg.AddPartitionsToTxnRequestTopic{Topic: each.name, Partitions: []int32{each.index}})
	}
	p.send(r)
}

func (p *producer) addAndWrite(to partition) {
	p.addPartitions(to)
	p.write(to)
}

func (p *producer) addGroup(g *group) {
	p.send(&kmsg.AddOffsetsToTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id,
		ProducerEpoch: p.epoch, Group: g.id})
}

func (p *producer) offsetRequest(g *group, of partition) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{TransactionalID: *p.transactionalID, ProducerID: p.id,
		ProducerEpoch: p.epoch, Group: g.id, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: of.name,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: of.index,
				Offset: p.Int64N(1000), LeaderEpoch: -1, Metadata: new("note")}}}}}
}

func (p *producer) end(commit bool) {
	p.send(&kmsg.EndTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id,
		ProducerEpoch: p.epoch, Commit: commit})
	p.awaitMarkers()
}

// tryEverything sends each request of a transaction.
func (p *producer) tryEverything(g *group) {
	p.addAndWrite(g.partition())
	p.addGroup(g)
	p.send(p.offsetRequest(g, g.partition()))
	p.end(p.coin())
}

func walkTransactions(s *scene) {
	g := s.newGroup()
	s.send(g.commitRequest(&member{}, g.partition()))
	producers := []*producer{s.newProducer(new(s.newName())), s.newProducer(new(s.newName()))}
	some := func() *producer { return pick(s, producers...) }
	open := func() *producer {
		p := some()
		p.addAndWrite(g.partition())
		return p
	}
	// Each producer commits the offsets of its own partition.
	own := func(p *producer) partition {
		if p == producers[0] {
			return partition{g.topic, 0}
		}
		return partition{g.topic, 1}
	}
	s.walk(3, moves{
		"write":  func() { open() },
		"commit": func() { open().end(true) },
		"abort":  func() { open().end(false) },
		"end again": func() {
			p := open()
			p.end(s.coin())
			p.end(true)
			p.end(false)
		},
		"end without a transaction": func() { s.newProducer(new(s.newName())).end(s.coin()) },
		"plain records":             func() { s.produce(g.partition(), s.newBatch().bytes()) },
		"read": func() {
			for range 4 {
				p := g.partition()
				s.send(s.fetchRequest(p, s.someOffset(p)))
				s.send(s.listRequest(p, -1))
			}
		},
		"offsets": func() {
			p := some()
			p.addGroup(g)
			s.send(p.offsetRequest(g, own(p)))
			g.fetchOffsets(own(p))
			g.fetchOffsets()
			p.end(s.coin())
			g.fetchOffsets()
		},
		"offsets of an unknown member": func() {
			p := some()
			p.addGroup(g)
			r := p.offsetRequest(g, own(p))
			r.Version, r.MemberID, r.Generation = 3, "unknown", 1
			s.send(r)
		},
		"offsets outside a transaction": func() {
			p := open()
			p.end(s.coin())
			s.send(p.offsetRequest(g, own(p)))
		},
		"records outside a transaction": func() {
			p := open()
			p.end(s.coin())
			p.write(g.partition())
		},
		"unknown partition": func() {
			p := open()
			p.addPartitions(g.partition(), partition{s.unknownTopic(), 0})
			p.addGroup(g)
			s.send(p.offsetRequest(g, s.missing(g.topic)))
		},
		"fencing": func() {
			p := pick(s, some, open)()
			zombie := *p
			p.init(-1, -1)
			zombie.tryEverything(g)
			s.send(zombie.initRequest(zombie.id, zombie.epoch))
		},
		"recovery with the old epoch": func() {
			p := open()
			p.end(false)
			id, epoch := p.id, p.epoch
			p.init(id, epoch)
			p.init(id, epoch) // the response was lost
		},
		"future epoch": func() {
			p := *some()
			p.epoch += 3
			p.tryEverything(g)
		},
		"wrong producer id": func() {
			p := *some()
			p.id, p.sequences = s.newProducer(nil).id, map[partition]int32{}
			p.tryEverything(g)
		},
		"unknown transactional id": func() {
			p := *open()
			p.end(true)
			p.transactionalID = new(s.newName())
			p.tryEverything(g)
			s.send(p.describeRequest())
		},
		"invalid init": func() {
			timeout, empty := some().initRequest(-1, -1), some().initRequest(-1, -1)
			timeout.TransactionTimeoutMillis = pick[int32](s, 0, -1, 900_001)
			empty.TransactionalID = new("")
			s.send(timeout)
			s.send(empty)
			s.send(some().initRequest(-1, 2))
		},
		"describe": func() {
			s.send(some().describeRequest())
			s.describeProducers(g.partition())
			s.send(&kmsg.ListTransactionsRequest{DurationFilterMillis: -1,
				StateFilters:      pick(s, nil, []string{"Ongoing"}, []string{"Empty", "unknown"}),
				ProducerIDFilters: pick(s, nil, []int64{some().id})})
		},
	})
}
