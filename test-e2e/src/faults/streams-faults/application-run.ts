// Runs the application of `worker-program.ts` on a cluster, and kills its workers and the brokers meanwhile.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '@millrace/chaos'
import type { Client } from '@millrace/client'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { pauseAfter } from '../../harness/cluster/pacing.ts'
import { SupervisedProcess } from '../../harness/cluster/supervised-process.ts'
import { Results } from './results.ts'

const PROGRAM = fileURLToPath(new URL('worker-program.ts', import.meta.url))
const WORKERS = 2
/** How long the application may stall. */
const STANDSTILL_MS = 180_000

/** Brokers need these settings, so that a topic survives a kill. */
export const SETTINGS = [
  'default.replication.factor=3',
  'min.insync.replicas=2',
  'num.partitions=4',
  'offsets.topic.num.partitions=5',
  'transaction.state.log.num.partitions=5',
]

export interface ApplicationRun {
  readonly name: string
  readonly cluster: Cluster
  readonly client: Client
  /** The number of orders, which make up half of the input records. */
  readonly orders: number
  readonly kills: number
  readonly seed: number
  readonly say: (text: string) => void
}

export interface Outcome {
  readonly results: Results
  readonly seconds: number
  /** How often a worker has crashed. */
  readonly crashes: number
}

/** Runs the application until all results have arrived. Kills are spread evenly over the input. */
export async function runApplication(run: ApplicationRun): Promise<Outcome> {
  const { name, cluster, client, orders, kills } = run
  const directory = join(cluster.directory, name)
  mkdirSync(directory)
  const workers = Array.from({ length: WORKERS }, (_, at) => {
    const args = [PROGRAM, name, join(directory, 'state'), cluster.bootstrap.join()]
    return new SupervisedProcess(args, join(directory, `worker-${at + 1}.err`))
  })
  const topics = ['windows', 'pairs'].map((kind) => ({ name: `${name}-${kind}` }))
  await client.admin.createTopics(topics)
  const results = new Results(client, name)
  const startedMs = Date.now()
  try {
    for (const worker of workers) worker.start()
    const chance = seededRandom(run.seed)
    for (let kill = 1; kill <= kills; kill++) {
      await progress(run, kill / (kills + 1))
      await killOne(run, workers, chance)
    }
    await progress(run, 1)
    await waitFor('all results', STANDSTILL_MS, () =>
      results.counted >= orders && results.pairs >= orders ? true : null,
    ).catch((error: Error) => run.say(`${error.message}: ${results.counted} and ${results.pairs} of ${orders} orders`))
    const seconds = (Date.now() - startedMs) / 1000
    // Stop the workers gracefully and keep reading, to catch any surplus results that they flush.
    await Promise.all(workers.map((worker) => worker.stop('SIGTERM')))
    await sleep(1_000)
    return { results, seconds, crashes: workers.reduce((sum, { crashes }) => sum + crashes, 0) }
  } finally {
    await Promise.all(workers.map((worker) => worker.stop()))
    await results.close()
  }
}

/** Resolves when the application has committed this fraction of its input. */
async function progress({ client, name, orders }: ApplicationRun, part: number): Promise<void> {
  let last = -1
  let movedMs = Date.now()
  for (;;) {
    const polledMs = performance.now()
    const offsets = await client.admin.groups.offsets(name).catch(() => [])
    const input = offsets.filter(({ topic }) => topic === 'orders' || topic === 'payments')
    const done = input.reduce((sum, { offset }) => sum + offset, 0)
    if (done >= part * 2 * orders) return
    if (done !== last) movedMs = Date.now()
    last = done
    if (Date.now() - movedMs > STANDSTILL_MS)
      throw new Error(`${name} is stalled: ${done} of ${2 * orders} records are committed`)
    await pauseAfter(polledMs, 50)
  }
}

async function killOne(
  { cluster, say }: ApplicationRun,
  workers: readonly SupervisedProcess[],
  chance: () => number,
): Promise<void> {
  const downMs = Math.round(200 + chance() * 3_000)
  const isWorker = chance() < 0.5
  const number = 1 + Math.floor(chance() * (isWorker ? workers.length : cluster.nodes.length))
  say(`killing ${isWorker ? 'worker' : 'broker'} ${number} for ${(downMs / 1000).toFixed(1)} s`)
  if (isWorker) {
    const worker = workers[number - 1]
    await worker?.stop()
    await sleep(downMs)
    worker?.start()
    return
  }
  const broker = cluster.node(number)
  await broker.kill('SIGKILL')
  await sleep(downMs)
  await broker.start()
}
