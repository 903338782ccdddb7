// Drives one seed: rounds of random steps, each followed by a comparison.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Properties, SourcePosition } from '../../../../packages/connect/connect/src/index.ts'
import { Connector } from './connector.ts'
import type { Copy } from './copy.ts'
import {
  type Database,
  type Dialect,
  insert,
  isPlain,
  type Replica,
  type Session,
  type Step,
  topicNames,
} from './dialect.ts'
import { MARKERS, type Model, PARTITION_SUFFIX, SIGNALS, type Table } from './model.ts'
import { Fault, Oracle } from './oracle.ts'
import { drawSettings } from './settings.ts'
import { COMMON_STEPS, drawTable, fill, TRAFFIC } from './steps.ts'
import { Topics } from './topics.ts'

const ROUNDS = 3
const PREFIX = 't'
const CRASH_MS = 2_000
/** More rows than the harness buffers, so that a snapshot waits for the topics in the middle of the table. */
const BULK_IDS = Array.from({ length: 1_300 }, (_, at) => 1_000 + at)

export interface AdministratorDeps {
  readonly dialect: Dialect
  readonly model: Model
  readonly database: Database
  readonly copy: Copy
  readonly patienceMs: number
  readonly note: (line: string) => void
  readonly count: (what: string) => void
}

export class Administrator implements Session {
  readonly model: Model
  readonly database: Database
  readonly note: (line: string) => void
  readonly connector: Connector
  readonly oracle: Oracle
  private readonly count: (what: string) => void
  private readonly topics: Topics
  private readonly steps: readonly Step[]
  private readonly drawnSettings: Record<string, string>
  private readonly hasBulk: boolean
  private readonly listKind: 'include' | 'exclude'
  /** The tables whose first read is known to be over, so that an interruption cannot make it start again. */
  private readonly settled = new Set<string>()
  private tablesAtStart = ''
  private isLogLost = false

  constructor({ dialect, model, database, copy, patienceMs, note, count }: AdministratorDeps) {
    this.model = model
    this.database = database
    this.note = note
    this.count = count
    this.topics = new Topics(model, database, copy)
    this.connector = new Connector(database, this.topics, note)
    const { topics, connector } = this
    this.oracle = new Oracle({ model, database, topics, connector, quietMs: dialect.quietMs, patienceMs })
    this.hasBulk = model.oneIn(5)
    this.listKind = model.pick(['include', 'exclude'])
    this.drawnSettings = drawSettings(model, database, this.hasBulk)
    this.topics.mayLackRows = this.readsNoRows
    // Each seed uses few kinds of steps, so that they meet often, and many tables see only harmless ones.
    const harmfulOdds = model.pick([3, 6, 6, Infinity])
    this.steps = [...COMMON_STEPS, ...dialect.steps, ...this.connectorSteps()].filter(({ isHarmful }) =>
      isHarmful ? harmfulOdds < Infinity && model.oneIn(harmfulOdds) : model.oneIn(3),
    )
  }

  get settings(): Properties {
    const { model, database, listKind } = this
    // A list has one pattern that always matches a table, because the status would name the tables of any other.
    const names = listKind === 'include' ? model.capturedNames : ['_.*', ...model.excluded]
    return {
      ...database.settings,
      ...this.drawnSettings,
      'topic.prefix': PREFIX,
      [`table.${listKind}.list`]: `${database.schema}[.](${names.join('|')})(${PARTITION_SUFFIX})?`,
    }
  }

  readonly run = async (...statements: readonly string[]): Promise<void> => {
    for (const statement of statements) {
      this.note(`  ${statement.slice(0, 1_000)}`)
      await this.database.query(statement)
    }
  }

  readonly migrate = async (...statements: readonly string[]): Promise<void> => {
    const { model, database } = this
    if (database.hasTransactionalDdl && model.oneIn(2)) return this.run(statements.join('; '))
    for (const [at, statement] of statements.entries()) {
      if (at > 0 && model.oneIn(8)) await this.wait()
      await this.run(statement)
    }
  }

  async stop({ forgetsPosition } = { forgetsPosition: false }): Promise<void> {
    const { connector } = this
    await this.end('stop')
    if (!forgetsPosition) return
    this.announce('reset only the position')
    connector.offsets = connector.offsets.filter(({ sourcePartition }) => Object.keys(sourcePartition).length > 1)
  }

  editOffsets(edit: (offsets: readonly SourcePosition[]) => readonly SourcePosition[]): void {
    this.announce('edit the offsets')
    this.connector.offsets = edit(this.connector.offsets)
    if (this.connector.offsets.length === 0) this.noteLostOffsets()
  }

  /** Whether the connector manages its own PostgreSQL publications. */
  private get addsTables(): boolean {
    return 'slot.name' in this.settings && !('publication.autocreate.mode' in this.settings)
  }

  private noteLostOffsets(): void {
    const { model } = this
    this.topics.mayOverlap = true
    // PostgreSQL's slot shows that the connector has run before, and only a comparison tells what the topics have.
    if (this.addsTables) for (const name of model.capturedNames) model.allow('repair', name)
  }

  settle(names: readonly string[]): void {
    for (const name of names) this.settled.add(name)
  }

  async interruptFirstSnapshot(): Promise<void> {
    await this.resetOffsets()
    await this.database.loseLog()
    await this.startAndKill()
  }

  async startAndCrash(): Promise<void> {
    this.connector.isCommitLate = true
    await this.start()
    await sleep(CRASH_MS)
    await this.end('kill')
  }

  async failSnapshot(name: string, settings: Properties): Promise<void> {
    await this.oracle.compare()
    await this.end('stop')
    this.announce('start with settings that reject a row')
    await this.connector.start({ ...this.settings, ...settings })
    await this.signal(name)
    await this.oracle.catchUp()
    await sleep(CRASH_MS)
    await this.end('stop')
    await this.run(`INSERT INTO ${SIGNALS} VALUES ('signal ${this.model.next()}', 'stop-snapshot', '{}')`)
  }

  /** Throws a `Fault` if the connector breaks a promise. */
  async work(): Promise<void> {
    await this.setUp()
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = this.model.draw(3, 8); left > 0; left--) {
        await this.disturb()
        await this.takeStep()
      }
      if (round === 1 && this.database.replica !== null) await this.failOver(this.database.replica)
      await this.check()
    }
  }

  get readsNoRows(): boolean {
    return this.drawnSettings['snapshot.mode'] === 'no_data'
  }

  private async setUp(): Promise<void> {
    const { model, database } = this
    await this.run(
      'CREATE TABLE _migrations (id integer PRIMARY KEY)',
      `CREATE TABLE ${MARKERS} (id integer PRIMARY KEY)`,
      `CREATE TABLE ${SIGNALS} (id varchar(64) PRIMARY KEY, type varchar(32), data varchar(2048))`,
      ...[MARKERS, SIGNALS].flatMap((name) => database.publish(name)),
    )
    for (let left = 3; left > 0; left--) {
      const table = drawTable(this) as Table
      await this.run(...database.create(table), ...database.publish(table.name))
      if (this.readsNoRows) continue
      await this.run(fill(this, table))
      if (left === 1 && model.oneIn(2)) model.excluded.add(table.name)
    }
    if (!this.readsNoRows && model.oneIn(3)) model.excluded.add(model.nextName ?? '')
    const bulk = this.hasBulk && !this.readsNoRows ? model.tables.find(isPlain) : undefined
    if (bulk !== undefined) await this.run(insert(model, bulk, BULK_IDS))
    if (!this.readsNoRows && model.oneIn(4)) return
    await this.check()
    if (this.readsNoRows) for (const table of model.tables) await this.run(fill(this, table))
  }

  private async takeStep(): Promise<void> {
    const { model } = this
    const table = model.pick(model.tables) as Table
    const step = model.pick(this.steps.filter((each) => each.fits?.(table, this) ?? true)) ?? TRAFFIC
    for (const each of [...(model.oneIn(2) ? [TRAFFIC] : []), step, ...(model.oneIn(3) ? [TRAFFIC] : [])]) {
      this.note(`${each.name}:`)
      this.count(`step: ${each.name}`)
      await each.run(table, this)
    }
  }

  /** Replaces the server. A lagging replica lacks changes that the connector may have delivered. */
  private async failOver(replica: Replica): Promise<void> {
    const { model, connector } = this
    const [isLagging, table] = [model.oneIn(2), model.pick(model.tables) as Table]
    if (isLagging) {
      this.interruptFirstReads()
      await replica.catchUp()
      await TRAFFIC.run(table, this)
      if (connector.isRunning) await this.oracle.catchUp()
    }
    await this.end(model.oneIn(2) && !connector.isCommitLate ? 'stop' : 'kill')
    if (!isLagging) await replica.catchUp()
    this.announce(`fail over to a ${isLagging ? 'lagging' : 'current'} replica`)
    // After a restart, the connector cannot know whether it has delivered changes that the new server lacks.
    for (const name of model.capturedNames) model.allow('repair', name)
    if (!(await replica.promote()) || isLagging) this.noteLostLog()
    await TRAFFIC.run(table, this)
  }

  private noteLostLog(): void {
    // Without an offset, the connector cannot tell this from its first start.
    if (this.connector.offsets.length === 0) this.topics.clear()
    this.model.harm(...this.model.capturedNames.map((name) => ({ name })))
    this.isLogLost = true
  }

  private async wait(): Promise<void> {
    const ms = this.model.draw(100, 1_500)
    this.note(`  -- wait ${ms} ms`)
    await sleep(ms)
  }

  /** Sometimes starts, stops or kills the connector. */
  private async disturb(): Promise<void> {
    const { model, connector } = this
    const choice = model.draw(1, 12)
    if (!connector.isRunning) {
      if (choice <= 3) await this.start()
      else if (choice === 4) await this.startAndKill()
    } else if (choice <= 2) await this.end(choice === 1 && !connector.isCommitLate ? 'stop' : 'kill')
    else if (choice === 3) {
      this.announce('hold back offset commits')
      connector.isCommitLate = true
    } else if (choice <= 5) await this.wait()
    else if (choice === 6 && model.oneIn(2)) await this.disconnect()
  }

  private announce(action: string): void {
    this.note(action.toUpperCase())
    this.count(`connector: ${action}`)
    this.topics.annotate(action)
  }

  private async start(maxRecords?: number, operation?: string): Promise<void> {
    this.announce('start')
    if (this.drawnSettings['snapshot.mode'] === 'always') this.topics.mayOverlap = true
    this.tablesAtStart = this.tableVersions
    await this.connector.start(this.settings, maxRecords, operation)
  }

  /** Changes whenever a table is created or renamed. */
  private get tableVersions(): string {
    return topicNames(this).join()
  }

  async startAndKill(operation?: string): Promise<void> {
    this.connector.isCommitLate = this.model.oneIn(3)
    await this.start(this.model.draw(1, 8), operation)
    await this.connector.untilWritten(2_000)
    await this.end('kill')
  }

  private async end(how: 'stop' | 'kill'): Promise<void> {
    const { connector } = this
    if (!connector.isRunning) return
    await connector.end(how)
    this.announce(how)
    if (how === 'kill') this.topics.mayRepeat = true
    if (connector.offsets.length === 0) this.noteLostOffsets()
    this.interruptFirstReads()
  }

  private async disconnect(): Promise<void> {
    this.announce('break the connections')
    this.interruptFirstReads()
    await this.database.disconnect()
  }

  private interruptFirstReads(): void {
    if (this.settled.size === 0) this.topics.mayOverlap = true
    for (const name of topicNames(this).filter((one) => !this.settled.has(one))) {
      this.model.allow('reread', name)
      // Without the offsets of that read, the connector cannot tell its own publication entry from that of a user.
      if (this.addsTables) this.model.allow('repair', name)
    }
  }

  /** Starts over with empty topics, because no connector can know what they held before. */
  private async resetOffsets(): Promise<void> {
    await this.end('stop')
    this.announce('reset the offsets and empty the topics')
    this.connector.offsets = []
    this.topics.clear()
    this.topics.mayLackRows = false
    if (this.readsNoRows) delete this.drawnSettings['snapshot.mode']
    this.noteLostOffsets()
    this.settled.clear()
  }

  private connectorSteps(): readonly Step[] {
    const { model } = this
    const steps: readonly Omit<Step, 'isHarmful'>[] = [
      { name: 'reset the offsets', run: () => this.resetOffsets() },
      {
        name: 'include or exclude a table',
        fits: () => !this.readsNoRows,
        run: async (table) => {
          const { name } = model.tables.find((each) => model.excluded.has(each.name)) ?? table
          await this.end('stop')
          if (!model.excluded.delete(name)) model.excluded.add(name)
          // The next start reads all rows of a table that was never captured.
          const isRead = this.drawnSettings['snapshot.mode'] === 'always' && !model.excluded.has(name)
          if (isRead) model.allow('reread', name)
          else model.harm({ name })
          this.note(`  -- ${name} is now ${model.excluded.has(name) ? 'excluded' : 'included'}`)
        },
      },
      {
        name: 'lose the log',
        run: async (table) => {
          await this.end('stop')
          await TRAFFIC.run(table, this)
          await this.database.loseLog()
          this.noteLostLog()
        },
      },
      {
        name: 'request a snapshot',
        fits: ({ name }) => !model.hasDefaults && this.settled.has(name),
        run: ({ name }) => this.signal(name),
      },
    ]
    return steps.map((step) => ({ ...step, isHarmful: true }))
  }

  private async signal(name: string): Promise<void> {
    const data = JSON.stringify({ 'data-collections': [`${this.database.schema}.${name}`] })
    this.model.allow('reread', name)
    await this.run(`INSERT INTO ${SIGNALS} VALUES ('signal ${this.model.next()}', 'execute-snapshot', '${data}')`)
  }

  async check(): Promise<void> {
    const { connector, database } = this
    if (database.needsRestartForNewTables && this.tablesAtStart !== this.tableVersions) await this.end('stop')
    if (!connector.isRunning) await this.start()
    connector.isCommitLate = false
    this.announce('compare')
    const comparisons = await this.oracle.compare()
    if (connector.failure !== null) return this.recover(connector.failure)
    this.isLogLost = this.topics.mayRepeat = this.topics.mayOverlap = false
    for (const { name, rows } of comparisons) {
      this.count('comparison: exact')
      if (rows.length > 0) this.settled.add(name)
    }
  }

  /** Accepts a failed task only if its log was lost and its settings forbid a new snapshot, and follows its advice. */
  private async recover(failure: string): Promise<void> {
    const isForbidden = 'snapshot.mode' in this.drawnSettings
    if (!this.isLogLost || !isForbidden || !failure.includes('when_needed')) throw new Fault('failed task', failure)
    this.count('stop: the source, because its log is lost and snapshot.mode forbids a new snapshot')
    await this.end('stop')
    this.announce('remove snapshot.mode')
    delete this.drawnSettings['snapshot.mode']
    await this.check()
  }
}
