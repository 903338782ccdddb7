import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Mix, ownCluster } from '@millrace/chaos'
import { startServer } from '@millrace/test-servers'
import { connect, type DatabaseName, queryOnce } from '../../harness/databases/connection.ts'
import { startSmallCluster } from '../../harness/databases/small-cluster.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { custom } from '../../harness/trial/schedules.ts'
import { type Draw, seededDraw, pick } from './dialect.ts'
import { keepEvidence } from './evidence.ts'
import { Counts } from './journal.ts'
import { ApplicationRun } from './application-run.ts'
import { drawServerSettings, openMysql } from './mysql.ts'
import { openPostgres } from './postgres.ts'
import { Workers } from './workers.ts'

export type Disturbance = 'kills of a worker' | 'pauses of a worker' | 'crashes of the database'

export interface ApplicationsOptions {
  /** The number of applications in a round, whose connectors share the workers, and the number of its acts. */
  readonly applications: number
  readonly acts: number
  /** No act begins after this time, except the first. */
  readonly forMs: number
  readonly database: DatabaseName
  readonly workers: number
  readonly checkout?: string | undefined
  /** Whether a table is also indexed in OpenSearch. */
  readonly hasSearch?: boolean
  /** The possible faults. Each act (a period of work followed by a comparison) has one or two. */
  readonly disturbances: readonly Disturbance[]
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

/** Runs rounds of applications. An application leaves its round once its copies differ from its source. */
export function randomApplications(options: ApplicationsOptions): Scenario {
  return async (stage) => {
    const { database, scale, checkout } = options
    const { cleanup } = stage
    const server = cleanup.use(await startServer(database))
    const search = cleanup.use(options.hasSearch === true ? await startServer('opensearch') : null)
    const cluster = cleanup.use(await startSmallCluster())
    const logs = cleanup.adopt(mkdtempSync(join(tmpdir(), 'random-applications-')), (path) =>
      rmSync(path, { recursive: true }),
    )
    const workers = cleanup.use(await Workers.create(cluster, { count: options.workers, directory: logs, checkout }))
    const counts = new Counts()
    const shared = { workers, client: cluster.client, counts, scale, searchUrl: search?.settings['ENDPOINT'] ?? null }
    const endMs = Date.now() + options.forMs
    let runs: readonly ApplicationRun[] = []
    let serverSettings: string | null = null

    async function configureServer(): Promise<void> {
      if (serverSettings !== null) await queryOnce(await connect(database, server), serverSettings)
    }

    async function* playRound(first: number): AsyncGenerator<Mix> {
      const [draw, isExact] = [seededDraw(first, 'round'), first % 2 === 0]
      stage.say(`round with --seed ${first}: sources write ${isExact ? 'exactly' : 'at least'} once`)
      serverSettings = database === 'postgres' ? null : drawServerSettings(database, draw)
      await configureServer()
      const beginnings = Array.from({ length: options.applications }, async (_, at) => {
        const [seed, name] = [first + at, `seed_${first + at}`]
        const world = await (database === 'postgres' ? openPostgres(server, name) : openMysql(database, server, name))
        const run = await ApplicationRun.begin({ ...shared, seed, world })
        run.journal.write(`-- round ${first}; exactly once: ${isExact}; ${serverSettings ?? ''}`)
        return run
      })
      ;[runs] = await Promise.all([Promise.all(beginnings), workers.start({ isExact })])
      counts.add('applications', runs.length)
      for (let act = 1; act === 1 || (act <= options.acts && runs.length > 0 && Date.now() < endMs); act++) {
        let isCalm = false
        const period = { steps: options.steps, isCalm: () => isCalm || stage.signal.aborted }
        const working = runs.map((run) => run.work(period).then(() => [], describeError))
        for (let left = 1 + draw(2 * scale); left > 0; left--) yield await drawDisturbance(draw)
        isCalm = true
        const areEqual = await Promise.all(runs.map(async (run, at) => judge(run, (await working[at]) ?? [])))
        // Restart crashed workers, so that the round can continue.
        if (workers.crashes().length > 0) await workers.start({ isExact })
        await Promise.all(runs.filter((_, at) => !areEqual[at]).map((run) => run.close()))
        runs = runs.filter((_, at) => areEqual[at])
      }
      await Promise.all(runs.map((run) => run.close()))
    }

    async function drawDisturbance(draw: Draw): Promise<Mix> {
      await sleep(draw(MAX_CALM_MS))
      const [kind, worker] = [pick(draw, options.disturbances), pick(draw, workers.all)]
      const name = kind.endsWith('worker') ? `${kind}: worker ${worker.process.id}` : kind
      return custom(name, async () => {
        for (const { journal } of runs) journal.write(`-- ${name}: one begins`)
        if (kind === 'crashes of the database') await crashDatabase(runs)
        else {
          // The sinks are usually idle, so two in three signals follow a stall, to arrive during a write.
          const releases = draw(3) === 0 ? [] : await Promise.all(runs.map((run) => run.stallSink()))
          if (releases.length > 0) await sleep(STALL_MS * scale)
          const signal =
            kind === 'kills of a worker' ? workers.kill(worker) : workers.pause(worker, 5_000 + draw(10_000))
          await Promise.all([signal, ...releases.map((release) => release())])
        }
        for (const { journal } of runs) journal.write(`-- ${name}: it has ended`)
        counts.add(kind)
        return true
      })
    }

    /** Kills the server once all applications are between two statements. */
    async function crashDatabase([run, ...others]: readonly ApplicationRun[]): Promise<void> {
      if (run !== undefined) return run.outage(() => crashDatabase(others))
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
      await keepEvidence(run, { directory, faults, logs })
      stage.report({ [`differences, see ${directory}`]: faults.map((fault) => fault.slice(0, 300)) })
      return false
    }

    async function* schedule(): AsyncGenerator<Mix> {
      for (let { seed } = stage; seed === stage.seed || Date.now() < endMs; seed += options.applications)
        yield* playRound(seed)
    }

    return {
      environment: await ownCluster({ bootstrap: cluster.bootstrap }),
      // The start of the servers counts as the first operation.
      progress: () => [...counts.values()].reduce((all, count) => all + count, 1),
      schedule: schedule(),
      check: async () => Object.fromEntries([...counts].toSorted(([a], [b]) => a.localeCompare(b))),
    }
  }
}

function describeError(error: unknown): string[] {
  return [`error: ${String(error)}`]
}
