import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.TimestampExtractor;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;

/**
 * The queries of packages/sdk/streams/test/nexmark/queries.ts with Kafka Streams: the same steps, formats and guarantees. Reads the topic "events" and writes to "out".
 * Arguments: STATE_FOLDER BOOTSTRAP. A line "APPLICATION QUERY" on standard input starts a query, and the next line stops it.
 */
public class Nexmark {
  @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "type")
  @JsonSubTypes({
    @JsonSubTypes.Type(value = Person.class, name = "person"),
    @JsonSubTypes.Type(value = Auction.class, name = "auction"),
    @JsonSubTypes.Type(value = Bid.class, name = "bid")
  })
  interface Event {
    long time();
  }

  record Person(long id, String name, String state, long time) implements Event {}

  record Auction(long id, long seller, int category, long expires, long time) implements Event {}

  record Bid(long auction, long bidder, double price, long time) implements Event {}

  record Price(long auction, double price) {}

  record Seller(String name, String state, long id) {}

  record ValidBid(int category, double price, boolean isValid) {}

  record Winning(int category, double price) {}

  record Average(double sum, long n) {}

  record AveragePrice(double price) {}

  record Bids(long auction, long end, long n) {}

  record Hottest(long end, long n, List<Long> auctions) {}

  record NewSeller(String name, boolean isSame) {}

  record SellerWindow(long id, String name, long start) {}

  record Counted(long key, long start, long end, long n) {}

  static final ObjectMapper JSON = new ObjectMapper();
  static final Duration LATE = Duration.ofMillis(500);
  static final Duration LONGEST_AUCTION = Duration.ofMillis(20_000);
  static final long WINDOW_MS = 10_000;
  static final TimeWindows TUMBLING = TimeWindows.ofSizeAndGrace(Duration.ofMillis(WINDOW_MS), LATE);
  static final Serde<Long> LONG = json(Long.class);

  public static void main(String[] args) {
    Scanner input = new Scanner(System.in);
    while (input.hasNextLine()) {
      String[] words = input.nextLine().split(" ");
      KafkaStreams streams = start(words[0], words[1], args[0], args[1]);
      input.nextLine();
      streams.close();
      System.out.println("stopped");
    }
  }

  static KafkaStreams start(String application, String query, String stateDir, String bootstrap) {
    Properties config = new Properties();
    config.put(StreamsConfig.APPLICATION_ID_CONFIG, application);
    config.put(StreamsConfig.STATE_DIR_CONFIG, stateDir);
    config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrap);
    config.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
    config.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 100);
    config.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 1);
    config.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    // On a busy machine, the default of ten seconds aborts transactions.
    config.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), 60_000);
    // Everything is there when it starts.
    config.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");

    StreamsBuilder builder = new StreamsBuilder();
    build(query, builder);
    KafkaStreams streams = new KafkaStreams(builder.build(), config);
    streams.setStateListener((now, before) -> {
      if (now == KafkaStreams.State.RUNNING) System.out.println("running");
    });
    streams.start();
    return streams;
  }

  static void build(String query, StreamsBuilder builder) {
    TimestampExtractor byEvent = (ConsumerRecord<Object, Object> record, long before) -> ((Event) record.value()).time();
    TimestampExtractor byArrival = (record, before) -> System.currentTimeMillis();
    KStream<String, Event> events = builder.stream("events",
        Consumed.with(Serdes.String(), json(Event.class)).withTimestampExtractor(query.equals("q12") ? byArrival : byEvent));
    KStream<String, Person> people = events.filter((key, event) -> event instanceof Person).mapValues(event -> (Person) event);
    KStream<String, Auction> auctions = events.filter((key, event) -> event instanceof Auction).mapValues(event -> (Auction) event);
    KStream<String, Bid> bids = events.filter((key, event) -> event instanceof Bid).mapValues(event -> (Bid) event);
    switch (query) {
      case "q0" -> write(bids, Event.class);
      case "q1" -> write(bids.mapValues(bid -> new Bid(bid.auction, bid.bidder, bid.price * 0.908, bid.time)), Event.class);
      case "q2" -> write(bids.filter((key, bid) -> bid.auction % 7 == 0).mapValues(bid -> new Price(bid.auction, bid.price)), Price.class);
      case "q3" -> sellersOfCategory(people, auctions);
      case "q4" -> averagePrices(auctions, bids);
      case "q5" -> hottestAuctions(bids);
      case "q7" -> highestBids(bids);
      case "q8" -> newSellers(people, auctions);
      case "q11" -> sessions(bids);
      case "q12" -> arrivals(bids);
      default -> throw new IllegalArgumentException("there is no query " + query);
    }
  }

  static void sellersOfCategory(KStream<String, Person> people, KStream<String, Auction> auctions) {
    KTable<Long, Person> sellers = people
        .filter((key, person) -> Set.of("OR", "ID", "CA").contains(person.state))
        .selectKey((key, person) -> person.id)
        .toTable(Materialized.with(LONG, json(Person.class)));
    KTable<Long, Seller> joined = auctions
        .filter((key, auction) -> auction.category == 10)
        .selectKey((key, auction) -> auction.id)
        .toTable(Materialized.with(LONG, json(Auction.class)))
        .join(sellers, Auction::seller, (auction, person) -> new Seller(person.name, person.state, auction.id), Materialized.with(LONG, json(Seller.class)));
    joined.toStream().to("out", Produced.with(LONG, json(Seller.class)));
  }

  static void averagePrices(KStream<String, Auction> auctions, KStream<String, Bid> bids) {
    auctions.selectKey((key, auction) -> auction.id)
        .join(bids.selectKey((key, bid) -> bid.auction),
            (auction, bid) -> new ValidBid(auction.category, bid.price, bid.time <= auction.expires),
            JoinWindows.ofTimeDifferenceAndGrace(LONGEST_AUCTION, LATE).before(Duration.ZERO),
            StreamJoined.with(LONG, json(Auction.class), json(Bid.class)))
        .filter((key, bid) -> bid.isValid)
        .groupByKey(Grouped.with(LONG, json(ValidBid.class)))
        .aggregate(() -> new Winning(0, 0), (key, bid, best) -> new Winning(bid.category, Math.max(best.price, bid.price)), Materialized.with(LONG, json(Winning.class)))
        .groupBy((key, bid) -> KeyValue.pair((long) bid.category, bid), Grouped.with(LONG, json(Winning.class)))
        .aggregate(() -> new Average(0, 0),
            (key, bid, all) -> new Average(all.sum + bid.price, all.n + 1),
            (key, bid, all) -> new Average(all.sum - bid.price, all.n - 1),
            Materialized.with(LONG, json(Average.class)))
        .toStream()
        .mapValues(all -> new AveragePrice(all.sum / all.n))
        .to("out", Produced.with(LONG, json(AveragePrice.class)));
  }

  static void hottestAuctions(KStream<String, Bid> bids) {
    TimeWindows hopping = TimeWindows.ofSizeAndGrace(Duration.ofMillis(WINDOW_MS), LATE).advanceBy(Duration.ofMillis(2000));
    KStream<String, Hottest> hottest = bids
        .groupBy((key, bid) -> bid.auction, Grouped.with(LONG, json(Bid.class)))
        .windowedBy(hopping)
        .emitStrategy(EmitStrategy.onWindowClose())
        .count(kept(LONG, Serdes.Long()))
        .toStream()
        .process(CountAtEnd::new)
        .groupByKey(Grouped.with(Serdes.String(), json(Bids.class)))
        .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMillis(2000)))
        .emitStrategy(EmitStrategy.onWindowClose())
        .aggregate(() -> new Hottest(0, 0, List.of()), (key, item, best) -> hotter(best, item), kept(Serdes.String(), json(Hottest.class)))
        .toStream((key, value) -> key.key());
    write(hottest, Hottest.class);
  }

  /** The result of a window has the time of its last bid. It needs that of its end, to be in one window with the other results of that time. */
  static class CountAtEnd extends ContextualProcessor<Windowed<Long>, Long, String, Bids> {
    @Override
    public void process(Record<Windowed<Long>, Long> result) {
      long end = result.key().window().end();
      context().forward(new Record<>("all", new Bids(result.key().key(), end, result.value()), end - 1));
    }
  }

  static Hottest hotter(Hottest best, Bids item) {
    if (item.n < best.n) return best;
    List<Long> auctions = new ArrayList<>(item.n == best.n ? best.auctions : List.of());
    auctions.add(item.auction);
    return new Hottest(item.end, item.n, auctions);
  }

  static void highestBids(KStream<String, Bid> bids) {
    KStream<String, Event> highest = bids
        .groupBy((key, bid) -> "all", Grouped.with(Serdes.String(), json(Bid.class)))
        .windowedBy(TUMBLING)
        .emitStrategy(EmitStrategy.onWindowClose())
        .reduce((best, bid) -> bid.price > best.price ? bid : best, kept(Serdes.String(), json(Bid.class)))
        .toStream((key, value) -> key.key())
        .mapValues(bid -> bid);
    write(highest, Event.class);
  }

  static void newSellers(KStream<String, Person> people, KStream<String, Auction> auctions) {
    people.selectKey((key, person) -> person.id)
        .join(auctions.selectKey((key, auction) -> auction.seller),
            (person, auction) -> new NewSeller(person.name, person.time / WINDOW_MS == auction.time / WINDOW_MS),
            JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMillis(WINDOW_MS), LATE),
            StreamJoined.with(LONG, json(Person.class), json(Auction.class)))
        .filter((key, seller) -> seller.isSame)
        .groupByKey(Grouped.with(LONG, json(NewSeller.class)))
        .windowedBy(TUMBLING)
        .emitStrategy(EmitStrategy.onWindowClose())
        .reduce((before, seller) -> seller, kept(LONG, json(NewSeller.class)))
        .toStream()
        .map((key, seller) -> KeyValue.pair(key.key(), new SellerWindow(key.key(), seller.name, key.window().start())))
        .to("out", Produced.with(LONG, json(SellerWindow.class)));
  }

  static void sessions(KStream<String, Bid> bids) {
    bids.groupBy((key, bid) -> bid.bidder, Grouped.with(LONG, json(Bid.class)))
        .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofMillis(1000), LATE))
        .emitStrategy(EmitStrategy.onWindowClose())
        .count(kept(LONG, Serdes.Long()))
        .toStream()
        .map((key, n) -> KeyValue.pair(key.key(), new Counted(key.key(), key.window().start(), key.window().end(), n)))
        .to("out", Produced.with(LONG, json(Counted.class)));
  }

  static void arrivals(KStream<String, Bid> bids) {
    bids.groupBy((key, bid) -> bid.bidder, Grouped.with(LONG, json(Bid.class)))
        .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMillis(WINDOW_MS)))
        .emitStrategy(EmitStrategy.onWindowClose())
        .count(kept(LONG, Serdes.Long()))
        .toStream()
        .map((key, n) -> KeyValue.pair(key.key(), new Counted(key.key(), key.window().start(), key.window().end(), n)))
        .to("out", Produced.with(LONG, json(Counted.class)));
  }

  /**
   * Kafka Streams looks once a second which windows are over. Here event time moves by minutes in a second, and by default a window that is over for longer than its size
   * is not found any more.
   */
  static <K, V, S extends StateStore> Materialized<K, V, S> kept(Serde<K> key, Serde<V> value) {
    return Materialized.<K, V, S>with(key, value).withRetention(Duration.ofDays(1));
  }

  /** Of events, the type is a field of the JSON. */
  @SuppressWarnings("unchecked")
  static <T, V extends T> void write(KStream<String, V> stream, Class<T> type) {
    ((KStream<String, T>) stream).to("out", Produced.with(Serdes.String(), json(type)));
  }

  static <T> Serde<T> json(Class<T> type) {
    ObjectWriter writer = JSON.writerFor(type);
    ObjectReader reader = JSON.readerFor(type);
    return Serdes.serdeFrom(
        (topic, value) -> {
          try {
            return value == null ? null : writer.writeValueAsBytes(value);
          } catch (IOException error) {
            throw new UncheckedIOException(error);
          }
        },
        (topic, bytes) -> {
          try {
            return bytes == null ? null : reader.readValue(bytes);
          } catch (IOException error) {
            throw new UncheckedIOException(error);
          }
        });
  }
}
