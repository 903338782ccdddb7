import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startServer, type TestServer } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { connect, type DatabaseName, queryOnce } from '../../harness/databases/connection.ts'
import { startSmallCluster } from '../../harness/databases/small-cluster.ts'
import { type Draw, seededDraw, pick, type World } from './dialect.ts'
import { keepEvidence } from './evidence.ts'
import { Counts } from './journal.ts'
import { ApplicationRun } from './application-run.ts'
import { drawServerSettings, openMysql } from './mysql.ts'
import { openPostgres } from './postgres.ts'
import { Workers } from './workers.ts'

export type Disturbance = 'kills of a worker' | 'pauses of a worker' | 'crashes of the database'

export interface Plan {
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

export interface RoundDeps {
  readonly plan: Plan
  readonly server: TestServer
  readonly searchUrl: string | null
  readonly cluster: TestCluster
  readonly workers: Workers
  readonly logs: string
  readonly counts: Counts
}

/** Runs `use` with a database server and a cluster, then stops them and the workers. */
export async function withStage<T>(plan: Plan, use: (deps: RoundDeps) => Promise<T>): Promise<T> {
  await using server = await startServer(plan.database)
  await using search = plan.hasSearch === true ? await startServer('opensearch') : null
  const searchUrl = search?.settings['ENDPOINT'] ?? null
  await using cluster = await startSmallCluster()
  const logs = mkdtempSync(join(tmpdir(), 'random-applications-'))
  const workers = await Workers.create(cluster, { count: plan.workers, directory: logs, checkout: plan.checkout })
  try {
    return await use({ plan, server, searchUrl, cluster, workers, logs, counts: new Counts() })
  } finally {
    await workers.close()
    rmSync(logs, { recursive: true })
  }
}

/** The result of comparing one application's data. */
export interface Outcome {
  readonly seed: number
  readonly records: number
  readonly faults: readonly string[]
  /** The directory with diagnostic files for the problems found, or null if there were no problems. */
  readonly evidence: string | null
}

const MAX_CALM_MS = 10_000
const STALL_MS = 4_000

/**
 * Runs several applications whose connectors share the same workers. An application is removed from the round once its
 * copies differ from its source.
 */
export class Round {
  readonly isExact: boolean
  /** The faults injected during the last call of `act`. */
  disturbances: Disturbance[] = []
  private readonly deps: RoundDeps
  private readonly draw: Draw
  private readonly serverSettings: string | null
  private runs: readonly ApplicationRun[] = []

  private constructor(deps: RoundDeps, seed: number) {
    const { database } = deps.plan
    this.deps = deps
    this.draw = seededDraw(seed, 'round')
    this.isExact = seed % 2 === 0
    this.serverSettings = database === 'postgres' ? null : drawServerSettings(database, this.draw)
  }

  static async begin(deps: RoundDeps, seeds: readonly number[]): Promise<Round> {
    const { cluster, counts, plan, workers } = deps
    const round = new Round(deps, seeds[0] ?? 0)
    await round.configureServer()
    const begin = async (seed: number): Promise<ApplicationRun> => {
      const world = await open(deps, `seed_${seed}`)
      const run = await ApplicationRun.begin({
        seed,
        world,
        workers,
        client: cluster.client,
        counts,
        scale: plan.scale,
        searchUrl: deps.searchUrl,
      })
      run.journal.write(`-- round ${seeds[0]}; exactly once: ${round.isExact}; ${round.serverSettings ?? ''}`)
      return run
    }
    const [runs] = await Promise.all([Promise.all(seeds.map(begin)), workers.start(round)])
    round.runs = runs
    counts.add('applications', seeds.length)
    return round
  }

  get isOver(): boolean {
    return this.runs.length === 0
  }

  /** Runs the applications under faults, then checks that the topics and target tables converge to their sources. */
  async act(): Promise<readonly Outcome[]> {
    const { runs } = this
    let isCalm = false
    const disturbing = this.disturb().finally(() => (isCalm = true))
    const shift = { steps: this.deps.plan.steps, isCalm: () => isCalm }
    const outcomes = await Promise.all(runs.map((run) => this.judge(run, [run.work(shift), disturbing])))
    const failed = runs.filter((_, at) => outcomes[at]?.evidence !== null)
    this.runs = runs.filter((run) => !failed.includes(run))
    // Restart crashed workers, so that the round can continue.
    if (this.deps.workers.crashes().length > 0) await this.deps.workers.start(this)
    await Promise.all(failed.map((run) => run.close()))
    return outcomes
  }

  async close(): Promise<void> {
    await Promise.all(this.runs.map((run) => run.close()))
  }

  private async judge(run: ApplicationRun, activities: readonly Promise<void>[]): Promise<Outcome> {
    const { counts, logs, plan, workers } = this.deps
    const results = await Promise.allSettled(activities)
    const faults = results.flatMap((result) => (result.status === 'rejected' ? `error: ${String(result.reason)}` : []))
    faults.push(...workers.crashes())
    const compare = (): Promise<readonly string[]> =>
      run.judge(plan.stableMs).catch((error: unknown) => [`error: ${String(error)}`])
    const all = faults.length > 0 ? faults : await compare()
    counts.add('comparisons')
    const { seed } = run.options
    const evidence = all.length === 0 ? null : resolve(plan.out, `${plan.database}-${seed}`)
    if (evidence !== null) await keepEvidence(run, { directory: evidence, faults: all, logs })
    return { seed, records: run.replay.records, faults: all, evidence }
  }

  private async disturb(): Promise<void> {
    const { draw } = this
    const { counts, plan, workers } = this.deps
    this.disturbances = Array.from({ length: 1 + draw(2 * plan.scale) }, () => pick(draw, plan.disturbances))
    for (const disturbance of this.disturbances) {
      await sleep(draw(MAX_CALM_MS))
      const worker = pick(draw, workers.processes)
      const log = (text: string): void => this.runs.forEach(({ journal }) => journal.write(`-- ${text}`))
      log(`${disturbance}: one begins${disturbance.endsWith('worker') ? `, of worker ${worker.id}` : ''}`)
      if (disturbance === 'kills of a worker') await this.amidWrites(() => workers.kill(worker))
      else if (disturbance === 'pauses of a worker')
        await this.amidWrites(() => workers.pause(worker, 5_000 + draw(10_000)))
      else await this.crashDatabase(this.runs)
      log(`${disturbance}: it has ended`)
      counts.add(disturbance)
    }
  }

  /**
   * Sends a signal to a worker. The sinks are usually idle, so in two of three cases they are stalled beforehand, to
   * make the signal arrive during a write.
   */
  private async amidWrites(signal: () => Promise<void>): Promise<void> {
    if (this.draw(3) === 0) return signal()
    const releases = await Promise.all(this.runs.map((run) => run.stallSink()))
    await sleep(STALL_MS * this.deps.plan.scale)
    await Promise.all([signal(), ...releases.map((release) => release())])
  }

  /** Kills the server once all applications are between two statements. */
  private async crashDatabase([run, ...others]: readonly ApplicationRun[]): Promise<void> {
    if (run !== undefined) return run.outage(() => this.crashDatabase(others))
    await this.deps.server.kill()
    await this.deps.server.start()
    await this.configureServer()
  }

  private async configureServer(): Promise<void> {
    if (this.serverSettings === null) return
    const sql = await connect(this.deps.plan.database, this.deps.server)
    await queryOnce(sql, this.serverSettings)
  }
}

function open({ plan: { database }, server }: RoundDeps, name: string): Promise<World> {
  return database === 'postgres' ? openPostgres(server, name) : openMysql(database, server, name)
}
