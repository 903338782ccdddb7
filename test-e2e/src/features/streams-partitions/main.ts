// Grows the inputs of an aggregate, a window and a table join from 3 to 8 partitions under traffic, and kills a worker
// meanwhile. Checks that all results are exact, and prints how long they paused.
// Takes a minute, and some more for a million keys.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Mix } from '@millrace/chaos'
import { json, partitionOfKey, text } from '@millrace/client'
import { FEW_INTERNAL_PARTITIONS, prepareCluster, replicatedOn } from '../../harness/cluster/local-cluster.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { Load } from '../../harness/trial/load.ts'
import { custom } from '../../harness/trial/schedules.ts'
import { nodeCommand } from '../../harness/trial/worker-process.ts'

const USAGE = `npm run e2e -- streams-partitions [options]

  --keys N    the number of keys that have state before the topics grow (10000)
  --kafka     run on Apache Kafka, which needs Java and Kafka's jars`

const ONE_NODE = [...FEW_INTERNAL_PARTITIONS, ...replicatedOn(1), 'group.initial.rebalance.delay.ms=0']
const [BEFORE, AFTER] = [3, 8]
const WINDOW_MS = 2_000
/** The traffic goes to so few keys that each has records just before and just after a change. */
const BUSY_KEYS = 500
const TICK = { rate: 20, records: 50 }
/** For how long the producer of the odd keys keeps using the old partition count. */
const STALE_MS = 2_000
/** How long the results may stand still before the run fails. */
const PATIENCE_MS = 90_000

const cli = faultProgram(USAGE, { keys: '10000', kafka: false })
const keys = cli.whole('keys', BUSY_KEYS)
const grownAt = new Map<string, number>()
const events = new Uint32Array(keys)
const prices = new Map<number, number>()
/** The results that are due and the latest ones that have arrived, by key, or by key and window. */
const [expected, actual] = [new Map<string, string>(), new Map<string, string>()]
const progress = { at: Date.now(), longestWaitMs: 0, reached: Array.from({ length: BEFORE }, () => 0) }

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

/** Resolves with false if no result arrives for too long. */
async function until(isDone: () => boolean): Promise<boolean> {
  while (!isDone() && Date.now() - progress.at < PATIENCE_MS) await sleep(200)
  return isDone()
}

/** Makes a change, and returns the longest time from a record to its result until all tasks are past the change. */
async function measure(change: () => Promise<unknown>): Promise<number> {
  progress.longestWaitMs = 0
  await change()
  const end = Date.now() + 2 * STALE_MS
  await until(() => progress.reached.every((time) => time > end))
  return progress.longestWaitMs
}

await cli.finish(async (stage) => {
  const { cluster, client } = await stage.open(
    prepareCluster(1, ONE_NODE, cli.values.kafka ? apacheKafka() : undefined),
  )
  const { admin } = client
  const producer = client.producer({ value: json() })
  const sendEvents = (length: number, idAt: (at: number) => number): Promise<unknown> =>
    producer.sendAll(Array.from({ length }, (_, at) => nextRecord('events', idAt(at))))
  const inputs = ['events', 'prices'].map((name) => ({ name, partitions: BEFORE }))
  await admin.createTopics([...inputs, { name: 'results' }, { name: 'window-results' }])
  for (let first = 0; first < keys; first += 10_000)
    await sendEvents(Math.min(10_000, keys - first), (at) => first + at)
  const args = [cluster.bootstrap.join(), join(cluster.directory, 'state'), String(WINDOW_MS)]
  const command = nodeCommand(join(import.meta.dirname, 'worker.ts'), ...args)
  const [victim] = [await stage.startWorker(command), await stage.startWorker(command)]
  const assign = [{ topic: 'results' }, { topic: 'window-results' }]
  stage.follow(client.consumer({ assign, key: text, value: json<number[]>() }), ({ topic, key, value, timestamp }) => {
    if (topic === 'results') actual.set(`${key}`, String(value))
    else actual.set(`${key} ${value?.[0]}`, String(value?.[1]))
    progress.at = Date.now()
    progress.longestWaitMs = Math.max(progress.longestWaitMs, progress.at - timestamp)
    progress.reached[partitionOfKey(Buffer.from(`${key}`), BEFORE)] = timestamp
  })
  progress.at = Date.now()
  if (!(await until(() => actual.size >= expected.size))) throw new Error('the first results have not arrived')
  for (let partition = 0; partition < BEFORE; partition++)
    await admin.deleteRecords('events', partition, (await admin.offsets('events', partition)).latest)
  const traffic = new Load(stage, TICK, (tick) => {
    const ids = Array.from({ length: TICK.records }, (_, at) => ((tick * TICK.records + at) * 7) % BUSY_KEYS)
    return producer.sendAll(ids.flatMap((id) => [nextRecord('events', id), nextRecord('prices', id)]))
  })
  const grow = (topic: string) => admin.createPartitions(topic, AFTER).then(() => grownAt.set(topic, Date.now()))
  const waits: Record<string, number> = {}
  async function* schedule(): AsyncGenerator<Mix> {
    waits['warming up'] = await measure(async () => {})
    waits['without a change'] = await measure(async () => {})
    waits['events grows'] = await measure(() => grow('events'))
    yield custom('prices grows, and a worker is killed', async () => {
      waits['prices grows, with a kill'] = await measure(() =>
        grow('prices').then(() => sleep(300).then(() => victim.kill())),
      )
      return !victim.running
    })
  }
  return {
    progress: () => actual.size,
    schedule: schedule(),
    async check() {
      await traffic.stop()
      // The state of every hundredth key must still be where its new record goes.
      await sendEvents(Math.floor(keys / 100), (at) => at * 100)
      const findWrong = (): string[] => [...expected.keys()].filter((id) => actual.get(id) !== expected.get(id))
      await until(() => findWrong().length === 0)
      const wrong = findWrong().map((id) => `${id} has ${actual.get(id)} instead of ${expected.get(id)}`)
      stage.report({
        wrong,
        surplus: [...actual.keys()].filter((id) => !expected.has(id)),
        'write-failed': traffic.failures,
      })
      stage.table('longest wait for a result, in ms', [waits])
      return { results: expected.size }
    },
  }
})
