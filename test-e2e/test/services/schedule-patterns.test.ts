// Tests that schedule topics, which hold records for delayed delivery, are writable but do not match subscription
// patterns. Clients match patterns against the list of all topics, so brokers must hide schedule topics from that list.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Kafka } from '@millrace/kafkajs'
import { createTestCluster } from '@millrace/testing'
import original from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { temporaryFiles } from '../../../packages/cli/test/apply/fixtures.ts'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { hasKcat } from '../../src/harness/cluster/clients/writers.ts'
import { SHORT_JVM } from '../../src/harness/cluster/node-program.ts'

const { write } = temporaryFiles()
const exec = promisify(execFile)
const SCHEDULE = '__scheduled.orders'

/**
 * Schedules the value `due` with no delay, and subscribes to `.*orders.*`. Resolves with the consumer's assignment and
 * the records that it read.
 */
type Program = (bootstrap: string) => Promise<string>

const kcat: Program = async (bootstrap) => {
  await exec('kcat', [
    '-b',
    bootstrap,
    '-P',
    '-t',
    SCHEDULE,
    '-k',
    'id',
    '-H',
    'millrace-deliver-after=0',
    write('due', 'value'),
  ])
  const { stdout, stderr } = await exec('kcat', [
    '-b',
    bootstrap,
    '-X',
    'auto.offset.reset=earliest',
    '-c',
    '1',
    '-G',
    'g',
    '^.*orders.*',
  ])
  return `${/assigned: (.*)/.exec(stderr)?.[1]?.replaceAll(' [0]', '')}: ${stdout.trim()}`
}

const JAVA = `
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class Patterns {
  public static void main(String[] args) throws Exception {
    var out = new StringSerializer();
    try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), out, out)) {
      var record = new ProducerRecord<>("${SCHEDULE}", 0, "id", "due");
      record.headers().add("millrace-deliver-after", "0".getBytes());
      producer.send(record).get();
    }
    var in = new StringDeserializer();
    Map<String, Object> settings = Map.of(
      "bootstrap.servers", args[0], "group.id", "g", "auto.offset.reset", "earliest", "exclude.internal.topics", false);
    try (var consumer = new KafkaConsumer<>(settings, in, in)) {
      consumer.subscribe(java.util.regex.Pattern.compile(".*orders.*"));
      var values = new ArrayList<String>();
      while (values.isEmpty()) consumer.poll(java.time.Duration.ofMillis(200)).forEach(read -> values.add(read.value()));
      System.out.println(String.join(",", consumer.subscription()) + ": " + String.join(",", values));
    }
  }
}`

const java: Program = async (bootstrap) => {
  const classes = ['-cp', `${process.env['KAFKA_LIBS']}/*`]
  const { stdout } = await exec('java', [...SHORT_JVM, ...classes, write(JAVA, 'Patterns.java'), bootstrap])
  return stdout.trim().split('\n').at(-1) ?? ''
}

const kafkajs =
  (Client: typeof Kafka): Program =>
  async (bootstrap) => {
    const kafka = new Client({ brokers: [bootstrap], logLevel: 0 })
    const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 100 })]
    onTestFinished(async () => void (await Promise.all([producer.disconnect(), consumer.disconnect()])))
    await Promise.all([producer.connect(), consumer.connect()])
    await consumer.subscribe({ topics: [/orders/], fromBeginning: true })
    await producer.send({
      topic: SCHEDULE,
      messages: [{ key: 'id', value: 'due', headers: { 'millrace-deliver-after': '0' } }],
    })
    const [assigned, read] = [Promise.withResolvers<string>(), Promise.withResolvers<string>()]
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
      assigned.resolve(Object.keys(payload.memberAssignment).join()),
    )
    await consumer.run({ eachMessage: async ({ message }) => read.resolve(String(message.value)) })
    return `${await assigned.promise}: ${await read.promise}`
  }

it.for([
  ['kcat', kcat, hasKcat()],
  ['Java', java, hasKafka],
  ['kafkajs', kafkajs(original.Kafka), true],
  ['@millrace/kafkajs', kafkajs(Kafka), true],
] as const)(
  '%s schedules a record, and its pattern reads only what is due',
  async ([, program, isInstalled], { skip }) => {
    skip(!isInstalled)
    await using cluster = await createTestCluster({ topics: { orders: {}, '__retry.orders': {} }, secured: false })
    const producer = cluster.client.producer()
    for (const value of ['waiting', 'cancelled'])
      await producer.send({ topic: 'orders', value, scheduleId: value, deliverAfter: '30d' })
    await producer.cancel({ topic: 'orders', scheduleId: 'cancelled' })
    expect(await program(cluster.bootstrap.join())).toBe('orders: due')
  },
)
