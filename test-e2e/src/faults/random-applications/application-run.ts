import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { Application, ARCHIVE, CAPTURED, WITH_TARGET } from './application.ts'
import { differences } from './comparison.ts'
import { Connectors, topicOf } from './connectors.ts'
import { seededDraw, type Draw, pick, type World } from './dialect.ts'
import { type Counts, Journal } from './journal.ts'
import { Replay } from './replay.ts'
import { SearchIndex } from './search-index.ts'
import { Sessions } from './sessions.ts'
import type { Workers } from './workers.ts'

const POLL_INTERVAL_MS = 500
/**
 * The maximum number of polls between two comparisons of source and target. Comparing is expensive, so the interval
 * grows up to this limit while nothing changes.
 */
const MAX_POLLS_BETWEEN = 16
/**
 * The longest wait for a difference to go away, as a multiple of `stableMs`. New records normally extend the wait, so
 * without this limit an endless stream of records would keep the difference from being reported.
 */
const MAX_STABLE_PERIODS = 6
const SNAPSHOT_LOOKS = 400

export interface ApplicationRunOptions {
  readonly seed: number
  readonly world: World
  readonly workers: Workers
  readonly client: Client
  readonly counts: Counts
  readonly scale: number
  /** The URL of OpenSearch, or null to index nothing. */
  readonly searchUrl: string | null
}

/** How long an application works: at least this many steps, and until the disturbances have ended. */
export interface WorkPeriod {
  readonly steps: number
  readonly isCalm: () => boolean
}

/** An application with its own source and target databases, and the connectors between them. */
export class ApplicationRun {
  readonly options: ApplicationRunOptions
  readonly journal: Journal
  readonly replay: Replay
  readonly sessions: Sessions
  readonly connectors: Connectors
  private readonly application: Application
  private readonly index: SearchIndex | null
  private readonly draw: Draw
  private readonly pauseMs: number
  private isStarted = false
  private hasRaisedLimit = false
  /** Resolves when the current step or outage has ended. */
  private turn: Promise<unknown> = Promise.resolve()

  private constructor(options: ApplicationRunOptions, topics: readonly string[]) {
    const { client, counts, scale, seed, workers, world } = options
    const journal = new Journal(counts)
    const sessions = new Sessions(world, journal)
    const replay = new Replay(client, topics)
    const connectors = new Connectors({ world, workers, replay, journal, draw: seededDraw(seed, 'orders') })
    const draw = seededDraw(seed, 'statements')
    this.application = new Application({ dialect: world.dialect, sessions, journal, connectors, draw, scale })
    this.index = options.searchUrl === null ? null : new SearchIndex(world, workers, options.searchUrl)
    this.options = options
    this.journal = journal
    this.sessions = sessions
    this.replay = replay
    this.connectors = connectors
    this.draw = seededDraw(seed, 'pace')
    this.pauseMs = scale * pick(this.draw, [250, 400])
  }

  static async begin(options: ApplicationRunOptions): Promise<ApplicationRun> {
    const { client, world } = options
    const topics = [...new Set(CAPTURED.map((table) => topicOf(world, table))), `${world.name}.message`]
    await client.admin.createTopics(topics.map((name) => ({ name, partitions: 1 })))
    const run = new ApplicationRun(options, topics)
    await run.application.prepare()
    return run
  }

  /** Writes at random, while the connectors get random administrative requests. */
  async work({ steps, isCalm }: WorkPeriod): Promise<void> {
    const ending = new AbortController()
    const write = async (): Promise<void> => {
      const start = pick(this.draw, [0, this.draw(steps / 4)])
      const oversized = this.draw(steps)
      for (let step = 0; step < steps || !isCalm(); step++) {
        if (step === start && !this.isStarted) await this.inTurn(() => this.start())
        await this.inTurn(() => this.application.step())
        if (step === oversized) await this.inTurn(() => this.application.writeOversized())
        if (step % 10 === 0 && step > oversized) await this.raiseSizeLimit(await this.connectors.failures())
        await sleep(this.draw(this.pauseMs))
      }
      await this.inTurn(() => this.sessions.commitAll())
    }
    await Promise.all([write().finally(() => ending.abort()), this.connectors.operate(ending.signal)])
  }

  /**
   * Runs a database outage while no statement is in flight, so that the application knows exactly what was committed.
   * The application's open transactions are lost.
   */
  outage(during: () => Promise<void>): Promise<void> {
    return this.inTurn(async () => {
      await during()
      await this.sessions.disconnect()
    })
  }

  /**
   * Locks the target tables, as a long migration would, so that the sink stalls with unwritten records. Returns the
   * unlock function.
   */
  async stallSink(): Promise<() => Promise<void>> {
    const { world } = this.options
    const sql = await world.connect('target')
    this.journal.write('-- the target is locked')
    // Continue without the lock if the sink is using the tables.
    await sql.query(world.dialect.lock(WITH_TARGET)).catch(() => undefined)
    return () => sql.close()
  }

  /**
   * Waits until the topics and the target match the source. Returns any differences that stay unchanged for `stableMs`.
   * That period is counted in polls rather than wall time, so it stretches on a busy machine.
   */
  async judge(stableMs: number): Promise<readonly string[]> {
    const { replay, sessions } = this
    const stablePolls = stableMs / POLL_INTERVAL_MS
    let last = { records: replay.records, found: '', look: 0 }
    for (let poll = 0, due = 0; ; poll++) {
      await sleep(POLL_INTERVAL_MS)
      const failures = await this.connectors.failures()
      await this.raiseSizeLimit(failures)
      const isLate = poll >= MAX_STABLE_PERIODS * stablePolls
      if (replay.records > last.records) [last, due] = [{ ...last, records: replay.records, look: poll }, poll + 1]
      if (poll < due && !isLate) continue
      const ofTables = await differences(this.options.world, sessions.tables.values(), replay)
      const found = ofTables.length > 0 ? ofTables : ((await this.index?.differences(replay)) ?? [])
      if (found.join() !== last.found) last = { ...last, found: found.join(), look: poll }
      if (found.length === 0) return sessions.refused
      if (isLate || poll - last.look >= stablePolls) return [...failures, ...sessions.refused, ...found]
      due = poll + Math.min(MAX_POLLS_BETWEEN, 2 + poll - last.look)
    }
  }

  async close(): Promise<void> {
    const { client, counts, world } = this.options
    counts.add('records', this.replay.records)
    await this.connectors.delete()
    if (this.isStarted) await this.index?.delete()
    await this.replay.close()
    await this.sessions.disconnect()
    await world.close()
    const topics = (await client.admin.listTopics()).map(({ name }) => name)
    await client.admin.deleteTopics(topics.filter((name) => name.startsWith(`${world.name}.`)))
  }

  /** Raises the size limit after the source has failed on an oversized row, as an operator would. */
  private async raiseSizeLimit(failures: readonly string[]): Promise<void> {
    const { client, world } = this.options
    if (this.hasRaisedLimit || !failures.some((failure) => failure.includes('max.message.bytes'))) return
    this.hasRaisedLimit = true
    this.journal.event('size limits raised for an oversized row')
    await client.admin.alterTopicConfigs(topicOf(world, ARCHIVE), { 'max.message.bytes': '8000000' })
  }

  private inTurn(action: () => Promise<void>): Promise<void> {
    const done = this.turn.then(action)
    this.turn = done.catch(() => undefined)
    return done
  }

  /**
   * Starts the connectors, and sometimes provokes races with their snapshot. A commit may be delayed so that the
   * snapshot begins in the middle of it. An online schema change may swap tables as soon as the first rows arrive.
   */
  private async start(): Promise<void> {
    const { application, draw, options, replay } = this
    await this.index?.create()
    this.isStarted = true
    const swaps = draw(3) > 0 && (await application.beginCopies())
    if (draw(2) === 0 && options.scale === 1) await options.world.delayCommit()
    this.connectors.create()
    await application.note()
    if (!swaps) return
    for (let poll = 0; poll < SNAPSHOT_LOOKS && replay.records === 0; poll++) await sleep(25)
    await application.cutOver()
  }
}
