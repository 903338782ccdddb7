import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Mix } from '@millrace/chaos'
import { type Client, text } from '@millrace/client'
import { until, waitFor } from '../../harness/cluster/cluster-view.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { step } from '../../harness/trial/schedules.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import { nodeCommand } from '../../harness/trial/worker-process.ts'
import { writeShopInput } from './shop-input.ts'

/** How long the application may stall. */
const STANDSTILL_MS = 180_000
/** Brokers need these settings, so that a topic survives a kill. */
const SETTINGS = [
  'default.replication.factor=3',
  'min.insync.replicas=2',
  'num.partitions=4',
  'offsets.topic.num.partitions=5',
  'transaction.state.log.num.partitions=5',
]

/** Runs the application of `worker-program.ts` twice: undisturbed, and with kills that are spread over its input. */
export function streamsFaults({ records, kills }: { readonly records: number; readonly kills: number }): Scenario {
  return async (stage) => {
    const { draw } = stage
    const { client } = await stage.open(prepareCluster(3, SETTINGS))
    const orders = await writeShopInput(client, { records, seed: stage.seed })
    const calm = await startApplication(stage, 'undisturbed', orders)
    const calmSeconds = await calm.finish()
    const disturbed = await startApplication(stage, 'disturbed', orders)
    async function* schedule(): AsyncGenerator<Mix> {
      for (let kill = 1; kill <= kills; kill++) {
        await awaitCommits(client, 'disturbed', (2 * orders * kill) / (kills + 1))
        const victim = draw.chance(50) ? { workers: [draw.between(2, 3)] } : { nodes: [draw.between(1, 3)] }
        yield step({ kind: 'kill', ...victim, forMs: draw.between(200, 3_200) })
      }
    }
    return {
      progress: () => orders + disturbed.counts.size,
      schedule: schedule(),
      async check() {
        const seconds = await disturbed.finish()
        const [a, b] = [calm.counts, disturbed.counts]
        const different = [...new Set([...a.keys(), ...b.keys()])].filter((result) => a.get(result) !== b.get(result))
        stage.report({
          different: different.map((result) => `${result}: ${a.get(result) ?? 0} and ${b.get(result) ?? 0} times`),
        })
        return { orders, results: a.size, calmSeconds, seconds }
      },
    }
  }
}

interface Application {
  /** The number of occurrences of each committed result. */
  readonly counts: ReadonlyMap<string, number>
  /** Waits for all results, stops the workers, and returns the seconds that they took. */
  finish(): Promise<number>
}

async function startApplication(stage: Stage, name: string, orders: number): Promise<Application> {
  const { directory = '', bootstrap = [] } = stage.cluster ?? {}
  const client = stage.connect()
  const topics = [`${name}-windows`, `${name}-pairs`]
  await client.admin.createTopics(topics.map((topic) => ({ name: topic })))
  const counts = new Map<string, number>()
  let [counted, pairs] = [0, 0]
  stage.follow(client.consumer({ assign: topics.map((topic) => ({ topic })), value: text }), ({ value }) => {
    counts.set(String(value), (counts.get(String(value)) ?? 0) + 1)
    const { n } = JSON.parse(String(value)) as { readonly n?: number }
    if (n === undefined) pairs++
    else counted += n
  })
  const startedMs = Date.now()
  const command = nodeCommand(
    join(import.meta.dirname, 'worker-program.ts'),
    name,
    join(directory, name),
    bootstrap.join(),
  )
  const workers = [await stage.startWorker(command), await stage.startWorker(command)]
  async function finish(): Promise<number> {
    await stage.attempt('stalled', awaitCommits(client, name, 2 * orders))
    await stage.attempt(
      'stalled',
      until('all results', STANDSTILL_MS, () => counted >= orders && pairs >= orders),
    )
    const seconds = Math.round((Date.now() - startedMs) / 1000)
    // Stop the workers gracefully and keep reading, to catch any surplus results that they flush.
    await Promise.all(workers.map((worker) => worker.stop()))
    await sleep(1_000)
    const found = `${name}: the windows have counted ${counted} of ${orders} orders, and ${pairs} are joined`
    stage.expect(counted === orders && pairs === orders, 'wrong-total', found)
    return seconds
  }
  return { counts, finish }
}

/** Resolves when the application has committed this many input records. Rejects if it stalls. */
async function awaitCommits({ admin }: Client, name: string, goal: number): Promise<void> {
  for (let done = 0; done < goal;) {
    const before = done
    const readNews = async (): Promise<number | null> => {
      const input = (await admin.groups.offsets(name)).filter(({ topic }) => topic === 'orders' || topic === 'payments')
      const now = input.reduce((sum, { offset }) => sum + offset, 0)
      return now === before ? null : now
    }
    done = await waitFor(`${name}, with ${before} records committed`, STANDSTILL_MS, readNews, 50)
  }
}
