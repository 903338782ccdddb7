// Grows the inputs of an aggregate, a window and a table join from 3 to 8 partitions under traffic, and kills a worker
// meanwhile. Checks that all results are exact, and prints how long they paused.
// Takes a minute, and some more for a million keys.
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, json, partitionOfKey, text } from '@millrace/client'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- streams-partitions [options]

  --keys N    the number of keys that have state before the topics grow (10000)
  --kafka     run on Apache Kafka, which needs Java and Kafka's jars`

const ONE_NODE = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
]
const [BEFORE, AFTER] = [3, 8]
const WINDOW_MS = 2_000
/** The traffic goes to so few keys that each has records just before and just after a change. */
const BUSY_KEYS = 500
const TICK = { ms: 50, records: 50 }
/** For how long the producer of the odd keys keeps using the old partition count. */
const STALE_MS = 2_000
/** How long the results may stand still before the run fails. */
const PATIENCE_MS = 90_000

const options = program(USAGE, { keys: '10000', kafka: false })
const keys = options.whole('keys', BUSY_KEYS)
const cluster = await startCluster(1, ONE_NODE, options.values.kafka ? apacheKafka() : undefined)
const client = createClient({ bootstrap: cluster.bootstrap })
const producer = client.producer({ value: json() })
const workers: ChildProcess[] = []
const grownAt = new Map<string, number>()
const events = new Uint32Array(keys)
const prices = new Map<number, number>()
/** The results that are due and the latest ones that have arrived, by key, or by key and window. */
const [expected, actual] = [new Map<string, string>(), new Map<string, string>()]
const progress = { at: Date.now(), longestWaitMs: 0, reached: Array.from({ length: BEFORE }, () => 0) }

function startWorker(): void {
  const args = [cluster.bootstrap.join(), join(cluster.directory, 'state'), String(WINDOW_MS)]
  workers.push(spawn(process.execPath, [join(import.meta.dirname, 'worker.ts'), ...args], { stdio: 'inherit' }))
}

/** Returns the next record of a key, and notes the results that it must have. */
function nextRecord(topic: string, id: number) {
  const [key, timestamp] = [`key-${id}`, Date.now()]
  const value = topic === 'events' ? ++(events[id] as number) : (prices.get(id) ?? 0) + 1
  if (topic === 'prices') prices.set(id, value)
  else {
    const window = `${key} ${timestamp - (timestamp % WINDOW_MS)}`
    expected.set(window, String(Number(expected.get(window) ?? 0) + 1))
  }
  expected.set(key, String([events[id], events[id], prices.get(id)]))
  const hasNoticed = timestamp >= (grownAt.get(topic) ?? Infinity) + (id % 2) * STALE_MS
  return { topic, key, value, timestamp, partition: partitionOfKey(Buffer.from(key), hasNoticed ? AFTER : BEFORE) }
}

async function sendTraffic(signal: AbortSignal): Promise<void> {
  for (let sent = 0; !signal.aborted; await sleep(TICK.ms)) {
    const ids = Array.from({ length: TICK.records }, () => (sent++ * 7) % BUSY_KEYS)
    await producer.sendAll(ids.flatMap((id) => [nextRecord('events', id), nextRecord('prices', id)]))
  }
}

async function readResults(): Promise<void> {
  const assign = [{ topic: 'results' }, { topic: 'window-results' }]
  for await (const records of client.consumer({ assign, key: text, value: json<number[]>() }).batches())
    for (const { topic, key, value, timestamp } of records) {
      if (topic === 'results') actual.set(`${key}`, String(value))
      else actual.set(`${key} ${value?.[0]}`, String(value?.[1]))
      progress.at = Date.now()
      progress.longestWaitMs = Math.max(progress.longestWaitMs, progress.at - timestamp)
      progress.reached[partitionOfKey(Buffer.from(`${key}`), BEFORE)] = timestamp
    }
}

/** Resolves with false if no result arrives for too long. */
async function until(isDone: () => boolean): Promise<boolean> {
  while (!isDone() && Date.now() - progress.at < PATIENCE_MS) await sleep(200)
  return isDone()
}

/** Makes a change, and prints the longest time from a record to its result until all tasks are past the change. */
async function measure(what: string, change: () => Promise<void>): Promise<void> {
  progress.longestWaitMs = 0
  await change()
  const end = Date.now() + 2 * STALE_MS
  await until(() => progress.reached.every((time) => time > end))
  options.say(`${what}: results waited for at most ${(progress.longestWaitMs / 1000).toFixed(1)} s`)
}

async function grow(topic: string): Promise<void> {
  await client.admin.createPartitions(topic, AFTER)
  grownAt.set(topic, Date.now())
}

async function run(): Promise<boolean> {
  const inputs = ['events', 'prices'].map((name) => ({ name, partitions: BEFORE }))
  await client.admin.createTopics([...inputs, { name: 'results' }, { name: 'window-results' }])
  for (let first = 0; first < keys; first += 10_000)
    await producer.sendAll(
      Array.from({ length: Math.min(10_000, keys - first) }, (_, at) => nextRecord('events', first + at)),
    )
  startWorker()
  startWorker()
  void readResults()
  progress.at = Date.now()
  if (!(await until(() => actual.size >= expected.size))) throw new Error('the first results have not arrived')
  for (let partition = 0; partition < BEFORE; partition++)
    await client.admin.deleteRecords('events', partition, (await client.admin.offsets('events', partition)).latest)
  options.say(`${keys} keys have state, and their records are deleted`)

  const ending = new AbortController()
  const traffic = sendTraffic(ending.signal)
  await measure('warming up', async () => {})
  await measure('without a change', async () => {})
  await measure(`events grows to ${AFTER} partitions`, () => grow('events'))
  await measure(`prices grows to ${AFTER} partitions, and a worker is killed`, async () => {
    await grow('prices')
    await sleep(300)
    workers[0]?.kill('SIGKILL')
  })
  ending.abort()
  await traffic
  // The state of every hundredth key must still be where its new record goes.
  await producer.sendAll(Array.from({ length: Math.floor(keys / 100) }, (_, at) => nextRecord('events', at * 100)))
  const differences = (): string[] => [...expected.keys()].filter((id) => actual.get(id) !== expected.get(id))
  const areEqual = (await until(() => differences().length === 0)) && actual.size === expected.size
  for (const id of differences().slice(0, 10)) options.say(`${id} has ${actual.get(id)} instead of ${expected.get(id)}`)
  options.say(areEqual ? `all ${expected.size} results are exact` : `${differences().length} results are wrong`)
  return areEqual
}

function stop(): Promise<void> {
  for (const worker of workers) worker.kill('SIGKILL')
  return cluster.close()
}

cleanAtSignal(stop)
let isExact = false
try {
  isExact = await run()
} finally {
  await stop()
}
process.exit(isExact ? 0 : 1)
