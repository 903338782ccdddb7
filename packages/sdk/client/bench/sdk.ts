import { compress, inflate } from '@millrace/records'
import kafkajs from 'kafkajs'
import { parseArgs } from 'node:util'
import { type Client, createClient, type ProducerRecord } from '../src/index.ts'
import { compareClients } from './compare.ts'
import { runLiveProfile } from './live/profile.ts'
import { startNode } from './node.ts'
import { payload } from './payload.ts'
import { percentile, table } from './report.ts'

type Acks = 'all' | 1
type Codec = 'none' | 'lz4'

interface Scenario {
  readonly bytes: number
  readonly acks: Acks
  readonly codec: Codec
}

interface Produced extends Scenario {
  /** Acknowledged records per second. */
  readonly send: number
  readonly sendAll: number
  readonly kafkajs: number
}

const PARTITIONS = 3
const BATCH_RECORDS = 500
const WORKERS = 8
const WINDOW = 20_000
const LATENCY_RATE = 2_000

const USAGE = `Compares the throughput and latency of the client with those of kafkajs, against the same cluster.

Usage: npm run bench -- [options]

  --bootstrap HOST:PORT,…  The cluster. Default: a node in memory, in its own process.
  --seconds N              The length of each measurement. Default 1.2.
  --json                   Prints the results as JSON.
  --clients all|NAME,…     Compares these clients instead.
  --live                   Compares consumers under live traffic instead, on three nodes that are 10 ms away.

With --clients:
  --rounds N               Default 3.
  --tasks NAME,…           For example latency,batches. Default: all but idle, which takes 35 s a client.
  --no-idempotence         Disables idempotence in the producers.
  --picture FILE.svg       Draws the results.

With --live, which exits with 1 if a mode of Millrace falls behind where kafkajs keeps up:
  --clients NAME,…         Default: millrace,millrace-kafkajs,kafkajs,confluent,platformatic.
  --modes NAME,…           Default: loop,run,queue,eachMessage,batches,runBatches,eachBatch,transactions.
  --rates N,…              Records per second. Default: 100,1000,10000.
  --seconds N              The length of each measurement. Default 4.
  --picture FILE.svg       Draws the results at the highest rate.
`

const { values: options } = parseArgs({
  options: {
    bootstrap: { type: 'string' },
    seconds: { type: 'string' },
    live: { type: 'boolean', default: false },
    modes: { type: 'string' },
    rates: { type: 'string' },
    json: { type: 'boolean', default: false },
    clients: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    'no-idempotence': { type: 'boolean', default: false },
    tasks: { type: 'string' },
    picture: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
if (options.help) {
  process.stdout.write(USAGE)
  process.exit(0)
}
const seconds = Number(options.seconds ?? 1.2)
const { CompressionCodecs, CompressionTypes, Kafka, logLevel, Partitioners } = kafkajs

async function withTopic<T>(client: Client, use: (topic: string) => Promise<T>): Promise<T> {
  const topic = `bench-${process.pid}-${Math.floor(performance.now() * 1_000)}`
  await client.admin.createTopic({ name: topic, partitions: PARTITIONS })
  try {
    return await use(topic)
  } finally {
    await client.admin.deleteTopic(topic)
  }
}

/** Acknowledged records per second, with one call for each record. */
async function produceOneByOne(client: Client, topic: string, scenario: Scenario): Promise<number> {
  const producer = client.producer({ acks: scenario.acks, compression: scenario.codec })
  const record: ProducerRecord = { topic, value: payload(scenario.bytes) }
  const started = performance.now()
  const until = started + seconds * 1_000
  let waiting = 0
  let acknowledged = 0
  await new Promise<void>((resolve, reject) => {
    const more = (): void => {
      while (waiting < WINDOW && performance.now() < until) {
        for (let at = 0; at < 100; at++) producer.send(record).then(settled, reject)
        waiting += 100
      }
      if (waiting === 0) resolve()
    }
    const settled = (): void => {
      acknowledged++
      if (--waiting <= WINDOW / 2 && waiting % 100 === 0) more()
    }
    more()
  })
  const rate = acknowledged / ((performance.now() - started) / 1_000)
  await producer.close()
  return rate
}

/** The same with many records per call. `sendMany` resolves when they are acknowledged. */
async function produceMany(sendMany: () => Promise<unknown>): Promise<number> {
  const started = performance.now()
  const until = started + seconds * 1_000
  let acknowledged = 0
  const worker = async (): Promise<void> => {
    while (performance.now() < until) {
      await sendMany()
      acknowledged += BATCH_RECORDS
    }
  }
  await Promise.all(Array.from({ length: WORKERS }, worker))
  return acknowledged / ((performance.now() - started) / 1_000)
}

async function produceAll(client: Client, topic: string, scenario: Scenario): Promise<number> {
  await using producer = client.producer({ acks: scenario.acks, compression: scenario.codec, lingerMs: 0 })
  const value = payload(scenario.bytes)
  const records = Array.from({ length: BATCH_RECORDS }, () => ({ topic, value }))
  return await produceMany(() => producer.sendAll(records))
}

async function produceWithKafkajs(kafka: kafkajs.Kafka, topic: string, scenario: Scenario): Promise<number> {
  const producer = kafka.producer({
    createPartitioner: Partitioners.DefaultPartitioner,
    allowAutoTopicCreation: false,
  })
  await producer.connect()
  const value = payload(scenario.bytes)
  const messages = Array.from({ length: BATCH_RECORDS }, () => ({ value }))
  const compression = scenario.codec === 'lz4' ? CompressionTypes.LZ4 : CompressionTypes.None
  const acks = scenario.acks === 'all' ? -1 : 1
  const rate = await produceMany(() => producer.send({ topic, acks, compression, messages }))
  await producer.disconnect()
  return rate
}

/** The latency of each record in milliseconds, from its planned time to its acknowledgement, sorted. */
async function latencies(send: () => Promise<unknown>): Promise<number[]> {
  const found: number[] = []
  const count = Math.round(LATENCY_RATE * seconds * 2)
  const started = performance.now()
  const waiting: Promise<void>[] = []
  for (let at = 0; at < count;) {
    for (; at < count && started + (at * 1_000) / LATENCY_RATE <= performance.now(); at++) {
      const due = started + (at * 1_000) / LATENCY_RATE
      waiting.push(send().then(() => void found.push(performance.now() - due)))
    }
    await new Promise((resolve) => setTimeout(resolve, 1))
  }
  await Promise.all(waiting)
  // Excludes connecting and JIT compilation from the measurement.
  return found.slice(Math.floor(count / 5)).toSorted((a, b) => a - b)
}

async function sdkLatencies(client: Client, topic: string): Promise<number[]> {
  await using producer = client.producer({ lingerMs: 0 })
  const value = payload(100)
  await producer.send({ topic, value })
  return await latencies(() => producer.send({ topic, value }))
}

async function kafkajsLatencies(kafka: kafkajs.Kafka, topic: string): Promise<number[]> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const messages = [{ value: payload(100) }]
  await producer.send({ topic, messages })
  const found = await latencies(() => producer.send({ topic, messages }))
  await producer.disconnect()
  return found
}

async function consume(client: Client, topic: string, by: 'record' | 'batch'): Promise<number> {
  const consumer = client.consumer({ assign: [{ topic }], until: 'end' })
  const started = performance.now()
  let count = 0
  if (by === 'batch') for await (const records of consumer.batches()) count += records.length
  else for await (const record of consumer) count += record.offset >= 0 ? 1 : 0
  return count / ((performance.now() - started) / 1_000)
}

/** Measured from the first record on, without the time to join the group; null if the cluster does not support groups. */
async function consumeWithKafkajs(kafka: kafkajs.Kafka, topic: string, total: number): Promise<number | null> {
  const consumer = kafka.consumer({ groupId: `${topic}-group` })
  let count = 0
  let started = 0
  const reading = (async () => {
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise<void>((resolve, reject) => {
      consumer.on('consumer.crash', ({ payload: { error } }) => reject(error))
      consumer
        .run({
          eachBatch: async ({ batch }) => {
            if (count === 0) started = performance.now()
            count += batch.messages.length
            if (count >= total) resolve()
          },
        })
        .catch(reject)
    })
    return count / ((performance.now() - started) / 1_000)
  })()
  const late = new Promise<null>((resolve) => setTimeout(resolve, 15_000, null))
  const rate = await Promise.race([reading.catch(() => null), late])
  await Promise.race([
    consumer.disconnect().catch(() => undefined),
    new Promise((resolve) => setTimeout(resolve, 2_000)),
  ])
  return rate
}

async function measure(bootstrap: readonly string[]): Promise<void> {
  CompressionCodecs[CompressionTypes.LZ4] = () => ({
    compress: async (encoder: { buffer: Buffer }) => Buffer.from(compress('lz4', encoder.buffer)),
    decompress: async (buffer: Buffer) => Buffer.from(inflate('lz4', buffer, 1 << 28)),
  })
  await using client = createClient({ bootstrap })
  const kafka = new Kafka({ brokers: [...bootstrap], logLevel: logLevel.NOTHING })
  const produced: Produced[] = []
  for (const bytes of [100, 1_000])
    for (const acks of ['all', 1] as const)
      for (const codec of ['none', 'lz4'] as const) {
        const scenario = { bytes, acks, codec }
        produced.push({
          ...scenario,
          send: await withTopic(client, (topic) => produceOneByOne(client, topic, scenario)),
          sendAll: await withTopic(client, (topic) => produceAll(client, topic, scenario)),
          kafkajs: await withTopic(client, (topic) => produceWithKafkajs(kafka, topic, scenario)),
        })
      }
  const ours = await withTopic(client, (topic) => sdkLatencies(client, topic))
  const theirs = await withTopic(client, (topic) => kafkajsLatencies(kafka, topic))
  const latency = {
    sdk: { p50: percentile(ours, 50), p99: percentile(ours, 99) },
    kafkajs: { p50: percentile(theirs, 50), p99: percentile(theirs, 99) },
  }
  const consumed = await withTopic(client, async (topic) => {
    const total = 600_000
    const producer = client.producer()
    const records = Array.from({ length: 10_000 }, () => ({ topic, value: payload(100) }))
    for (let at = 0; at < total; at += records.length) await producer.sendAll(records)
    return {
      record: await consume(client, topic, 'record'),
      batch: await consume(client, topic, 'batch'),
      kafkajs: await consumeWithKafkajs(kafka, topic, total),
    }
  })
  report(produced, latency, consumed)
}

function report(
  produced: readonly Produced[],
  latency: Record<'sdk' | 'kafkajs', { p50: number; p99: number }>,
  consumed: { record: number; batch: number; kafkajs: number | null },
): void {
  if (options.json) return void process.stdout.write(`${JSON.stringify({ produced, latency, consumed })}\n`)
  const rate = (value: number | null): string => (value === null ? '-' : Math.round(value).toLocaleString('en'))
  const ratio = (ours: number, theirs: number | null): string =>
    theirs === null ? '-' : `${(ours / theirs).toFixed(1)}×`
  const rows = produced.map(({ bytes, acks, codec, send, sendAll, kafkajs }) => [
    `${bytes} B`,
    `${acks}`,
    codec,
    rate(send),
    ((send * bytes) / 1e6).toFixed(0),
    rate(sendAll),
    ((sendAll * bytes) / 1e6).toFixed(0),
    rate(kafkajs),
    ((kafkajs * bytes) / 1e6).toFixed(0),
    ratio(send, kafkajs),
    ratio(sendAll, kafkajs),
  ])
  process.stdout.write(
    `Produce, ${PARTITIONS} partitions: records/s and MB/s; kafkajs sends ${BATCH_RECORDS} a call, as sendAll does here\n`,
  )
  const titles = ['value', 'acks', 'codec', 'send', 'MB/s', 'sendAll', 'MB/s', 'kafkajs', 'MB/s', 'send:', 'sendAll:']
  process.stdout.write(`${table([titles, ...rows])}\n\n`)
  process.stdout.write(`Latency of one record at ${LATENCY_RATE.toLocaleString('en')}/s, acks all, 100 B, in ms\n`)
  const times = (['sdk', 'kafkajs'] as const).map((who) => [
    who,
    latency[who].p50.toFixed(2),
    latency[who].p99.toFixed(2),
  ])
  process.stdout.write(`${table([['', 'p50', 'p99'], ...times])}\n\n`)
  process.stdout.write('Consume, 100 B, records/s\n')
  const read = [
    ['for await (record)', rate(consumed.record), ratio(consumed.record, consumed.kafkajs)],
    ['batches()', rate(consumed.batch), ratio(consumed.batch, consumed.kafkajs)],
    ['kafkajs eachBatch', rate(consumed.kafkajs), ''],
  ]
  process.stdout.write(`${table([['', 'records/s', 'to kafkajs'], ...read])}\n`)
}

for (const name of options.live ? (['bootstrap', 'tasks'] as const) : (['modes', 'rates'] as const))
  if (options[name] !== undefined)
    throw new Error(`--${name} cannot be used ${options.live ? 'with' : 'without'} --live.`)
const node = options.bootstrap === undefined && !options.live ? await startNode() : null
try {
  const bootstrap = (options.bootstrap ?? node?.bootstrap ?? '').split(',')
  const { clients, rounds, json, tasks, picture } = options
  if (options.live) process.exitCode = (await runLiveProfile(options)) ? 0 : 1
  else if (clients === undefined) await measure(bootstrap)
  else
    await compareClients({
      bootstrap,
      clients,
      rounds: Number(rounds),
      seconds,
      json,
      tasks,
      picture,
      idempotent: !options['no-idempotence'],
    })
} finally {
  await node?.stop()
}
