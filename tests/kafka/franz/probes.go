// Short scenes that would disturb a walk, most because the brokers' states may diverge.

package main

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeAndRead produces an edited batch to a new topic, and reads the partition.
func writeAndRead(codec int16, edit func(*kmsg.RecordBatch), settings ...string) func(*scene) {
	return func(s *scene) {
		p, b := s.newPartition(settings...), s.newBatch()
		b.Attributes = codec
		s.produce(p, b.bytes(edit))
		s.send(s.fetchRequest(p, 0))
		s.send(s.listRequest(p, yesterday))
	}
}

func createWith(settings ...string) func(*scene) {
	return func(s *scene) { s.change(createRequest(s.newName(), 1, settings...)) }
}

var probes = map[string]func(*scene){
	"malformed records": writeAndRead(0, func(b *kmsg.RecordBatch) { b.Records = b.Records[:3] }),
	"malformed compressed records": writeAndRead(1,
		func(b *kmsg.RecordBatch) { b.Records = b.Records[:12] }),
	"base offset given":    writeAndRead(0, func(b *kmsg.RecordBatch) { b.FirstOffset = 5 }),
	"no maximum timestamp": writeAndRead(0, func(b *kmsg.RecordBatch) { b.MaxTimestamp = -1 }),
	"compression by the topic": writeAndRead(0, func(*kmsg.RecordBatch) {},
		"compression.type=gzip"),
	"no maximum timestamp, compressed": writeAndRead(1,
		func(b *kmsg.RecordBatch) { b.MaxTimestamp = -1 }),
	"timestamp of tomorrow": writeAndRead(0, func(b *kmsg.RecordBatch) {
		b.FirstTimestamp += 48 * hourMs
		b.MaxTimestamp += 48 * hourMs
	}),
	"batch of 1.5 MB": func(s *scene) {
		b := s.newBatch()
		b.Attributes, b.records[0].Value = 0, make([]byte, 1_500_000)
		s.produce(s.newPartition(), b.bytes())
	},
	"error without acks": func(s *scene) {
		r := produceRequest(partition{s.unknownTopic(), 0}, s.newBatch().bytes())
		r.Acks = 0
		s.send(r)
	},
	"write to an internal topic": func(s *scene) {
		s.produce(partition{topic{name: "__consumer_offsets"}, 0}, s.newBatch().bytes())
	},
	"first producer in the middle of a sequence": func(s *scene) {
		p := s.newPartition()
		b := s.newProducer(nil).batch(p)
		b.FirstSequence = 7
		s.produce(p, b.bytes())
	},
	"fetch session": func(s *scene) {
		r := s.fetchRequest(s.newPartition(), 0)
		r.Version, r.SessionEpoch = 7, 0
		s.send(r)
	},
	"empty partition": func(s *scene) {
		p := s.newPartition()
		for timestamp := int64(-5); timestamp <= 0; timestamp++ {
			r := s.listRequest(p, timestamp)
			r.Version = 9
			s.send(r)
		}
		s.epochEnd(p, 0, 0)
	},
	"automatic creation": func(s *scene) {
		r := metadataRequest(s.newName())
		r.AllowAutoTopicCreation = true
		s.send(r)
		awaitBoth(s, "the topic", r, func(r *kmsg.MetadataResponse) bool { return !hasError(r) })
		s.send(r)
	},
	"colliding names": func(s *scene) {
		name := s.newName() + ".a"
		s.change(createRequest(name, 1))
		s.change(createRequest(strings.ReplaceAll(name, ".", "_"), 1))
	},
	"two in-sync replicas": createWith("min.insync.replicas=2"),
	"small segments":       createWith("segment.bytes=1048576"),
	"large batches":        createWith("max.message.bytes=100000000"),
	"no cleanup policy":    createWith("cleanup.policy="),
	"lags in the wrong order": createWith("min.compaction.lag.ms=2000",
		"max.compaction.lag.ms=1000"),
	"synonyms": func(s *scene) {
		s.send(&kmsg.DescribeConfigsRequest{IncludeSynonyms: true,
			Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic,
				ResourceName: s.newTopic(1, "cleanup.policy=compact").name,
				ConfigNames:  []string{"cleanup.policy"}}}})
	},
	"offset with a foreign epoch": func(s *scene) {
		g := s.newGroup()
		r := g.commitRequest(&member{}, partition{g.topic, 0})
		r.Version, r.Topics[0].Partitions[0].LeaderEpoch = 6, 5
		s.send(r)
		s.send(&kmsg.OffsetFetchRequest{Version: 8,
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: g.id, MemberEpoch: -1}}})
	},
	"group without offsets": func(s *scene) {
		g := s.newGroup()
		s.send(g.commitRequest(&member{}, partition{g.topic, 0}))
		g.deleteOffset(partition{g.topic, 0})
		g.describe()
		g.delete()
	},
	"group without a name": func(s *scene) {
		g := s.newGroup()
		g.id = ""
		s.send(g.commitRequest(&member{}, partition{g.topic, 0}))
		g.impersonate(&member{id: "unknown", metadata: g.subscription()})
		g.fetchOffsets(partition{g.topic, 0})
		g.deleteOffset(partition{g.topic, 1})
		g.describe()
		g.delete()
	},
	"administrator removes a static member": func(s *scene) {
		g := s.newGroup()
		m := g.static()
		defer m.close()
		s.send(&kmsg.LeaveGroupRequest{Version: 3, Group: g.id,
			Members: []kmsg.LeaveGroupRequestMember{{InstanceID: m.instance},
				{InstanceID: new("unknown")}}})
		g.describe()
	},
	"transaction of a member": func(s *scene) {
		g, p := s.newGroup(), s.newProducer(new(s.newName()))
		m := g.static()
		defer m.close()
		p.addGroup(g)
		for _, id := range []string{"old", m.id, ""} {
			for _, generation := range []int32{g.generation + 1, g.generation, -1} {
				r := p.offsetRequest(g, g.partition())
				r.Version, r.MemberID, r.InstanceID, r.Generation = 3, id, m.instance, generation
				s.send(r)
			}
		}
		s.send(p.offsetRequest(g, g.partition()))
		p.end(true)
		g.fetchOffsets()
	},
	"transaction without records": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.addPartitions(to)
		p.end(true)
		s.bounds(to)
	},
	"offsets of a group not added": func(s *scene) {
		g, p := s.newGroup(), s.newProducer(new(s.newName()))
		p.addAndWrite(g.partition())
		s.send(p.offsetRequest(g, g.partition()))
	},
	"plain commit during a transaction": func(s *scene) {
		g, p := s.newGroup(), s.newProducer(new(s.newName()))
		of := g.partition()
		p.addGroup(g)
		s.send(p.offsetRequest(g, of))
		s.send(g.commitRequest(&member{}, of))
		p.end(true)
		g.fetchOffsets(of)
	},
	"plain batch during a transaction": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.addAndWrite(to)
		b := p.batch(to)
		b.Attributes &^= transactional
		s.produce(to, b.bytes())
	},
	"transactional batch without an id": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.addPartitions(to)
		s.produce(to, p.batch(to).bytes())
	},
	"fetch from the middle of an aborted transaction": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.addAndWrite(to)
		_, middle := s.bounds(to)
		p.write(to)
		p.end(false)
		r := s.fetchRequest(to, middle)
		r.IsolationLevel = readCommitted
		s.send(r)
	},
	"group in a transaction": func(s *scene) {
		g, p := s.newGroup(), s.newProducer(new(s.newName()))
		p.addGroup(g)
		s.send(p.offsetRequest(g, g.partition()))
		s.send(p.describeRequest())
		g.describe()
		g.delete()
	},
	"describe a fenced producer": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.addAndWrite(to)
		p.init(-1, -1)
		s.describeProducers(to)
	},
	"validate only": func(s *scene) {
		r := createRequest(s.newName(), 1)
		r.Version, r.ValidateOnly = 7, true
		s.send(r)
	},
	"expired transaction": func(s *scene) {
		g, p := s.newGroup(), &producer{scene: s, transactionalID: new(s.newName())}
		r := p.initRequest(-1, -1)
		r.TransactionTimeoutMillis = 1
		response := s.send(r).(*kmsg.InitProducerIDResponse)
		p.id, p.epoch = response.ProducerID, response.ProducerEpoch
		p.addGroup(g)
		awaitBoth(s, "the abort", p.describeRequest(),
			func(r *kmsg.DescribeTransactionsResponse) bool {
				return r.TransactionStates[0].State == "CompleteAbort"
			})
		s.send(p.describeRequest())
		p.tryEverything(g)
		p.init(p.id, p.epoch)
		p.tryEverything(g)
	},
	"expired member": func(s *scene) {
		g := s.newGroup()
		s.send(g.commitRequest(&member{}, g.partition()))
		m := &member{instance: new("static"), metadata: g.subscription()}
		r := g.joinRequest(m)
		r.SessionTimeoutMillis = 6000
		response := s.send(r).(*kmsg.JoinGroupResponse)
		m.id, g.generation = response.MemberID, response.Generation
		g.awaitState("Empty")
		g.impersonate(m)
		g.describe()
	},
	"refused producer": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.write(to)
		s.describeProducers(to)
	},
	"commit to an unknown group": func(s *scene) {
		g := s.newGroup()
		r := g.commitRequest(&member{id: "unknown"}, g.partition())
		r.Version, r.Generation = 9, 1
		s.send(r)
	},
	"producer after deletion": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(nil)
		p.write(to)
		s.deleteRecords(to, -1)
		p.write(to)
		s.send(s.fetchRequest(to, s.someOffset(to)))
	},
	"duplicate with the broker's time": func(s *scene) {
		to := s.newPartition("message.timestamp.type=LogAppendTime")
		data := s.newProducer(nil).batch(to).bytes()
		s.produce(to, data)
		s.produce(to, data)
	},
	"invalid software name": func(s *scene) {
		s.send(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "two words",
			ClientSoftwareVersion: "1"})
	},
	"recovery during a transaction": func(s *scene) {
		to, p := s.newPartition(), s.newProducer(new(s.newName()))
		p.addAndWrite(to)
		p.init(p.id, p.epoch)
		p.addAndWrite(to)
		p.end(true)
		s.send(s.fetchRequest(to, 0))
	},
}
