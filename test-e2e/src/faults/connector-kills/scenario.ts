import { setTimeout as sleep } from 'node:timers/promises'
import type { Mix } from '@millrace/chaos'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { until } from '../../harness/cluster/cluster-view.ts'
import { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { TestBucket } from '../../harness/cluster/test-bucket.ts'
import type { DatabaseName } from '../../harness/databases/connection.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { asWorker, step } from '../../harness/trial/schedules.ts'
import { Bucket } from './bucket.ts'
import { startDatabase } from './databases.ts'
import { Pipelines } from './pipelines.ts'

/** The processes that can be killed. `database` means all databases of the run. */
export const PARTS = ['worker', 'database', 'broker', 's3'] as const
/** The connector activities that a kill can interrupt: the snapshot, change streaming and multipart uploads. */
export const PHASES = ['snapshot', 'stream', 'upload'] as const

const SETTINGS = [
  ...FEW_INTERNAL_PARTITIONS,
  'group.initial.rebalance.delay.ms=0',
  'offsets.topic.replication.factor=3',
]
const SESSION_MS = 10_000
const START_MS = 120_000
/** The maximum delay from the start of a snapshot to the kill. A snapshot takes more than twice as long. */
const MOMENT_MS = 1_500
const UPLOAD_MS = 1_000
/** How long the rows keep changing after the killed process is back. */
const AFTERWARDS_MS = 500

export interface KillOptions {
  readonly databases: readonly DatabaseName[]
  /** Whether the sources write in transactions, so that duplicates are not allowed. */
  readonly isExact: boolean
  readonly parts: readonly (typeof PARTS)[number][]
  /** How many kills of each part must interrupt each of `phases`. The run gives up after twice as many kills. */
  readonly rounds: number
  readonly phases: readonly (typeof PHASES)[number][]
  /** The pause between two transactions. */
  readonly pauseMs: number
}

/**
 * Kills processes while one set of pipelines is streaming and another is taking its snapshot. Each set is checked after
 * two kills: one during its snapshot, and one while it is streaming.
 */
export function connectorKills(options: KillOptions): Scenario {
  return async (stage) => {
    const { draw, cleanup } = stage
    const { isExact, rounds, phases } = options
    const { cluster, client } = await stage.open(prepareCluster(3, SETTINGS))
    const s3 = cleanup.use(await TestBucket.start())
    const bucket = new Bucket(s3)
    const databases = await Promise.all(options.databases.map(startDatabase))
    const servers = [s3.server, ...databases.map(({ server }) => cleanup.use(server))]
    const worker = cleanup.use(await KillableWorker.create(cluster.directory))
    await worker.configure({ bootstrap: cluster.bootstrap, isExact, sessionMs: SESSION_MS })
    const deps = { ...options, stage, client, worker, bucket, databases, chance: seededRandom(stage.seed) }
    const totals = { changes: 0, repeated: 0 }
    const rows = options.parts.map((killed) => ({ killed, rounds: 0, snapshot: 0, stream: 0, upload: 0 }))
    let older = await Pipelines.begin(deps)

    /** Waits for a snapshot and, if possible, for a multipart upload, which is in progress about half of the time. */
    async function awaitMoment(newer: Pipelines, row: (typeof rows)[number]): Promise<void> {
      await until('a snapshot', START_MS, () => newer.areInSnapshot(), 100)
      await sleep(draw.between(0, MOMENT_MS))
      await until('an upload', UPLOAD_MS, () => bucket.hasUploads(), 100).then(
        () => row.upload++,
        () => {},
      )
      if (await newer.areInSnapshot()) row.snapshot++
      row.stream++
    }

    async function* schedule(): AsyncGenerator<Mix> {
      for (const row of rows)
        for (; phases.some((phase) => row[phase] < rounds) && row.rounds < 2 * rounds; row.rounds++) {
          await older.stream()
          const newer = await Pipelines.begin(deps)
          await awaitMoment(newer, row)
          const workers = { worker: [0], s3: [1], database: databases.map((_, at) => at + 2), broker: [] }[row.killed]
          const nodes = row.killed === 'broker' ? [draw.between(1, 3)] : []
          yield step({ kind: 'kill', workers, nodes, forMs: draw.between(0, 1_000 * (1 + nodes.length)) })
          await sleep(AFTERWARDS_MS)
          await Promise.all([newer.stop(), older.finish(totals)])
          older = newer
        }
    }

    return {
      workers: [worker.process, ...servers.map(asWorker)],
      progress: () => totals.changes + older.read,
      schedule: schedule(),
      async check() {
        await older.finish(totals)
        stage.table('kills', rows)
        const missed = rows.filter((row) => phases.some((phase) => row[phase] < rounds)).map(({ killed }) => killed)
        if (missed.length > 0) throw new Error(`too few kills of ${missed.join(', ')} have hit every phase`)
        return { sources: isExact ? 'exactly once' : 'at least once', ...totals }
      },
    }
  }
}
