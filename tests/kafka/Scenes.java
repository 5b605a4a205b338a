// Applications of Kafka's Java clients. The arguments are a scene's name, the broker, and the
// scene's own. A scene throws if it sees what Kafka would not do. Settings are Kafka's defaults
// unless a scene names them.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class Scenes {
    static final Duration PATIENCE = Duration.ofMinutes(4);
    static final String COMMITTED = "isolation.level=read_committed";
    static String broker;
    static Admin admin;

    static Properties settings(String... pairs) {
        var settings = new Properties();
        settings.put("bootstrap.servers", broker);
        for (String pair : pairs)
            settings.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        return settings;
    }

    static KafkaProducer<String, String> producer(String... pairs) {
        return new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String... pairs) {
        var settings = settings(pairs);
        settings.putIfAbsent("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    static void expect(Object expected, Object actual) {
        if (!expected.equals(actual))
            throw new AssertionError("expected " + expected + ", but got " + actual);
    }

    static void expectFailure(Class<? extends Exception> expected, Runnable action) {
        try {
            action.run();
        } catch (KafkaException thrown) {
            if (expected.isInstance(thrown) || expected.isInstance(thrown.getCause()))
                return;
            throw thrown;
        }
        throw new AssertionError("expected " + expected);
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        for (long start = System.nanoTime(); !condition.call(); Thread.sleep(20))
            if (System.nanoTime() - start > PATIENCE.toNanos())
                throw new AssertionError("waited in vain for " + what);
    }

    static TopicPartition create(String topic, int partitions) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all().get();
        return new TopicPartition(topic, 0);
    }

    static List<String> numbers(int first, int end) {
        return IntStream.range(first, end).mapToObj(String::valueOf).toList();
    }

    // Each value is its own key. Returns once all records are acknowledged.
    static void send(Producer<String, String> producer, String topic, List<String> values)
        throws Exception {
        for (var sent : values.stream()
                 .map(value -> producer.send(new ProducerRecord<>(topic, value, value))).toList())
            sent.get();
    }

    static List<String> poll(Consumer<String, String> consumer) {
        List<String> values = new ArrayList<>();
        consumer.poll(Duration.ofMillis(50)).forEach(record -> values.add(record.value()));
        return values;
    }

    // Returns the values up to the end that the consumer's isolation level allows.
    static List<String> read(TopicPartition partition, String... pairs) throws Exception {
        try (var consumer = consumer(pairs)) {
            consumer.assign(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            List<String> values = new ArrayList<>();
            await("the end of " + partition, () -> {
                values.addAll(poll(consumer));
                return consumer.position(partition) >= end;
            });
            return values;
        }
    }

    static void awaitTransactionsEnded(TopicPartition partition) throws Exception {
        await("the markers", () -> admin.describeProducers(List.of(partition)).all().get()
            .get(partition).activeProducers().stream()
            .allMatch(state -> state.currentTransactionStartOffset().isEmpty()));
    }

    static long committed(String group) throws Exception {
        return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().values()
            .stream().mapToLong(OffsetAndMetadata::offset).sum();
    }

    static String summary(long timestamp, String key, String value, Headers headers) {
        return timestamp + " " + key + " " + (value == null ? "null" : value.hashCode()) + " " +
            Arrays.toString(headers.toArray());
    }

    static void records() throws Exception {
        var partition = create("records", 1);
        var codecs = List.of("none", "gzip", "snappy", "lz4", "zstd");
        long start = System.currentTimeMillis();
        List<String> sent = new ArrayList<>(), received = new ArrayList<>();
        for (String codec : codecs)
            try (var producer = producer("compression.type=" + codec)) {
                for (String value : Arrays.asList("", null, codec.repeat(100_000))) {
                    long offset = sent.size();
                    var record = new ProducerRecord<>("records", 0, start + offset, codec, value);
                    record.headers().add("codec", codec.getBytes());
                    expect(offset, producer.send(record).get().offset());
                    sent.add(summary(record.timestamp(), codec, value, record.headers()));
                }
            }
        try (var consumer = consumer()) {
            consumer.assign(List.of(partition));
            await("all records", () -> {
                for (var each : consumer.poll(Duration.ofMillis(50)))
                    received.add(summary(each.timestamp(), each.key(), each.value(),
                                         each.headers()));
                return received.size() >= sent.size();
            });
            expect(sent, received);
            expect(7L, consumer.offsetsForTimes(Map.of(partition, start + 7)).get(partition)
                .offset());
        }
    }

    // The members share four partitions, and together read each of the next 1,000 records once.
    static void share(String topic, int first, List<KafkaConsumer<String, String>> members)
        throws Exception {
        List<String> values = new ArrayList<>();
        await("the rebalance", () -> {
            members.forEach(member -> values.addAll(poll(member)));
            return members.stream().allMatch(one -> one.assignment().size() == 4 / members.size());
        });
        try (var producer = producer()) {
            send(producer, topic, numbers(first, first + 1000));
        }
        await("the records", () -> {
            members.forEach(member -> values.addAll(poll(member)));
            return values.size() >= 1000;
        });
        values.sort(Comparator.comparing(Integer::valueOf));
        expect(numbers(first, first + 1000), values);
        members.forEach(KafkaConsumer::commitSync);
        expect(first + 1000L, committed(topic));
    }

    static void group(String name, String... pairs) throws Exception {
        create(name, 4);
        var settings = new ArrayList<>(List.of(pairs));
        settings.add("group.id=" + name);
        try (var first = consumer(settings.toArray(String[]::new))) {
            first.subscribe(List.of(name));
            share(name, 0, List.of(first));
            try (var second = consumer(settings.toArray(String[]::new))) {
                second.subscribe(List.of(name));
                share(name, 1000, List.of(first, second));
            }
            share(name, 2000, List.of(first));
        }
    }

    static void newGroupProtocol() throws Exception {
        try (var consumer = consumer("group.id=new", "group.protocol=consumer")) {
            consumer.subscribe(List.of(create("new", 1).topic()));
            expectFailure(UnsupportedVersionException.class, () -> consumer.poll(PATIENCE));
        }
    }

    static void foreignEpoch() throws Exception {
        var partition = create("epoch", 1);
        try (var producer = producer()) {
            send(producer, "epoch", numbers(0, 10));
        }
        admin.alterConsumerGroupOffsets(
            "epoch", Map.of(partition, new OffsetAndMetadata(4, Optional.of(7), ""))).all().get();
        expect(numbers(4, 10), read(partition, "group.id=epoch"));
    }

    static void transactions() throws Exception {
        TopicPartition left = create("left", 1), right = create("right", 1);
        try (var producer = producer("transactional.id=pair");
             var member = consumer("group.id=pair")) {
            producer.initTransactions();
            List<String> visible = new ArrayList<>();
            for (int round = 0; round < 3; round++) {
                var values = numbers(10 * round, 10 * round + 10);
                producer.beginTransaction();
                send(producer, "left", values);
                send(producer, "right", values);
                producer.sendOffsetsToTransaction(Map.of(left, new OffsetAndMetadata(round + 1)),
                                                  member.groupMetadata());
                expect(visible, read(left, COMMITTED));
                expect(numbers(0, 10 * round + 10), read(left));
                if (round == 1) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    visible.addAll(values);
                }
                for (var partition : List.of(left, right)) {
                    awaitTransactionsEnded(partition);
                    expect(visible, read(partition, COMMITTED));
                }
                expect(round == 2 ? 3L : 1L, member.committed(Set.of(left)).get(left).offset());
            }
        }
    }

    static void fencing() throws Exception {
        var partition = create("fenced", 1);
        try (var old = producer("transactional.id=one");
             var next = producer("transactional.id=one")) {
            old.initTransactions();
            old.beginTransaction();
            send(old, "fenced", List.of("old"));
            next.initTransactions();
            expectFailure(ProducerFencedException.class, old::commitTransaction);
            next.beginTransaction();
            send(next, "fenced", List.of("next"));
            next.commitTransaction();
        }
        awaitTransactionsEnded(partition);
        expect(List.of("next"), read(partition, COMMITTED));
    }

    // Counts by the last digit. The second instance has no local state, so it restores the store
    // from the changelog. Without a cache, every count from 1 to 20 appears exactly once.
    static void streams(String directory) throws Exception {
        create("words", 2);
        var counts = create("counts", 1);
        for (int round = 1; round <= 2; round++) {
            var builder = new StreamsBuilder();
            builder.stream("words", Consumed.with(Serdes.String(), Serdes.String()))
                .groupBy((key, value) -> value.substring(value.length() - 1),
                         Grouped.with(Serdes.String(), Serdes.String()))
                .count().toStream().mapValues((digit, count) -> digit + ":" + count)
                .to("counts", Produced.with(Serdes.String(), Serdes.String()));
            try (var producer = producer()) {
                send(producer, "words", numbers(0, 100));
            }
            List<String> expected = new ArrayList<>();
            for (int i = 0; i < 100 * round; i++)
                expected.add(i % 10 + ":" + (i / 10 + 1));
            var streams = new KafkaStreams(builder.build(), settings(
                "application.id=count", "processing.guarantee=exactly_once_v2",
                "statestore.cache.max.bytes=0", "state.dir=" + directory + "/" + round));
            try {
                streams.start();
                await("the counts", () -> {
                    expect(false, streams.state().hasStartedOrFinishedShuttingDown());
                    Thread.sleep(500);
                    return read(counts, COMMITTED).size() >= expected.size();
                });
            } finally {
                streams.close(CloseOptions.groupMembershipOperation(
                    CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
            }
            expect(expected.stream().sorted().toList(),
                   read(counts, COMMITTED).stream().sorted().toList());
        }
    }

    // Prints the values that a member of the group reads up to the end, and commits.
    static void resume(String group, String topic) throws Exception {
        var partition = new TopicPartition(topic, 0);
        try (var consumer = consumer("group.id=" + group)) {
            consumer.subscribe(List.of(topic));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            await("the end of " + topic, () -> {
                poll(consumer).forEach(System.out::println);
                return !consumer.assignment().isEmpty() && consumer.position(partition) >= end;
            });
            consumer.commitSync();
        }
    }

    // Leaves a transaction open.
    static void abandon(String id, String topic) throws Exception {
        var producer = producer("transactional.id=" + id, "transaction.timeout.ms=900000");
        producer.initTransactions();
        producer.beginTransaction();
        send(producer, topic, List.of("open"));
        producer.close(Duration.ZERO);
    }

    public static void main(String[] args) throws Exception {
        broker = args[1];
        try (var client = Admin.create(settings())) {
            admin = client;
            switch (args[0]) {
            case "records" -> records();
            case "group" -> group(args[2], Arrays.copyOfRange(args, 3, args.length));
            case "new-group-protocol" -> newGroupProtocol();
            case "foreign-epoch" -> foreignEpoch();
            case "transactions" -> transactions();
            case "fencing" -> fencing();
            case "streams" -> streams(args[2]);
            case "resume" -> resume(args[2], args[3]);
            case "abandon" -> abandon(args[2], args[3]);
            case "committed" -> System.out.println(committed(args[2]));
            default -> throw new IllegalArgumentException(args[0]);
            }
        }
    }
}
