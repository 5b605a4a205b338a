// A scene is one seeded sequence of requests, with topics and groups of its own. Scenes run
// concurrently. Each follows Kafka's responses, and uses Kafka's ids, which compare.go translates.

package main

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	walks        = 2  // of each kind, in one run
	scenesAtOnce = 12 // most of them wait for a broker
	timeoutMs    = 60_000
)

var errDiverged = errors.New("only one broker took the request")

type versions struct{ min, max int16 }

type run struct {
	kafka, weir string
	versions    map[int16]versions // by API: what both brokers support
	mutex       sync.Mutex
	sent        map[int16]int // by API
}

// A link is a connection to each broker.
type link struct{ kafka, weir connection }

type scene struct {
	*run
	*rand.Rand
	link
	ids
	name    string // the prefix of its topics, groups and transactional ids
	step    string // what it is trying, for the report
	counter int
}

// moves are the steps of a walk, by name.
type moves map[string]func()

func compareBrokers(kafka, weir string, seed uint64) {
	r := &run{kafka: kafka, weir: weir, sent: map[int16]int{}}
	r.negotiate()
	r.startCoordinators()
	var group sync.WaitGroup
	slots, count := make(chan bool, scenesAtOnce), uint64(0)
	start := func(step string, play func(*scene), mayDiverge bool) {
		count++
		s := &scene{run: r, Rand: rand.New(rand.NewPCG(seed, count)), link: r.newLink(),
			ids: newIDs(), name: fmt.Sprintf("s%d-%d-", seed, count), step: step}
		slots <- true
		group.Go(func() {
			s.play(play, mayDiverge)
			<-slots
		})
	}
	for range walks {
		for _, walk := range []func(*scene){walkGroup, walkTransactions, walkTopics, walkRecords,
			walkProducer, walkOffsets, walkCluster} {
			start("setup", walk, false)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(probes)) {
		start(name, probes[name], true)
	}
	group.Wait()
	total := 0
	for key := range r.versions {
		expect(r.sent[key] > 0, "no scene has sent %s", kmsg.NameForKey(key))
		total += r.sent[key]
	}
	fmt.Printf("# seed %d: %d requests of %d APIs\n", seed, total, len(r.versions))
}

// play reports a scene that ends early. Only a probe may end because the brokers' states diverge.
func (s *scene) play(play func(*scene), mayDiverge bool) {
	defer func() {
		s.link.close()
		if cause := recover(); cause != nil && !(mayDiverge && cause == errDiverged) {
			fmt.Printf("%s: the scene stopped: %v # %s\n", s.step, cause, s.name)
		}
	}()
	play(s)
}

func (r *run) newLink() link {
	return link{connection{address: r.kafka}, connection{address: r.weir}}
}

func (l *link) close() {
	l.kafka.close()
	l.weir.close()
}

func (r *run) negotiate() {
	l, request := r.newLink(), &kmsg.ApiVersionsRequest{}
	defer l.close()
	kafka := map[int16]kmsg.ApiVersionsResponseApiKey{}
	for _, api := range l.kafka.call(request).(*kmsg.ApiVersionsResponse).ApiKeys {
		kafka[api.ApiKey] = api
	}
	r.versions = map[int16]versions{}
	for _, api := range l.weir.call(request).(*kmsg.ApiVersionsResponse).ApiKeys {
		other, found := kafka[api.ApiKey]
		expect(found, "Kafka lacks %s", kmsg.NameForKey(api.ApiKey))
		r.versions[api.ApiKey] = versions{max(api.MinVersion, other.MinVersion),
			min(api.MaxVersion, other.MaxVersion)}
	}
	// Both advertise Produce from version 0 for librdkafka's sake (KAFKA-18659).
	r.versions[0] = versions{3, r.versions[0].max}
}

// startCoordinators makes Kafka create and load its internal topics.
func (r *run) startCoordinators() {
	c := connection{address: r.kafka}
	defer c.close()
	for kind := range int8(2) {
		await("Kafka's coordinator", func() bool {
			request := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "x",
				CoordinatorType: kind}
			return c.call(request).(*kmsg.FindCoordinatorResponse).ErrorCode == 0
		})
	}
	await("Kafka's groups and producer ids", func() bool {
		offsets := c.call(&kmsg.OffsetFetchRequest{Version: 2, Group: "x"})
		producer := c.call(&kmsg.InitProducerIDRequest{TransactionalID: new("x"),
			TransactionTimeoutMillis: timeoutMs})
		return !hasError(offsets) && !hasError(producer)
	})
}

func await(what string, holds func() bool) {
	deadline := time.Now().Add(patience)
	for pause := time.Millisecond; !holds(); pause = min(2*pause, 100*time.Millisecond) {
		expect(time.Now().Before(deadline), "timed out waiting for %s", what)
		time.Sleep(pause)
	}
}

// awaitBoth repeats a request until each broker's response meets the condition.
func awaitBoth[R kmsg.Response](s *scene, what string, request kmsg.Request, holds func(R) bool) {
	await(what+" in Kafka", func() bool { return holds(s.link.kafka.call(request).(R)) })
	await(what+" in Weir", func() bool { return holds(s.link.weir.call(request).(R)) })
}

// settle waits until Kafka's broker has applied all that its controller has acknowledged. The
// broker shows an update before it has applied all of it, but applies updates one at a time. So
// the scene changes a client quota twice, and waits for each change to show.
func (s *scene) settle() {
	for range 2 {
		s.counter++
		rate := float64(s.counter)
		response := s.link.kafka.call(&kmsg.AlterClientQuotasRequest{
			Entries: []kmsg.AlterClientQuotasRequestEntry{{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &s.name}},
				Ops: []kmsg.AlterClientQuotasRequestEntryOp{
					{Key: "producer_byte_rate", Value: rate}}}}})
		expect(!hasError(response), "Kafka refuses a quota")
		await("Kafka's metadata", func() bool {
			entries := s.link.kafka.call(&kmsg.DescribeClientQuotasRequest{
				Components: []kmsg.DescribeClientQuotasRequestComponent{
					{EntityType: "user", Match: &s.name}},
			}).(*kmsg.DescribeClientQuotasResponse).Entries
			return len(entries) == 1 && entries[0].Values[0].Value == rate
		})
	}
}

// walk plays every move once in each round, in a random order.
func (s *scene) walk(rounds int, all moves) {
	names := slices.Sorted(maps.Keys(all))
	for range rounds {
		s.Shuffle(len(names), func(i, k int) { names[i], names[k] = names[k], names[i] })
		for _, s.step = range names {
			all[s.step]()
		}
	}
}

func (s *scene) newName() string {
	s.counter++
	return fmt.Sprint(s.name, s.counter)
}

func (s *scene) owns(name string) bool { return strings.HasPrefix(name, s.name) }

func (s *scene) coin() bool { return s.IntN(2) == 0 }

func pick[T any](s *scene, choices ...T) T { return choices[s.IntN(len(choices))] }

// An exchange is a request that is on its way to both brokers.
type exchange struct {
	link        *link
	request     kmsg.Request
	kafka, weir kmsg.Response
}

// begin sends the request at a random version, no lower than the one that it has.
func (s *scene) begin(l *link, request kmsg.Request) *exchange {
	both := s.versions[request.Key()]
	low := max(both.min, request.GetVersion())
	request.SetVersion(low + int16(s.IntN(int(both.max-low)+1)))
	return s.beginExactly(l, request)
}

func (s *scene) beginExactly(l *link, request kmsg.Request) *exchange {
	s.mutex.Lock()
	s.sent[request.Key()]++
	s.mutex.Unlock()
	l.kafka.write(request)
	l.weir.write(s.forWeir(request))
	return &exchange{link: l, request: request}
}

// finish reads and compares the responses. One of them may show an id that another one assigns.
func (s *scene) finish(exchanges ...*exchange) {
	for _, e := range exchanges {
		e.kafka, e.weir = e.link.kafka.read(e.request), e.link.weir.read(e.request)
		s.learn(e.kafka, e.weir)
	}
	for _, e := range exchanges {
		s.compare(e)
	}
}

// send returns Kafka's response, or nil if Kafka has closed the connection.
func (s *scene) send(request kmsg.Request) kmsg.Response {
	e := s.begin(&s.link, request)
	s.finish(e)
	return e.kafka
}
