// Compares two responses field by field. Only this file decides what may differ by right: ids,
// names of nodes, times, space on disk, the wording of messages, the order of lists, and the plain
// fields beside an error code.

package main

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const kafkaNode, weirNode = int32(0), int32(1)

var started = time.Now().UnixMilli()

var ignored = []string{"Version", "UnknownTags", "ThrottleMillis", "ErrorMessage", "Documentation",
	"Port", "ClusterID", "Dir", "Size", "TotalBytes", "UsableBytes"}

// The first of these fields that an item of a list has identifies it.
var keyFields = []string{"Topic", "Partition", "Group", "Name", "MemberID", "Key", "ResourceName",
	"TransactionalID", "ApiKey", "RelativeOffset", "FirstOffset", "ProducerID"}

// After these requests the brokers' states differ, if only one of them has failed.
var writes = []kmsg.Key{kmsg.Produce, kmsg.OffsetCommit, kmsg.JoinGroup, kmsg.LeaveGroup,
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DeleteRecords, kmsg.InitProducerID,
	kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit,
	kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.CreatePartitions, kmsg.DeleteGroups,
	kmsg.OffsetDelete}

// ids pairs the producer ids, member ids and topic ids that the brokers have assigned.
type ids struct{ toWeir, toKafka map[any]any }

func newIDs() ids {
	return ids{map[any]any{kafkaNode: weirNode}, map[any]any{weirNode: kafkaNode}}
}

func isID(field string) bool {
	return slices.Contains([]string{"ProducerID", "ProducerIDFilters", "MemberID", "LeaderID",
		"TopicID", "NodeID", "ControllerID", "Leader", "Replicas", "ISR"}, field)
}

// pair keeps the first pairing of an id, so a broker that changes an id alone is noticed.
func (i ids) pair(kafka, weir any) {
	if i.toWeir[kafka] == nil && i.toKafka[weir] == nil {
		i.toWeir[kafka], i.toKafka[weir] = weir, kafka
	}
}

func (i ids) learn(kafka, weir kmsg.Response) {
	if kafka == nil || weir == nil {
		return
	}
	switch k := kafka.(type) {
	case *kmsg.InitProducerIDResponse:
		if w := weir.(*kmsg.InitProducerIDResponse); k.ProducerID >= 0 && w.ProducerID >= 0 {
			i.pair(k.ProducerID, w.ProducerID)
		}
	case *kmsg.JoinGroupResponse:
		if w := weir.(*kmsg.JoinGroupResponse); k.MemberID != "" && w.MemberID != "" {
			i.pair(k.MemberID, w.MemberID)
		}
	}
}

// visit calls the function for each value that is not a struct or a list, with its field's name.
func visit(v reflect.Value, field string, call func(string, reflect.Value)) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		visit(v.Elem(), field, call)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "UnknownTags" {
				visit(v.Field(i), name, call)
			}
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			visit(v.Index(i), field, call)
		}
	default:
		call(field, v)
	}
}

func hasError(response kmsg.Response) bool {
	found := response == nil
	if !found {
		visit(reflect.ValueOf(response), "", func(field string, v reflect.Value) {
			found = found || field == "ErrorCode" && v.Int() != 0
		})
	}
	return found
}

func translate(message any, table map[any]any) {
	visit(reflect.ValueOf(message), "", func(field string, v reflect.Value) {
		if field == "Records" || field == "RecordBatches" {
			translateBatches(v.Bytes(), table)
		} else if isID(field) && table[v.Interface()] != nil {
			v.Set(reflect.ValueOf(table[v.Interface()]))
		}
	})
}

// forWeir returns a copy of the request with Weir's ids.
func (i ids) forWeir(request kmsg.Request) kmsg.Request {
	clone := kmsg.RequestForKey(request.Key())
	clone.SetVersion(request.GetVersion())
	check(clone.ReadFrom(request.AppendTo(nil)))
	translate(clone, i.toWeir)
	return clone
}

// dropForeign removes what belongs to other scenes from a list of everything.
func (s *scene) dropForeign(request kmsg.Request, response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		if len(request.(*kmsg.MetadataRequest).Topics) == 0 {
			r.Topics = slices.DeleteFunc(r.Topics,
				func(t kmsg.MetadataResponseTopic) bool { return !s.owns(*t.Topic) })
		}
	case *kmsg.ListGroupsResponse:
		r.Groups = slices.DeleteFunc(r.Groups,
			func(g kmsg.ListGroupsResponseGroup) bool { return !s.owns(g.Group) })
	case *kmsg.ListTransactionsResponse:
		r.TransactionStates = slices.DeleteFunc(r.TransactionStates,
			func(t kmsg.ListTransactionsResponseTransactionState) bool {
				return !s.owns(t.TransactionalID)
			})
	}
}

type comparison struct {
	*scene
	request  kmsg.Request
	diverged bool
}

func (s *scene) compare(e *exchange) {
	c := comparison{scene: s, request: e.request}
	if e.kafka == nil || e.weir == nil {
		outcome := map[bool]string{true: "disconnects", false: "responds"}
		c.report("", outcome[e.kafka == nil], outcome[e.weir == nil])
		return
	}
	s.dropForeign(e.request, e.kafka)
	s.dropForeign(e.request, e.weir)
	translate(e.weir, s.toKafka)
	c.structs("", reflect.ValueOf(e.kafka).Elem(), reflect.ValueOf(e.weir).Elem())
	if c.diverged && slices.Contains(writes, kmsg.Key(e.request.Key())) {
		panic(errDiverged)
	}
}

func (c *comparison) report(path, kafka, weir string) {
	if kafka != weir {
		fmt.Printf("%s: %s%s: Kafka %s, Weir %s # %s v%d\n", c.step,
			kmsg.NameForKey(c.request.Key()), path, kafka, weir, c.name, c.request.GetVersion())
	}
}

func errorName(code reflect.Value) string {
	if code.Int() == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(int16(code.Int())).Message
}

func (c *comparison) structs(path string, kafka, weir reflect.Value) {
	failed := false
	if code := kafka.FieldByName("ErrorCode"); code.IsValid() {
		other := weir.FieldByName("ErrorCode")
		if failed = code.Int() != 0; code.Int() != other.Int() {
			c.report(path, errorName(code), errorName(other))
			c.diverged = c.diverged || !failed || other.Int() == 0
			return
		}
	}
	for i := range kafka.NumField() {
		field, k, w := kafka.Type().Field(i).Name, kafka.Field(i), weir.Field(i)
		switch {
		case slices.Contains(ignored, field):
		case k.Kind() == reflect.Slice && k.Type().Elem().Kind() == reflect.Struct:
			c.lists(path+"."+field, k, w)
		case failed:
		case field == "RecordBatches":
			c.lists(path+".Batches", reflect.ValueOf(readBatches(k.Bytes())),
				reflect.ValueOf(readBatches(w.Bytes())))
			c.report(path+".Hidden", hiddenBatches(kafka), hiddenBatches(weir))
		case k.Kind() == reflect.Struct:
			c.structs(path+"."+field, k, w)
		case field == "TopicID" && !k.IsZero() && !w.IsZero() && c.toWeir[k.Interface()] == nil:
			c.pair(k.Interface(), w.Interface())
		default:
			c.report(path+"."+field, show(field, k), show(field, w))
		}
	}
}

// hiddenBatches returns the offsets of the batches that a consumer skips as aborted.
func hiddenBatches(partition reflect.Value) string {
	p := partition.Interface().(kmsg.FetchResponseTopicPartition)
	var hidden []int64
	markers := map[int64]int64{} // by producer: the offset after its last marker
	for _, b := range readBatches(p.RecordBatches) {
		if b.Attributes&control != 0 {
			markers[b.ProducerID] = b.FirstOffset + 1
		} else if b.Attributes&transactional != 0 && slices.ContainsFunc(p.AbortedTransactions,
			func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
				return a.ProducerID == b.ProducerID && a.FirstOffset >= markers[b.ProducerID] &&
					a.FirstOffset <= b.FirstOffset
			}) {
			hidden = append(hidden, b.FirstOffset)
		}
	}
	return fmt.Sprint(hidden)
}

func (c *comparison) lists(path string, kafka, weir reflect.Value) {
	k, w := byKey(kafka), byKey(weir)
	all := maps.Clone(k)
	maps.Copy(all, w)
	presence := map[bool]string{true: "present", false: "absent"}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		item := path + "[" + strings.ReplaceAll(key, c.name, "#") + "]"
		if k[key].IsValid() && w[key].IsValid() {
			c.structs(item, k[key], w[key])
		} else {
			c.report(item, presence[k[key].IsValid()], presence[w[key].IsValid()])
		}
	}
}

// byKey indexes a list. A key that occurs again gets a plus sign.
func byKey(list reflect.Value) map[string]reflect.Value {
	items := map[string]reflect.Value{}
	for i := range list.Len() {
		key, item := "", list.Index(i)
		for _, field := range keyFields {
			if v := item.FieldByName(field); v.IsValid() {
				key = strings.Trim(show(field, v), `"`)
				break
			}
		}
		for items[key].IsValid() {
			key += "+"
		}
		items[key] = item
	}
	return items
}

func show(field string, v reflect.Value) string {
	switch value := v.Interface().(type) {
	case *string:
		if value == nil {
			return "null"
		}
		return fmt.Sprintf("%q", *value)
	case string, []byte:
		return fmt.Sprintf("%q", value)
	case []int32:
		return fmt.Sprint(slices.Sorted(slices.Values(value)))
	case int64:
		if strings.Contains(field, "Time") && value >= started && value <= time.Now().UnixMilli() {
			return "now"
		}
	}
	return fmt.Sprint(v.Interface())
}
