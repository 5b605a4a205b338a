// Walks that administer topics and their settings, and that ask about the cluster.

package main

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type topic struct {
	name string
	id   [16]byte
}

var (
	validSettings = []string{"retention.ms=-1", "retention.ms=864000000", "segment.ms=86400000",
		"retention.bytes=1000000000", "cleanup.policy=compact", "cleanup.policy=compact,delete",
		"cleanup.policy=delete", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0.25",
		"max.message.bytes=100000", "message.timestamp.type=LogAppendTime", "compression.type=lz4",
		"min.insync.replicas=1", "min.compaction.lag.ms=5000", "segment.bytes=1073741824"}
	invalidSettings = []string{"retention.ms=soon", "retention.ms=-2", "retention.ms=",
		"cleanup.policy=never", "no.such.setting=1", "min.cleanable.dirty.ratio=2", "segment.ms=0",
		"max.message.bytes=-1", "message.timestamp.type=createtime", "compression.type=zip",
		"min.insync.replicas=0", "segment.bytes=1", "retention.ms"}
)

// parse splits "name=value". A name alone has a null value.
func parse(setting string) (string, *string) {
	if name, value, found := strings.Cut(setting, "="); found {
		return name, &value
	}
	return setting, nil
}

func createRequest(name string, partitions int32, settings ...string) *kmsg.CreateTopicsRequest {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, setting := range settings {
		name, value := parse(setting)
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
	}
	return &kmsg.CreateTopicsRequest{TimeoutMillis: timeoutMs,
		Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

// change sends a request that goes to Kafka's controller.
func (s *scene) change(request kmsg.Request) {
	if !hasError(s.send(request)) {
		s.settle()
	}
}

func metadataRequest(names ...string) *kmsg.MetadataRequest {
	r := &kmsg.MetadataRequest{Version: 4} // lower versions always create the topic
	for _, name := range names {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return r
}

func (s *scene) lookUp(name string) topic {
	r := metadataRequest(name)
	r.Version = 10
	return topic{name, s.send(r).(*kmsg.MetadataResponse).Topics[0].TopicID}
}

func (s *scene) newTopic(partitions int32, settings ...string) topic {
	name := s.newName()
	s.change(createRequest(name, partitions, settings...))
	return s.lookUp(name)
}

func (s *scene) unknownTopic() topic { return topic{s.newName(), [16]byte(s.text(16))} }

func (s *scene) deleteTopics(names ...string) {
	r := &kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMs, TopicNames: names}
	for _, name := range names {
		r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	s.change(r)
}

func growRequest(name string, count int32) *kmsg.CreatePartitionsRequest {
	return &kmsg.CreatePartitionsRequest{TimeoutMillis: timeoutMs,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}}
}

func alterRequest(name string, settings ...string) *kmsg.AlterConfigsRequest {
	r := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: name}
	for _, setting := range settings {
		name, value := parse(setting)
		r.Configs = append(r.Configs,
			kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{r}}
}

func incrementalRequest(name string, op kmsg.IncrementalAlterConfigOp,
	settings ...string) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: name}
	for _, setting := range settings {
		name, value := parse(setting)
		r.Configs = append(r.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: value})
	}
	return &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
}

func (s *scene) describeSettings(name string, keys ...string) {
	s.send(&kmsg.DescribeConfigsRequest{IncludeDocumentation: s.coin(),
		Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys}}})
}

func walkTopics(s *scene) {
	const set, remove = kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete
	t, count := s.newTopic(1), int32(1)
	create := func(edit func(*kmsg.CreateTopicsRequestTopic)) {
		r := createRequest(s.newName(), 1)
		edit(&r.Topics[0])
		s.change(r)
		s.send(metadataRequest(r.Topics[0].Topic))
	}
	assign := func(partitions []int32, replicas ...int32) {
		create(func(t *kmsg.CreateTopicsRequestTopic) {
			t.NumPartitions, t.ReplicationFactor = -1, -1
			for _, index := range partitions {
				t.ReplicaAssignment = append(t.ReplicaAssignment,
					kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: index,
						Replicas: replicas})
			}
		})
	}
	alter := func(request kmsg.Request) {
		s.change(request)
		s.describeSettings(t.name)
	}
	all := moves{
		"create with defaults": func() {
			create(func(t *kmsg.CreateTopicsRequestTopic) {
				t.NumPartitions, t.ReplicationFactor = -1, -1
			})
		},
		"create with a setting": func() {
			s.describeSettings(s.newTopic(2, pick(s, validSettings...)).name)
		},
		"create again": func() { s.change(createRequest(t.name, 1)) },
		"create twice": func() {
			r := createRequest(s.newName(), 1)
			r.Topics = slices.Repeat(r.Topics, 2)
			s.change(r)
		},
		"invalid name": func() {
			for _, name := range []string{"", ".", "a b", "é", strings.Repeat("n", 250)} {
				s.change(createRequest(name, 1))
				r := metadataRequest(name)
				r.AllowAutoTopicCreation = s.coin()
				s.send(r)
				s.describeSettings(name)
				s.produce(partition{topic{name: name}, 0}, s.newBatch().bytes())
			}
		},
		"invalid partition count": func() {
			create(func(t *kmsg.CreateTopicsRequestTopic) {
				t.NumPartitions = pick[int32](s, 0, -2)
			})
		},
		"invalid replication factor": func() {
			create(func(t *kmsg.CreateTopicsRequestTopic) {
				t.ReplicationFactor = pick[int16](s, 0, -2, 3)
			})
		},
		"assignment":                 func() { assign([]int32{0, 1}, kafkaNode) },
		"assignment with a gap":      func() { assign([]int32{0, 2}, kafkaNode) },
		"assignment to a wrong node": func() { assign([]int32{0}, pick[int32](s, 7, -1)) },
		"validate only": func() {
			create, grow := createRequest(s.newName(), 2), growRequest(t.name, count+1)
			change := incrementalRequest(t.name, set, pick(s, validSettings...))
			create.ValidateOnly, grow.ValidateOnly, change.ValidateOnly = true, true, true
			s.send(create)
			s.send(grow)
			alter(change)
			s.send(metadataRequest(create.Topics[0].Topic, t.name))
		},
		"add partitions": func() {
			count += 1 + s.Int32N(2)
			s.change(growRequest(t.name, count))
			s.produce(partition{t, count - 1}, s.newBatch().bytes())
		},
		"add partitions twice": func() {
			r := growRequest(t.name, count+1)
			r.Topics = slices.Repeat(r.Topics, 2)
			s.change(r)
		},
		"add no partitions": func() { s.change(growRequest(t.name, count-s.Int32N(3))) },
		"add partitions with a wrong assignment": func() {
			r := growRequest(t.name, count+2)
			r.Topics[0].Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{
				{Replicas: []int32{kafkaNode}}}
			s.change(r)
		},
		"delete and create again": func() {
			s.produce(partition{t, 0}, s.newBatch().bytes())
			if s.coin() {
				s.deleteTopics(t.name)
			} else {
				s.change(&kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeoutMs,
					Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: t.id}}})
			}
			s.send(s.fetchRequest(partition{t, 0}, 0))
			s.change(createRequest(t.name, 1))
			s.send(s.fetchRequest(partition{t, 0}, 0)) // with the old id
			t, count = s.lookUp(t.name), 1
			s.bounds(partition{t, 0})
		},
		"delete twice": func() { s.deleteTopics(t.name, t.name) },
		"unknown topic": func() {
			unknown := s.unknownTopic()
			s.deleteTopics(unknown.name)
			s.change(&kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeoutMs,
				Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: unknown.id}}})
			s.change(growRequest(unknown.name, 2))
			s.change(alterRequest(unknown.name, "retention.ms=-1"))
			s.change(incrementalRequest(unknown.name, set, "retention.ms=-1"))
			s.describeSettings(unknown.name)
		},
		"metadata": func() {
			r := pick(s, &kmsg.MetadataRequest{}, metadataRequest(t.name, s.newName(), t.name))
			s.send(r)
		},
		"metadata by id": func() {
			s.send(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{
				{TopicID: t.id}, {TopicID: s.unknownTopic().id}}})
		},
		"authorized operations": func() {
			r := metadataRequest(t.name)
			r.Version = 8
			r.IncludeClusterAuthorizedOperations, r.IncludeTopicAuthorizedOperations = true, true
			s.send(r)
		},
		"replace settings": func() { alter(alterRequest(t.name, pick(s, validSettings...))) },
		"set a setting": func() {
			alter(incrementalRequest(t.name, set, pick(s, validSettings...)))
		},
		"set a setting twice": func() {
			s.change(incrementalRequest(t.name, set, "retention.ms=-1", "retention.ms=-1"))
			s.change(alterRequest(t.name, "retention.ms=-1", "retention.ms=-1"))
		},
		"delete a setting": func() {
			name, _ := parse(pick(s, validSettings...))
			alter(incrementalRequest(t.name, remove, name, "no.such.setting"))
		},
		"append to a list": func() {
			for _, setting := range []string{"cleanup.policy=compact", "cleanup.policy=delete",
				"retention.ms=1"} {
				alter(incrementalRequest(t.name, kmsg.IncrementalAlterConfigOpAppend, setting))
			}
		},
		"subtract from a list": func() {
			s.change(incrementalRequest(t.name, set, "cleanup.policy=compact,delete"))
			alter(incrementalRequest(t.name, kmsg.IncrementalAlterConfigOpSubtract,
				pick(s, "cleanup.policy=compact", "cleanup.policy=delete")))
		},
		"describe some settings": func() { s.describeSettings(t.name, "retention.ms", "unknown") },
	}
	for _, setting := range invalidSettings {
		all["invalid "+setting] = func() {
			s.change(createRequest(s.newName(), 1, setting))
			s.change(incrementalRequest(t.name, set, setting))
			s.change(alterRequest(t.name, setting))
		}
	}
	s.walk(1, all)
}

func walkCluster(s *scene) {
	alone := func(request kmsg.Request) {
		l := s.newLink()
		defer l.close()
		s.finish(s.begin(&l, request))
	}
	s.walk(3, moves{
		"versions": func() {
			s.send(&kmsg.ApiVersionsRequest{ClientSoftwareName: "franz",
				ClientSoftwareVersion: "1"})
		},
		"describe the cluster": func() {
			s.send(&kmsg.DescribeClusterRequest{EndpointType: pick[int8](s, 1, 1, 2, 3),
				IncludeClusterAuthorizedOperations: s.coin()})
		},
		"find a coordinator": func() {
			key := pick(s, s.newName(), "")
			s.send(&kmsg.FindCoordinatorRequest{CoordinatorType: int8(s.IntN(2)),
				CoordinatorKey: key, CoordinatorKeys: []string{key, s.newName()}})
		},
		"ACLs without users": func() {
			s.send(&kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny,
				ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Operation:           kmsg.ACLOperationAny,
				PermissionType:      kmsg.ACLPermissionTypeAny})
		},
		"SASL without users": func() {
			alone(&kmsg.SASLHandshakeRequest{Mechanism: "SCRAM-SHA-256"})
			alone(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,n=user,r=nonce")})
		},
	})
}
