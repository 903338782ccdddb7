import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Mix } from '@millrace/chaos'
import { startServer } from '@millrace/test-servers'
import { range } from '../../harness/batches.ts'
import { until } from '../../harness/cluster/cluster-view.ts'
import { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster, replicatedOn } from '../../harness/cluster/local-cluster.ts'
import { TestBucket } from '../../harness/cluster/test-bucket.ts'
import { connect, type DatabaseName, queryOnce } from '../../harness/databases/connection.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { asWorker, custom, step } from '../../harness/trial/schedules.ts'
import { ApplicationRun } from './application-run.ts'
import { type Draw, seededDraw, pick, type World } from './dialect.ts'
import { keepEvidence } from './evidence.ts'
import { Counts } from './journal.ts'
import { Ledger } from './ledger.ts'
import { drawServerSettings, openMysql } from './mysql.ts'
import { openPostgres } from './postgres.ts'
import { Workers } from './workers.ts'

export const DISTURBANCES = ['worker-kill', 'worker-pause', 'database-kill', 'broker-kill', 's3-kill'] as const
/** What a fault can interrupt in the ledgers: a snapshot, a stream of changes and a multipart upload. */
export const PHASES = ['snapshot', 'stream', 'upload'] as const
type Phase = (typeof PHASES)[number]

/** How often one kind of fault has interrupted each phase in a round. Every fault interrupts a stream. */
type Hits = Record<Phase | 'round', number> & { readonly kind: (typeof DISTURBANCES)[number] }

export interface ApplicationsOptions {
  /** The number of applications in a round, whose connectors share the workers, and the number of its acts. */
  readonly applications: number
  readonly acts: number
  /** No act begins after this time, except the first, and those that `hits` needs. */
  readonly forMs: number
  readonly database: DatabaseName
  readonly nodes: number
  readonly workers: number
  readonly checkout?: string | undefined
  /** Whether a table is also indexed in OpenSearch. */
  readonly hasSearch?: boolean
  /** The possible faults. Each act (a period of work followed by a comparison) has one or two. */
  readonly disturbances: readonly Hits['kind'][]
  /** A round goes on until each kind of fault has interrupted each of `phases` this often. */
  readonly hits: number
  readonly phases: readonly Phase[]
  /** The minimum number of application steps between two comparisons. */
  readonly steps: number
  /** A factor of at most 1 that scales the table sizes, transaction sizes and pauses. */
  readonly scale: number
  /** How long a difference must stay unchanged before it is reported. */
  readonly stableMs: number
  /** The output directory, with a subdirectory for each application that has a difference. */
  readonly out: string
}

const MAX_CALM_MS = 10_000
const STALL_MS = 4_000
const SNAPSHOT_START_MS = 120_000
/** The maximum delay from the start of a snapshot to the fault or the stall. The snapshot outlasts all these waits. */
const MOMENT_MS = 1_500
const UPLOAD_MS = 1_000
/** How long the ledgers keep changing after a fault. */
const AFTERWARDS_MS = 500
/** A round gives up on its hits after this many times as many faults. */
const ATTEMPTS = 3

/** Runs rounds of applications. An application leaves its round once its copies differ from its source. */
export function randomApplications(options: ApplicationsOptions): Scenario {
  return async (stage) => {
    const { database, nodes, scale, checkout, hits, phases } = options
    const { cleanup } = stage
    const server = cleanup.use(await startServer(database))
    const search = cleanup.use(options.hasSearch === true ? await startServer('opensearch') : null)
    const bucket = cleanup.use(await TestBucket.start())
    const settings = [...FEW_INTERNAL_PARTITIONS, ...replicatedOn(nodes), 'group.initial.rebalance.delay.ms=0']
    const { cluster, client } = await stage.open(prepareCluster(nodes, settings))
    const creations = range(options.workers, 1).map((id) => KillableWorker.create(cluster.directory, { id, checkout }))
    const workers = cleanup.use(new Workers({ client, bootstrap: cluster.bootstrap }, await Promise.all(creations)))
    const counts = new Counts()
    const shared = { workers, client, counts, scale, searchUrl: search?.settings['ENDPOINT'] ?? null }
    const endMs = Date.now() + options.forMs
    let runs: readonly ApplicationRun[] = []
    let serverSettings: string | null = null
    let ledgers = 0
    const allHits: Hits[] = []
    const isShort = (row: Hits): boolean => phases.some((phase) => row[phase] < hits)
    const open = (name: string): Promise<World> =>
      database === 'postgres' ? openPostgres(server, name) : openMysql(database, server, name)

    async function configureServer(): Promise<void> {
      if (serverSettings !== null) await queryOnce(await connect(database, server), serverSettings)
    }

    async function* playRound(first: number): AsyncGenerator<Mix> {
      const [draw, isExact] = [seededDraw(first, 'round'), first % 2 === 0]
      stage.say(`round with --seed ${first}: sources write ${isExact ? 'exactly' : 'at least'} once`)
      serverSettings = database === 'postgres' ? null : drawServerSettings(database, draw)
      await configureServer()
      const beginnings = range(options.applications, first).map(async (seed) => {
        const run = await ApplicationRun.begin({ ...shared, seed, world: await open(`seed_${seed}`) })
        run.journal.write(`-- round ${first}; exactly once: ${isExact}; ${serverSettings ?? ''}`)
        return run
      })
      ;[runs] = await Promise.all([Promise.all(beginnings), workers.start({ isExact })])
      counts.add('applications', runs.length)
      const rows = options.disturbances.map((kind) => ({ round: first, kind, snapshot: 0, stream: 0, upload: 0 }))
      allHits.push(...rows)
      const due = (): Hits[] => rows.filter((row) => isShort(row) && row.stream < ATTEMPTS * hits)
      const hasTime = (act: number): boolean => act === 1 || (act <= options.acts && Date.now() < endMs)
      const beginLedger = async (): Promise<Ledger> => {
        const [world, pauseMs] = [await open(`ledger_${++ledgers}`), 50 / scale]
        return Ledger.begin({ ...shared, stage, bucket, isExact, world, pauseMs, draw: seededDraw(first, world.name) })
      }
      let older = await beginLedger()
      for (let act = 1; runs.length > 0 && (hasTime(act) || due().length > 0); act++) {
        using disturbing = new DisposableStack()
        const period = { steps: options.steps, isCalm: () => disturbing.disposed }
        const working = runs.map((run) => run.work(period).then(() => [], describeError))
        // Each ledger is checked after two faults: one during its snapshot, and one while it is streaming.
        for (let left = 1 + draw(2 * scale); left > 0; left--) {
          await sleep(draw(MAX_CALM_MS))
          await older.stream()
          const newer = await beginLedger()
          yield* disturb(pick(draw, due().length > 0 ? due() : rows), newer, draw)
          await Promise.all([newer.tables.stop(), older.finish()])
          older = newer
        }
        disturbing.dispose()
        const areEqual = await Promise.all(runs.map(async (run, at) => judge(run, (await working[at]) ?? [])))
        // Restart crashed workers, so that the round can continue.
        if (workers.crashes().length > 0) await workers.start({ isExact })
        await Promise.all(runs.filter((_, at) => !areEqual[at]).map((run) => run.close()))
        runs = runs.filter((_, at) => areEqual[at])
      }
      await Promise.all([older.finish(), ...runs.map((run) => run.close())])
    }

    async function* disturb(row: Hits, ledger: Ledger, draw: Draw): AsyncGenerator<Mix> {
      const { kind } = row
      /** Waits for a multipart upload, which is in progress about half of the time, and notes what the fault hits. */
      async function aim(): Promise<void> {
        const uploading = until('an upload', UPLOAD_MS, async () => (await bucket.uploadIds()).length > 0, 100)
        row.upload += await uploading.then(() => 1).catch(() => 0)
        if (await ledger.isInSnapshot()) row.snapshot++
        row.stream++
        for (const { journal } of runs) journal.write(`-- ${kind}: it begins`)
      }
      await until('a snapshot', SNAPSHOT_START_MS, () => ledger.isInSnapshot(), 100)
      await sleep(draw(MOMENT_MS))
      if (kind === 'database-kill') yield custom(kind, () => killDatabase(runs, aim).then(() => true))
      else if (kind === 'broker-kill' || kind === 's3-kill') {
        await aim()
        const victim = kind === 's3-kill' ? { workers: [0] } : { nodes: [1 + draw(nodes)] }
        yield step({ kind: 'kill', ...victim, forMs: draw(2_000) })
      } else {
        const worker = pick(draw, workers.all)
        // The sinks are usually idle, so two in three signals follow a stall, to arrive during a write.
        const releases = draw(3) === 0 ? [] : await Promise.all(runs.map((run) => run.stallSink()))
        if (releases.length > 0) await sleep(STALL_MS * scale)
        await aim()
        yield custom(`${kind}: worker ${worker.process.id}`, async () => {
          const signal = kind === 'worker-kill' ? workers.kill(worker) : workers.pause(worker, 5_000 + draw(10_000))
          await Promise.all([signal, ...releases.map((release) => release())])
          return true
        })
      }
      for (const { journal } of runs) journal.write(`-- ${kind}: it has ended`)
      await sleep(AFTERWARDS_MS)
    }

    /** Kills the server once all applications are between two statements. The ledgers are not. */
    async function killDatabase([run, ...others]: readonly ApplicationRun[], aim: () => Promise<void>): Promise<void> {
      if (run !== undefined) return run.outage(() => killDatabase(others, aim))
      await aim()
      await server.kill()
      await server.start()
      await configureServer()
    }

    /** Resolves with whether the topics and the target tables have converged to the source. */
    async function judge(run: ApplicationRun, errors: readonly string[]): Promise<boolean> {
      const known = [...errors, ...workers.crashes()]
      const faults = known.length > 0 ? known : await run.judge(options.stableMs).catch(describeError)
      counts.add('comparisons')
      stage.say(`seed ${run.options.seed}: ${faults.length} differences after ${run.replay.records} records`)
      if (faults.length === 0) return true
      const directory = resolve(options.out, `${database}-${run.options.seed}`)
      await keepEvidence(run, directory, faults)
      stage.report({ [`differences, see ${directory}`]: faults.map((fault) => fault.slice(0, 300)) })
      return false
    }

    async function* schedule(): AsyncGenerator<Mix> {
      for (let { seed } = stage; seed === stage.seed || Date.now() < endMs; seed += options.applications)
        yield* playRound(seed)
    }

    return {
      workers: [asWorker(bucket.server)],
      // The start of the servers counts as the first operation.
      progress: () => [...counts.values()].reduce((all, count) => all + count, 1),
      schedule: schedule(),
      async check() {
        stage.table('faults', allHits)
        const missed = allHits.filter(isShort).map(({ kind }) => kind)
        if (missed.length > 0) throw new Error(`too few faults have hit every phase: ${missed.join(', ')}`)
        return Object.fromEntries([...counts].toSorted(([a], [b]) => a.localeCompare(b)))
      },
    }
  }
}

function describeError(error: unknown): string[] {
  return [`error: ${String(error)}`]
}
