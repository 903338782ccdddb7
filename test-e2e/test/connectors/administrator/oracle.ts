// Judges a connector only by its records, its offsets, its status and its failure.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Connector } from './connector.ts'
import { type Database, type Row, topicNames, type Waits } from './dialect.ts'
import { MARKERS, type Model, SIGNALS } from './model.ts'
import type { Topics } from './topics.ts'

const POLL_MS = 100
const MARKER_MS = 400
/** A connector that is still writing records after this many times the patience will never finish. */
const MAX_PATIENCES = 4

/** A violation of what the connector promises. */
export class Fault extends Error {
  readonly kind: string

  constructor(kind: string, detail: string) {
    super(`${kind}: ${detail}`)
    this.kind = kind
  }
}

export interface Comparison {
  readonly name: string
  readonly rows: readonly Row[]
  readonly difference: string | null
  /** Whether the status or the task's error names the table. */
  readonly isNamed: boolean
}

interface OracleDeps {
  readonly model: Model
  readonly database: Database
  readonly topics: Topics
  readonly connector: Connector
  readonly quietMs: number
  /** How long a fault must last without any progress before it is reported. */
  readonly patienceMs: number
}

export class Oracle implements Waits {
  private readonly deps: OracleDeps
  private markers = 0

  constructor(deps: OracleDeps) {
    this.deps = deps
  }

  /**
   * Waits until the connector has caught up and come to rest, and compares each captured table with its topic and its
   * JDBC copy. Throws a `Fault` that outlasts the patience. If the task fails, this returns at once and leaves the
   * judgment to the caller.
   */
  async compare(): Promise<readonly Comparison[]> {
    const { database, topics, connector, quietMs, patienceMs } = this.deps
    const tables = new Map<string, readonly Row[]>()
    for (const name of topicNames(this.deps))
      tables.set(name, await database.query(`SELECT * FROM ${name} ORDER BY id`))
    const endMs = performance.now() + MAX_PATIENCES * patienceMs
    for (let last = { state: '', sinceMs: 0 }; performance.now() < endMs; await sleep(MARKER_MS)) {
      await this.catchUp()
      const comparisons = Array.from(tables, ([name, rows]) => this.compareTable(name, rows))
      for (const [name, what] of topics.needless) throw this.fault('needless reread', name, what)
      if (connector.failure !== null) return comparisons
      this.checkStatus(comparisons)
      // A repair that has begun or advanced is progress too, although it may have nothing to write.
      const repair = /; comparing .*/.exec(connector.status)?.[0] ?? ''
      const state = `${topics.count} ${repair} ${comparisons.map(({ isNamed }) => isNamed).join()}`
      if (state !== last.state) last = { state, sinceMs: performance.now() }
      const fault = this.findFault(comparisons) ?? (await this.findLeftover())
      if (performance.now() - last.sinceMs < (fault === null ? quietMs : patienceMs)) continue
      if (fault !== null) throw fault
      for (const [name, rows] of tables) {
        const difference = await topics.jdbcDifference(name, rows)
        if (difference !== null) throw this.fault('wrong copy', name, difference)
      }
      return comparisons
    }
    throw new Fault('no rest', 'the records or the status keep changing, although the database does not')
  }

  private compareTable(name: string, rows: readonly Row[]): Comparison {
    return { name, rows, difference: this.deps.topics.difference(name, rows), isNamed: this.isNamed(name) }
  }

  private isNamed(name: string): boolean {
    const { database, connector } = this.deps
    return new RegExp(`\\b${database.schema}\\.${name}(?!\\w)`).test(connector.failure ?? connector.status)
  }

  private findFault(comparisons: readonly Comparison[]): Fault | null {
    for (const { name, difference, isNamed } of comparisons) {
      if (difference !== null) return this.fault(isNamed ? 'not repaired' : 'silent difference', name, difference)
      if (isNamed) return this.fault('lasting status', name, 'it is named although its topic is equal')
    }
    return null
  }

  /** Throws if the connector repairs a table to which nothing harmful has happened. */
  private checkStatus(comparisons: readonly Comparison[]): void {
    const { model, connector, database } = this.deps
    const repairing = /repairing the topic of ([^;]+)/.exec(connector.status)?.[1]?.split(', ') ?? []
    const names = [...comparisons.map(({ name }) => name), ...model.plainPartitions, MARKERS, SIGNALS]
    const innocent = names.find(
      (name) => repairing.includes(`${database.schema}.${name}`) && !model.allows('repair', name),
    )
    if (innocent !== undefined) throw this.fault('needless repair', innocent, 'nothing harmful happened to it')
  }

  private async findLeftover(): Promise<Fault | null> {
    const leftover = await this.deps.database.findLeftover?.(this.deps.connector.committed)
    return leftover === undefined ? null : new Fault('growing offsets', leftover)
  }

  private fault(kind: string, name: string, detail: string): Fault {
    return new Fault(kind, `${name}: ${detail}\n  topic: ${this.deps.topics.historyOf(name)}`)
  }

  async untilCopied(names: readonly string[]): Promise<void> {
    const { database, topics, patienceMs } = this.deps
    const endMs = performance.now() + MAX_PATIENCES * patienceMs
    for (const name of names) {
      const rows = await database.query(`SELECT * FROM ${name}`)
      while (topics.difference(name, rows) !== null) {
        if (performance.now() > endMs) throw this.fault('stall', name, 'its rows do not arrive')
        await sleep(POLL_MS)
      }
    }
  }

  async untilAccepted(statement: string): Promise<void> {
    const { database, patienceMs } = this.deps
    for (const endMs = performance.now() + patienceMs; ; await sleep(POLL_MS))
      try {
        return void (await database.query(statement))
      } catch (error) {
        if (performance.now() > endMs) throw new Fault('rejected write', String(error))
      }
  }

  /** The method writes several markers, because a snapshot can swallow some. */
  async catchUp(): Promise<void> {
    const { database, topics, connector, patienceMs } = this.deps
    const first = this.markers + 1
    const endMs = performance.now() + MAX_PATIENCES * patienceMs
    for (let polls = 0; topics.marker < first && connector.failure === null; polls++) {
      if (performance.now() > endMs) throw new Fault('stall', 'the connector does not catch up')
      if (polls % 10 === 0) await database.query(`INSERT INTO ${MARKERS} VALUES (${++this.markers})`)
      await sleep(POLL_MS)
    }
  }
}
