// Walks through the life of a consumer group, and through committed offsets.

package main

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const sessionMs = 600_000 // no member expires during a scene

type member struct {
	link     // its own, because JoinGroup and SyncGroup block a connection
	id       string
	instance *string
	metadata []byte
}

type group struct {
	*scene
	id         string
	topic      topic
	generation int32
	members    []*member // the leader is first
}

func (s *scene) newGroup() *group {
	return &group{scene: s, id: s.newName(), topic: s.newTopic(2), generation: -1}
}

func (g *group) subscription() []byte {
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{g.topic.name}, UserData: g.text(8)}
	return metadata.AppendTo(nil)
}

func (g *group) joinRequest(m *member) *kmsg.JoinGroupRequest {
	r := &kmsg.JoinGroupRequest{Group: g.id, MemberID: m.id, InstanceID: m.instance,
		SessionTimeoutMillis: sessionMs, RebalanceTimeoutMillis: sessionMs,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{
			{Name: "range", Metadata: m.metadata}, {Name: "sticky", Metadata: m.metadata}}}
	if m.instance != nil {
		r.Version = 5
	}
	return r
}

func (g *group) syncRequest(m *member) *kmsg.SyncGroupRequest {
	return &kmsg.SyncGroupRequest{Group: g.id, Generation: g.generation, MemberID: m.id,
		InstanceID: m.instance, ProtocolType: new("consumer"), Protocol: new("range")}
}

func (g *group) heartbeat(m *member, generation int32) {
	g.send(&kmsg.HeartbeatRequest{Group: g.id, Generation: generation, MemberID: m.id,
		InstanceID: m.instance})
}

func (g *group) leave(m *member) {
	g.send(&kmsg.LeaveGroupRequest{Group: g.id, MemberID: m.id,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}})
}

func (g *group) commitRequest(m *member, p partition) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: g.id, Generation: g.generation, MemberID: m.id,
		InstanceID: m.instance, RetentionTimeMillis: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: p.name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.index,
				Offset: g.Int64N(1000), LeaderEpoch: pick[int32](g.scene, -1, 0),
				Metadata: pick(g.scene, nil, new(""), new("note"))}}}}}
}

func (g *group) partition() partition { return partition{g.topic, g.Int32N(2)} }

// fetchOffsets asks for all offsets, or for those of the partitions.
func (g *group) fetchOffsets(partitions ...partition) {
	r := &kmsg.OffsetFetchRequest{Version: 2, Group: g.id, RequireStable: g.coin(),
		Groups: []kmsg.OffsetFetchRequestGroup{{Group: g.id, MemberEpoch: -1}}}
	for _, p := range partitions {
		r.Version = 0
		r.Topics = append(r.Topics,
			kmsg.OffsetFetchRequestTopic{Topic: p.name, Partitions: []int32{p.index}})
		r.Groups[0].Topics = append(r.Groups[0].Topics,
			kmsg.OffsetFetchRequestGroupTopic{Topic: p.name, Partitions: []int32{p.index}})
	}
	g.send(r)
}

func (g *group) deleteOffset(p partition) {
	g.send(&kmsg.OffsetDeleteRequest{Group: g.id, Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic:      p.name,
		Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: p.index}}}}})
}

func (g *group) describe() {
	g.send(&kmsg.DescribeGroupsRequest{Groups: []string{g.id},
		IncludeAuthorizedOperations: g.coin()})
	g.send(&kmsg.ListGroupsRequest{
		StatesFilter: pick(g.scene, nil, []string{"Stable"}, []string{"empty", "unknown"}),
		TypesFilter:  pick(g.scene, nil, []string{"classic"}, []string{"consumer"})})
}

func (g *group) delete() { g.send(&kmsg.DeleteGroupsRequest{Groups: []string{g.id}}) }

func (g *group) awaitState(state string) {
	awaitBoth(g.scene, state, &kmsg.DescribeGroupsRequest{Groups: []string{g.id}},
		func(r *kmsg.DescribeGroupsResponse) bool { return r.Groups[0].State == state })
}

// meddle sends what a member may send while its group rebalances.
func (g *group) meddle(m *member) {
	g.heartbeat(m, g.generation)
	g.send(g.commitRequest(m, g.partition()))
}

// rebalance joins all members and assigns their work. `first` causes the rebalance, unless nil.
func (g *group) rebalance(first *member, join *exchange) {
	joins := make([]*exchange, len(g.members))
	if first != nil && len(g.members) > 1 {
		g.awaitState("PreparingRebalance")
	}
	for _, m := range g.members {
		if m != first {
			g.meddle(m)
			g.send(g.syncRequest(m))
		}
	}
	for i, m := range g.members {
		if joins[i] = join; m != first {
			joins[i] = g.begin(&m.link, g.joinRequest(m))
		}
	}
	g.finish(joins...)
	var assignments []kmsg.SyncGroupRequestGroupAssignment
	for i, m := range g.members {
		response := joins[i].kafka.(*kmsg.JoinGroupResponse)
		m.id, g.generation = response.MemberID, response.Generation
		assignments = append(assignments,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: m.id, MemberAssignment: g.text(8)})
	}
	g.meddle(g.someone())
	step := g.step
	g.step = "during a rebalance"
	g.describe()
	g.step = step
	var syncs []*exchange
	for i, m := range slices.Backward(g.members) {
		r := g.syncRequest(m)
		if i == 0 {
			r.GroupAssignment = assignments[:len(assignments)-g.IntN(2)] // it may forget one
		}
		syncs = append(syncs, g.begin(&m.link, r))
	}
	g.finish(syncs...)
}

func (g *group) add(instance *string) {
	m := &member{link: g.newLink(), instance: instance, metadata: g.subscription()}
	g.members = append(g.members, m)
	r := g.joinRequest(m)
	join := g.begin(&m.link, r)
	if instance == nil && r.Version >= 4 {
		g.finish(join)
		response := join.kafka.(*kmsg.JoinGroupResponse)
		expect(response.ErrorCode == kerr.MemberIDRequired.Code, "Kafka assigns no member id")
		m.id = response.MemberID
		join = g.begin(&m.link, g.joinRequest(m))
	}
	g.rebalance(m, join)
}

func (g *group) remove(m *member) {
	g.leave(m)
	m.close()
	g.members = slices.DeleteFunc(g.members, func(other *member) bool { return other == m })
}

func (g *group) someone() *member { return pick(g.scene, g.members...) }

// follower returns a member that is not the leader, whose successor would be arbitrary.
func (g *group) follower() *member {
	if len(g.members) == 1 {
		g.add(nil)
	}
	return pick(g.scene, g.members[1:]...)
}

func (g *group) static() *member {
	for {
		for _, m := range g.members {
			if m.instance != nil {
				return m
			}
		}
		g.add(new(g.newName()))
	}
}

// impersonate sends each request of a member with a wrong identity.
func (g *group) impersonate(m *member) {
	g.heartbeat(m, g.generation)
	g.send(g.syncRequest(m))
	g.send(g.commitRequest(m, g.partition()))
	g.send(g.joinRequest(m))
	g.leave(m)
}

func walkGroup(s *scene) {
	g := s.newGroup()
	g.add(pick(s, nil, new(s.newName())))
	badJoin := func(edit func(*kmsg.JoinGroupRequest)) func() {
		return func() {
			r := g.joinRequest(&member{metadata: g.subscription()})
			edit(r)
			s.send(r)
		}
	}
	s.walk(2, moves{
		"join":          func() { g.add(nil) },
		"static member": func() { g.add(new(s.newName())) },
		"leave": func() {
			g.remove(g.follower())
			g.rebalance(nil, nil)
		},
		"new subscription": func() {
			m := g.someone()
			m.metadata = g.subscription()
			g.rebalance(m, g.begin(&m.link, g.joinRequest(m)))
		},
		"follower joins again": func() { s.send(g.joinRequest(g.follower())) },
		"static member restarts": func() {
			m := g.static()
			old := &member{id: m.id, instance: m.instance, metadata: m.metadata}
			m.id = ""
			m.id = s.send(g.joinRequest(m)).(*kmsg.JoinGroupResponse).MemberID
			s.send(g.syncRequest(m))
			g.impersonate(old)
		},
		"unknown member": func() {
			g.impersonate(&member{id: "unknown", instance: pick(s, nil, new("unknown")),
				metadata: g.subscription()})
		},
		"unknown group": func() {
			other := &group{scene: s, id: s.newName(), topic: g.topic, generation: 1}
			other.impersonate(g.someone())
			other.fetchOffsets(g.partition())
			other.deleteOffset(g.partition())
			other.describe()
			other.delete()
		},
		"wrong generation": func() {
			m, wrong := g.someone(), g.generation+pick[int32](s, -1, 1)
			sync, commit := g.syncRequest(m), g.commitRequest(m, g.partition())
			sync.Generation, commit.Generation = wrong, wrong
			g.heartbeat(m, wrong)
			s.send(sync)
			s.send(commit)
		},
		"sync with a wrong protocol": func() {
			r := g.syncRequest(g.someone())
			*pick(s, &r.Protocol, &r.ProtocolType) = new("other")
			s.send(r)
		},
		"sync without a protocol": func() {
			r := g.syncRequest(g.someone())
			r.Version, r.Protocol = 5, nil
			s.send(r)
		},
		"invalid session timeout": badJoin(func(r *kmsg.JoinGroupRequest) {
			r.SessionTimeoutMillis = pick[int32](s, 5999, 1_800_001)
		}),
		"other protocol type": badJoin(func(r *kmsg.JoinGroupRequest) {
			r.ProtocolType = "connect"
		}),
		"no common protocol": badJoin(func(r *kmsg.JoinGroupRequest) {
			r.Protocols = pick(s, nil, []kmsg.JoinGroupRequestProtocol{{Name: "other"}})
		}),
		"heartbeat and commit": func() {
			g.meddle(g.someone())
			g.fetchOffsets()
		},
		"commit from outside": func() {
			r := g.commitRequest(&member{}, g.partition())
			r.Generation = -1
			s.send(r)
		},
		"delete what is in use": func() {
			g.delete()
			g.deleteOffset(g.partition())
		},
		"describe": g.describe,
	})
	s.step = "the leader leaves"
	for g.follower(); len(g.members) > 2; {
		g.remove(g.follower())
	}
	g.remove(g.members[0])
	g.rebalance(nil, nil)
	s.step = "the last member leaves"
	g.remove(g.members[0])
	g.describe()
	g.deleteOffset(g.partition())
	g.fetchOffsets()
	g.delete()
	g.describe()
	g.fetchOffsets(g.partition())
}

// walkOffsets uses a group without members.
func walkOffsets(s *scene) {
	g, nobody := s.newGroup(), &member{}
	commit := func() { s.send(g.commitRequest(nobody, g.partition())) }
	s.walk(3, moves{
		"commit":        commit,
		"fetch offsets": func() { g.fetchOffsets(g.partition(), partition{s.unknownTopic(), 0}) },
		"fetch all":     func() { g.fetchOffsets() },
		"describe":      g.describe,
		"unknown partition": func() {
			commit()
			s.send(g.commitRequest(nobody, s.missing(g.topic)))
			g.fetchOffsets(s.missing(g.topic))
			g.deleteOffset(s.missing(g.topic))
		},
		"long metadata": func() {
			commit()
			r := g.commitRequest(nobody, g.partition())
			r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 4096+s.IntN(2)))
			s.send(r)
		},
		"negative offset": func() {
			r := g.commitRequest(nobody, g.partition())
			r.Topics[0].Partitions[0].Offset = -1 - s.Int64N(2)
			s.send(r)
			g.fetchOffsets()
		},
		"commit with a generation": func() {
			r := g.commitRequest(pick(s, nobody, &member{id: "unknown"}), g.partition())
			r.Generation = 3
			s.send(r)
		},
		"delete an offset": func() {
			commit()
			g.deleteOffset(g.partition())
			g.fetchOffsets()
			commit()
		},
		"delete the group": g.delete,
		"delete the topic": func() {
			commit()
			s.deleteTopics(g.topic.name)
			g.fetchOffsets()
			g.topic = s.newTopic(2)
			commit()
		},
	})
}
