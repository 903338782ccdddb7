import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startServer, type TestServer } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { connect, type DatabaseName, queryOnce } from '../../harness/databases/connection.ts'
import { startSmallCluster } from '../../harness/databases/small-cluster.ts'
import { type Draw, drawOf, pick, type World } from './dialect.ts'
import { keepEvidence } from './evidence.ts'
import { Counts } from './journal.ts'
import { Life } from './life.ts'
import { drawServerSettings, openMysql } from './mysql.ts'
import { openPostgres } from './postgres.ts'
import { Workers } from './workers.ts'

export type Disturbance = 'kills of a worker' | 'pauses of a worker' | 'crashes of the database'

export interface Plan {
  readonly database: DatabaseName
  readonly workers: number
  readonly checkout?: string | undefined
  /** Each act has one or two of these. */
  readonly disturbances: readonly Disturbance[]
  /** An act has at least this many steps, and ends with a comparison. */
  readonly steps: number
  /** Multiplies the sizes of tables and transactions, and the pauses; at most 1. */
  readonly scale: number
  /** How long a difference must stay the same before it counts. */
  readonly stableMs: number
  /** Gets a directory for each application with a difference. */
  readonly out: string
}

/** What all rounds have in common. */
export interface Stage {
  readonly plan: Plan
  readonly server: TestServer
  readonly cluster: TestCluster
  readonly workers: Workers
  readonly logs: string
  readonly counts: Counts
}

/** Starts a database server and a cluster, and ends them and the workers afterwards. */
export async function withStage<T>(plan: Plan, use: (stage: Stage) => Promise<T>): Promise<T> {
  await using server = await startServer(plan.database)
  await using cluster = await startSmallCluster()
  const logs = mkdtempSync(join(tmpdir(), 'random-applications-'))
  const workers = await Workers.create(cluster, { count: plan.workers, folder: logs, checkout: plan.checkout })
  try {
    return await use({ plan, server, cluster, workers, logs, counts: new Counts() })
  } finally {
    await workers.close()
    rmSync(logs, { recursive: true })
  }
}

/** What the comparison after an act has found. */
export interface Outcome {
  readonly seed: number
  readonly records: number
  readonly faults: readonly string[]
  /** The directory that explains the faults. */
  readonly evidence: string | null
}

const MAX_CALM_MS = 10_000
const STALL_MS = 4_000

/** Several applications at once, whose connectors share the workers. An application with a difference leaves the round. */
export class Round {
  readonly isExact: boolean
  /** What has disturbed the last act. */
  disturbances: Disturbance[] = []
  private readonly stage: Stage
  private readonly draw: Draw
  private readonly serverSettings: string | null
  private lives: readonly Life[] = []

  private constructor(stage: Stage, seed: number) {
    const { database } = stage.plan
    this.stage = stage
    this.draw = drawOf(seed, 'round')
    this.isExact = seed % 2 === 0
    this.serverSettings = database === 'postgres' ? null : drawServerSettings(database, this.draw)
  }

  static async begin(stage: Stage, seeds: readonly number[]): Promise<Round> {
    const { cluster, counts, plan, workers } = stage
    const round = new Round(stage, seeds[0] ?? 0)
    await round.configureServer()
    const begin = async (seed: number): Promise<Life> => {
      const world = await open(stage, `seed_${seed}`)
      const life = await Life.begin({ seed, world, workers, client: cluster.client, counts, scale: plan.scale })
      life.journal.write(`-- round ${seeds[0]}; exactly once: ${round.isExact}; ${round.serverSettings ?? ''}`)
      return life
    }
    const [lives] = await Promise.all([Promise.all(seeds.map(begin)), workers.start(round)])
    round.lives = lives
    counts.add('applications', seeds.length)
    return round
  }

  get isOver(): boolean {
    return this.lives.length === 0
  }

  /** The applications work while something is disturbed. Then everything must become equal. */
  async act(): Promise<readonly Outcome[]> {
    const { lives } = this
    let isCalm = false
    const disturbing = this.disturb().finally(() => (isCalm = true))
    const shift = { steps: this.stage.plan.steps, isCalm: () => isCalm }
    const outcomes = await Promise.all(lives.map((life) => this.judge(life, [life.work(shift), disturbing])))
    const failed = lives.filter((_, at) => outcomes[at]?.evidence !== null)
    this.lives = lives.filter((life) => !failed.includes(life))
    // Without its workers the round cannot continue.
    if (this.stage.workers.crashes().length > 0) await this.stage.workers.start(this)
    await Promise.all(failed.map((life) => life.close()))
    return outcomes
  }

  async close(): Promise<void> {
    await Promise.all(this.lives.map((life) => life.close()))
  }

  private async judge(life: Life, activities: readonly Promise<void>[]): Promise<Outcome> {
    const { counts, logs, plan, workers } = this.stage
    const results = await Promise.allSettled(activities)
    const faults = results.flatMap((one) => (one.status === 'rejected' ? `error: ${String(one.reason)}` : []))
    faults.push(...workers.crashes())
    const compare = (): Promise<readonly string[]> =>
      life.judge(plan.stableMs).catch((error: unknown) => [`error: ${String(error)}`])
    const all = faults.length > 0 ? faults : await compare()
    counts.add('comparisons')
    const { seed } = life.options
    const evidence = all.length === 0 ? null : resolve(plan.out, `${plan.database}-${seed}`)
    if (evidence !== null) await keepEvidence(life, { folder: evidence, faults: all, logs })
    return { seed, records: life.replay.records, faults: all, evidence }
  }

  private async disturb(): Promise<void> {
    const { draw } = this
    const { counts, plan, workers } = this.stage
    this.disturbances = Array.from({ length: 1 + draw(2 * plan.scale) }, () => pick(draw, plan.disturbances))
    for (const disturbance of this.disturbances) {
      await sleep(draw(MAX_CALM_MS))
      const worker = pick(draw, workers.processes)
      const tell = (text: string): void => this.lives.forEach(({ journal }) => journal.write(`-- ${text}`))
      tell(`${disturbance}: one begins${disturbance.endsWith('worker') ? `, of worker ${worker.id}` : ''}`)
      if (disturbance === 'kills of a worker') await this.amidWrites(() => workers.kill(worker))
      else if (disturbance === 'pauses of a worker')
        await this.amidWrites(() => workers.pause(worker, 5_000 + draw(10_000)))
      else await this.crashDatabase(this.lives)
      tell(`${disturbance}: it has ended`)
      counts.add(disturbance)
    }
  }

  /** Sinks are idle most of the time. So they are often held up until a worker has got its signal. */
  private async amidWrites(signal: () => Promise<void>): Promise<void> {
    if (this.draw(3) === 0) return signal()
    const releases = await Promise.all(this.lives.map((life) => life.stallSink()))
    await sleep(STALL_MS * this.stage.plan.scale)
    await Promise.all([signal(), ...releases.map((release) => release())])
  }

  /** Kills the server once all applications are between two statements. */
  private async crashDatabase([life, ...others]: readonly Life[]): Promise<void> {
    if (life !== undefined) return life.outage(() => this.crashDatabase(others))
    await this.stage.server.kill()
    await this.stage.server.start()
    await this.configureServer()
  }

  private async configureServer(): Promise<void> {
    if (this.serverSettings === null) return
    const sql = await connect(this.stage.plan.database, this.stage.server)
    await queryOnce(sql, this.serverSettings)
  }
}

function open({ plan: { database }, server }: Stage, name: string): Promise<World> {
  return database === 'postgres' ? openPostgres(server, name) : openMysql(database, server, name)
}
