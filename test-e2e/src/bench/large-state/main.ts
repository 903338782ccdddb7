// Shows that the memory of a streams worker does not grow with its state. Each key has a value and a timer.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient, json } from '@millrace/client'
import { count, streams } from '@millrace/streams'
import { batches } from '../../harness/batches.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { benchmark } from '../../harness/report/benchmark.ts'

const USAGE = `npm run bench -- large-state [--keys 10000000] [--heap 256] [--step 1000]

One task creates the keys, starts again with them, and lets all of them expire. Each phase runs in a new process with a
heap of --heap MB. The timers are --step milliseconds apart, or all at the same time with 0.
`

const options = benchmark(USAGE, { keys: '10000000', heap: '256', step: '1000' })
const add = options.record('large-state', 'Phase')
const [KEYS, HEAP_MB, STEP_MS] = [options.whole('keys', 1), options.whole('heap', 1), options.whole('step', 0)]
const TTL_MS = KEYS * STEP_MS + 86_400_000
const BATCH = 10_000

/** A benchmark phase. It ends when the worker has processed `records` records and `expired` keys have expired. */
interface Phase {
  readonly name: string
  readonly records: number
  readonly expired: number
}

interface Order extends Phase {
  readonly bootstrap: string
  readonly stateDir: string
}

type Figures = readonly (readonly [column: string, value: number, unit: string])[]

async function work({ bootstrap, stateDir, ...phase }: Order): Promise<Figures> {
  const seen = { records: 0, expired: 0 }
  const app = streams('large', { idle: '1d' })
  app
    .stream('events', { value: json<number>(), at: (time) => time })
    .aggregate('counts', { n: count() }, { ttl: TTL_MS })
    .changes()
    .peek((value) => void seen[value === null ? 'expired' : 'records']++)
  const startedAt = performance.now()
  const seconds = (): number => Math.round((performance.now() - startedAt) / 100) / 10
  await using worker = await app.run({ bootstrap: [bootstrap], stateDir })
  const pause = (): Promise<unknown> => Promise.race([worker.finished, sleep(100)])
  while (worker.tasks[0]?.state !== 'running') await pause()
  const startSeconds = seconds()
  let heap = process.memoryUsage().heapUsed
  for (let polls = 1; seen.records < phase.records || seen.expired < phase.expired; polls++) {
    await pause()
    heap = Math.max(heap, process.memoryUsage().heapUsed)
    if (polls % 100 === 0) process.stderr.write(`${phase.name}: ${seen.records} records, ${seen.expired} expired\n`)
  }
  return [
    ['Running after', startSeconds, 's'],
    ['Done after', seconds(), 's'],
    ['Peak heap', heap >> 20, 'MB'],
    ['Peak RSS', process.resourceUsage().maxRSS >> 10, 'MB'],
  ]
}

async function runPhase(order: Order): Promise<void> {
  const child = fork(import.meta.filename, process.argv.slice(2), { execArgv: [`--max-old-space-size=${HEAP_MB}`] })
  process.once('exit', () => child.kill())
  child.once('message', (figures: Figures) => {
    for (const figure of figures) add(order.name, ...figure)
    child.disconnect()
  })
  child.send(order)
  const [code] = (await once(child, 'exit')) as [number | null]
  if (code !== 0) throw new Error(`the worker has failed in the phase "${order.name}"`)
}

async function write(
  client: Client,
  records: number,
  recordAt: (index: number) => readonly [number, number],
): Promise<void> {
  await using producer = client.producer()
  for (const batch of batches(records, BATCH))
    await producer.sendAll(
      batch.map(recordAt).map(([key, time]) => ({ topic: 'events', key: `${key}`, value: `${time}` })),
    )
}

async function measure(): Promise<void> {
  await using cluster = await startCluster(1, ['transaction.state.log.replication.factor=1'])
  const locations = { bootstrap: cluster.bootstrap.join(), stateDir: join(cluster.directory, 'state') }
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({ name: 'events', partitions: 1 })
  const start = Date.now() - 3 * TTL_MS
  await write(client, KEYS, (key) => [key, start + key * STEP_MS])
  await runPhase({ ...locations, name: 'Create the keys', records: KEYS, expired: 0 })
  const updates = Math.ceil(KEYS / 100)
  await write(client, updates, (index) => [100 * index, start + KEYS * STEP_MS])
  await runPhase({ ...locations, name: 'Restart and update 1% of them', records: updates, expired: 0 })
  await write(client, 1, () => [KEYS, Date.now()])
  await runPhase({ ...locations, name: 'Restart and fire all timers', records: 1, expired: KEYS })
}

if (process.send !== undefined) process.send(await work(((await once(process, 'message')) as [Order])[0]))
else await measure().then(() => options.finish())
