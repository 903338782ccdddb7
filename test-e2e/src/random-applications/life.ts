import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import type { KillableWorker } from '../cluster/killable-worker.ts'
import { Application, TOPICS } from './application.ts'
import { type Draw, pick, type World } from './dialect.ts'
import { differences, missingNotes, Replay } from './replay.ts'

/** How long topics may get no record before they are complete. A worker may need several attempts, with pauses that grow. */
const PATIENCE_MS = 100_000
const LOOK_MS = 300
/** A reader that gets nothing for so long has all records. */
const QUIET_MS = 5_000

/** What a connector is told while the application works. */
const ORDERS = ['pause', 'resume', 'stop', 'restart', 'configure'] as const

/** Settings that change nothing in what topics finally have. */
const HABITS: readonly Readonly<Record<string, string>>[] = [
  {},
  { 'heartbeat.interval.ms': '100' },
  { 'provide.transaction.metadata': 'true' },
  { 'producer.override.linger.ms': '50' },
]

/** What a life has found. */
export interface Outcome {
  readonly seed: number
  readonly faults: readonly string[]
  readonly statements: number
  readonly records: number
  readonly journal: readonly string[]
}

export interface LifeOptions {
  readonly seed: number
  readonly world: World
  readonly worker: KillableWorker
  readonly client: Client
  readonly draw: Draw
}

/** An application with a database of its own, and the connector that reads it. */
export class Life {
  private readonly options: LifeOptions
  private readonly application: Application
  private readonly replay: Replay

  private constructor(options: LifeOptions) {
    const { draw, world } = options
    this.options = options
    this.application = new Application(world.dialect, world.sessions, draw)
    this.replay = this.replayed()
  }

  static async begin(options: LifeOptions): Promise<Life> {
    const { client, world } = options
    for (const name of TOPICS) await client.admin.createTopic({ name: world.topicOf(name), partitions: 1 })
    const life = new Life(options)
    await life.application.prepare()
    return life
  }

  /** Writes at random, while the connector is told to do this and that. */
  async work(steps: number): Promise<void> {
    const { application } = this
    const { draw } = this.options
    const start = pick(draw, [0, draw(steps / 2)])
    const pauseMs = pick(draw, [20, 60, 120])
    const orderShare = pick(draw, [0, 2, 8])
    for (let step = 0; step < steps; step++) {
      if (step === start) await this.configure()
      else if (step > start && draw(100) < orderShare) await this.order()
      await application.step()
      if (draw(2) === 0) await sleep(draw(pauseMs))
    }
    await application.finish()
    await this.configure()
    await this.ask('PUT', '/resume')
  }

  /** Waits until the topics have what the tables have. */
  async judge(): Promise<Outcome> {
    const faults = await this.compared()
    const { lines: journal, statements, refused } = this.application.journal
    return {
      seed: this.options.seed,
      faults: [...refused, ...faults],
      statements,
      records: this.replay.records,
      journal,
    }
  }

  async close(): Promise<void> {
    const { client, world } = this.options
    await this.ask('DELETE', '')
    await this.replay.close()
    await client.admin.deleteTopics(TOPICS.map((name) => world.topicOf(name)))
    await world.close()
  }

  private replayed(): Replay {
    const { client, world } = this.options
    return new Replay(
      client,
      TOPICS.map((name) => world.topicOf(name)),
    )
  }

  private get name(): string {
    return this.options.world.connector['topic.prefix'] ?? ''
  }

  private ask(method: string, path: string, body?: object): Promise<unknown> {
    this.application.journal.lines.push(`      -- ${method} ${path}`)
    return this.options.worker.ask(method, `/connectors/${this.name}${path}`, body)
  }

  private async configure(): Promise<void> {
    const fixed = {
      'skipped.operations': 'none',
      'binary.handling.mode': 'hex',
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': 'false',
      'value.converter.decimal.format': 'NUMERIC',
      'value.converter.replace.null.with.default': 'false',
    }
    await this.ask('PUT', '/config', { ...this.options.world.connector, ...fixed, ...pick(this.options.draw, HABITS) })
  }

  private async order(): Promise<void> {
    const order = pick(this.options.draw, ORDERS)
    if (order === 'configure') await this.configure()
    else if (order === 'restart') await this.ask('POST', '/restart?includeTasks=true')
    else await this.ask('PUT', `/${order}`)
  }

  private async compared(): Promise<readonly string[]> {
    let last = { records: -1, timeMs: 0 }
    for (;;) {
      const { records } = this.replay
      if (records > last.records) last = { records, timeMs: Date.now() }
      const faults = await this.faults(this.replay)
      if (faults.length === 0) return []
      if (Date.now() > last.timeMs + PATIENCE_MS) return [...faults, ...(await this.state())]
      await sleep(LOOK_MS)
    }
  }

  /** What the connector waits for, perhaps, and whether the records are in the topics after all. */
  private async state(): Promise<readonly string[]> {
    const second = this.replayed()
    for (let read = -1; second.records > read;) {
      read = second.records
      await sleep(QUIET_MS)
    }
    const faults = await this.faults(second)
    await second.close()
    const transactions = await this.options.client.admin.transactions.list()
    const open = transactions.filter(({ state }) => !/^(Empty|Complete)/.test(state))
    return [
      `a second reader of the topics: ${second.records} records instead of ${this.replay.records}, and ${faults.length} differences`,
      `the connector: ${JSON.stringify(await this.ask('GET', '/status'))}`,
      `transactions: ${JSON.stringify(open)}`,
    ]
  }

  private async faults(replay: Replay): Promise<readonly string[]> {
    const { world } = this.options
    const faults = [...(await missingNotes(world, replay))]
    for (const table of this.application.tables.values()) faults.push(...(await differences(world, table, replay)))
    return faults
  }
}
