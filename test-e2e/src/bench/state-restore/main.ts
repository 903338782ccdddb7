// Measures how long a streams worker takes to restore its state after losing its disk, with and without a snapshot.
import { randomBytes } from 'node:crypto'
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { type App, bytes, type RunOptions, type Stream, streams, type Worker } from '@millrace/streams'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { benchmark } from '../../harness/report/benchmark.ts'

const bench = benchmark('npm run bench -- state-restore [--megabytes 100]', { megabytes: '100' })
const { say } = bench
const PARTITIONS = 4
const VALUE_BYTES = 1000
const RECORDS = Math.ceil((bench.whole('megabytes', 1) * 1e6) / VALUE_BYTES)
/**
 * The number of records that a worker processes in each of two phases: at the start, and after the snapshot. The
 * benchmark writes all other records directly to the changelog.
 */
const PROCESSED = Math.ceil(RECORDS / 100)
const TIMEOUT_MS = 300_000
const AT_ONCE = 2000
/** The number of keys that are looked up after each restore. */
const CHECKED = 100
/** Random bytes from which incompressible values are sliced. */
const NOISE = randomBytes(16 << 20)

/** The latest value of each key. */
function latest(): App {
  const app = streams('latest')
  const values = app.stream('values', { value: bytes }) as Stream<string, Uint8Array>
  values.toTable('by-key')
  return app
}

const keyOf = (number: number): string => `key ${number}`

async function write(client: Client, topic: string, [from, to]: readonly [number, number]): Promise<void> {
  await using producer = client.producer()
  for (let at = from; at < to; at += AT_ONCE)
    await producer.sendAll(
      Array.from({ length: Math.min(AT_ONCE, to - at) }, (_, index) => {
        const start = Math.floor(Math.random() * (NOISE.length - VALUE_BYTES))
        return { topic, key: keyOf(at + index), value: NOISE.subarray(start, start + VALUE_BYTES) }
      }),
    )
}

function isRunning({ tasks }: Worker): boolean {
  return tasks.length === PARTITIONS && tasks.every(({ state }) => state === 'running')
}

/** Starts a worker, runs `then` and stops the worker. Returns the time that its restore took, in seconds. */
async function runWorker(options: RunOptions, then: (worker: Worker) => Promise<void>): Promise<number> {
  const start = performance.now()
  await using worker = await latest().run(options)
  while (!isRunning(worker)) await sleep(20)
  const seconds = (performance.now() - start) / 1000
  await then(worker)
  return seconds
}

/** Resolves when the worker has processed everything. */
async function caughtUp(worker: Worker): Promise<void> {
  while ((await worker.metrics()).tasks.some(({ inputs }) => inputs.some(({ lag }) => lag !== 0))) await sleep(200)
}

/**
 * Looks up a sample of the keys, and throws if any is missing from the restored state. The sample includes the last
 * key, which was written after the snapshot.
 */
async function check(worker: Worker): Promise<void> {
  const last = RECORDS + PROCESSED - 1
  const store = worker.store<Uint8Array>('by-key')
  for (let count = 0; count <= CHECKED; count++) {
    const key = keyOf(Math.floor((last * count) / CHECKED))
    if ((await store.get(key))?.length !== VALUE_BYTES) throw new Error(`${key} is missing in the restored state`)
  }
}

async function sizeOf(directory: string): Promise<number> {
  const names = await readdir(directory, { recursive: true })
  const sizes = await Promise.all(names.map(async (name) => (await stat(join(directory, name))).size))
  return sizes.reduce((sum, size) => sum + size, 0)
}

/** Captures what the workers log about snapshots, and prints errors. */
class Events {
  snapshots = 0
  longestPauseMs = 0
  readonly log: NonNullable<RunOptions['log']>

  constructor() {
    const onMessage = (fields: Readonly<Record<string, unknown>>, event: string): void => this.onMessage(fields, event)
    this.log = { debug: onMessage, info: onMessage, warn: onMessage, error: onMessage, child: () => this.log }
  }

  private onMessage({ error, pauseMs }: Readonly<Record<string, unknown>>, event: string): void {
    if (error !== undefined) say(`${event}: ${(error as Error).message}`)
    if (event === 'snapshot made') this.snapshots++
    if (typeof pauseMs === 'number') this.longestPauseMs = Math.max(this.longestPauseMs, pauseMs)
  }
}

/**
 * Writes the changelog records directly, because having a worker produce them would dominate the run time. A worker
 * runs first only to create the topics and the group's offsets.
 */
async function fill(client: Client, options: RunOptions): Promise<void> {
  await client.admin.createTopic({ name: 'values', partitions: PARTITIONS })
  await write(client, 'values', [0, PROCESSED])
  await runWorker(options, caughtUp)
  await write(client, 'latest-by-key-changelog', [PROCESSED, RECORDS])
  await rm(options.stateDir, { recursive: true })
}

async function measure(directory: string, bootstrap: string): Promise<void> {
  const events = new Events()
  const stateDir = join(directory, 'state')
  const snapshots = { to: join(directory, 'snapshots'), every: '12h' } as const
  const options: RunOptions = { bootstrap: [bootstrap], stateDir, log: events.log }
  await using client = createClient({ bootstrap: [bootstrap] })
  await fill(client, options)
  say(`${RECORDS} records are in the changelog`)

  const whole = await runWorker({ ...options, snapshots }, async (worker) => {
    say('state restored from the changelog')
    while (events.snapshots < PARTITIONS) await sleep(20)
    say(`snapshots made; each task stood still for ${events.longestPauseMs} ms at most`)
    await write(client, 'values', [RECORDS, RECORDS + PROCESSED])
    // The lag stays 0 until the worker has fetched the new records.
    await waitFor('the last key', TIMEOUT_MS, () => check(worker), 200)
    await caughtUp(worker)
  })
  const megabytes = (await sizeOf(stateDir)) / 1e6
  await rm(stateDir, { recursive: true })
  const short = await runWorker({ ...options, snapshots }, check)
  say(`${megabytes.toFixed()} MB of state in ${PARTITIONS} tasks are back after the loss of the disk`)
  const add = bench.record('state-restore', 'Restored from')
  add('A snapshot and the last 1% of the changelog', 'Time', short, 's')
  add('The whole changelog', 'Time', whole, 's')
}

await using cluster = await startCluster(1, ['transaction.state.log.replication.factor=1'])
await measure(cluster.directory, cluster.bootstrap.join())
await bench.finish()
