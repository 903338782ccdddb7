import type { OpenSourceTable, RowChange, SourceTable, SourceVerifier } from '../verifier.ts'
import type { Sides, TopicChange } from './comparison.ts'
import type { KeyVerdict, TableRow } from './round.ts'
import type { Session } from './session.ts'
import { type Conversion, SourceFormat } from './source-format.ts'
import type { StoredRecord, TopicReader } from './topics.ts'

/** A table with the mapping to its topic. */
export interface FollowedTable {
  readonly name: string
  readonly open: OpenSourceTable
  readonly format: SourceFormat
}

export interface SourceDeps {
  readonly verifier: SourceVerifier
  readonly conversion: Conversion
  /** Opens a reader for the topics that `named` lists. */
  readonly openTopics: (named: ReadonlyMap<string, unknown>) => TopicReader
  /** The table to repair. Without it, all tables are compared. */
  readonly repaired?: string
  /** Selects the keys to compare. By default, all are compared. */
  readonly wants?: ((key: string) => boolean) | undefined
  /** For each topic that other source connectors write to, the name of one of those connectors. */
  readonly foreignTopics: ReadonlyMap<string, string>
}

/** The two sides of a source's verification: its tables, and the topics that it writes them to. */
export class SourceSides implements Sides {
  readonly copy = 'topic'
  readonly wantsNewColumns: boolean
  readonly followed = new Map<string, FollowedTable>()
  private readonly session: Session
  private readonly verifier: SourceVerifier
  private readonly repaired: string | undefined
  private readonly wants: SourceDeps['wants']
  private readonly topics: TopicReader
  private readonly names: string[] = []
  private readonly byTopic = new Map<string, FollowedTable>()
  private readonly problems = new Map<string, string>()
  private readonly withKeyless = new Set<string>()
  /** The name of a table that could not be opened, and whose topic is therefore unknown. */
  unopened: string | null = null

  private constructor(session: Session, { verifier, openTopics, repaired, wants }: SourceDeps) {
    this.session = session
    this.verifier = verifier
    this.repaired = repaired
    this.wants = wants
    this.wantsNewColumns = repaired !== undefined
    this.topics = openTopics(this.byTopic)
  }

  static async of(session: Session, deps: SourceDeps): Promise<SourceSides> {
    const sides = new SourceSides(session, deps)
    // Wait for any running snapshot, because the topics are incomplete until it finishes. Ignore the result: if the
    // connector is stalled, the comparison reports that later.
    await sides.topicsCaughtUp()
    const { compared = [], others = [] } = Object.groupBy(await deps.verifier.tables(), ({ name }) =>
      name === (sides.repaired ?? name) ? 'compared' : 'others',
    )
    for (const table of compared) await sides.add(table, deps)
    // Only transformations can send the rows of another table to the same topic.
    if (sides.followed.values().some(({ format }) => format.isRouted))
      for (const table of others) await sides.add(table, deps)
    return sides
  }

  tables(): readonly string[] {
    return this.names
  }

  tableProblem(table: string): string | null {
    return this.problems.get(table) ?? null
  }

  async tablesCaughtUp(): Promise<string | null> {
    return this.session.await(await this.verifier.visibility())
  }

  async topicsCaughtUp(): Promise<string | null> {
    return this.session.awaitConnector(await this.verifier.delivery(this.repaired))
  }

  async *records(): AsyncGenerator<readonly TopicChange[]> {
    for await (const records of this.topics.read()) {
      const changes: TopicChange[] = []
      for (const record of records) {
        const { name, format } = this.byTopic.get(record.topic) as FollowedTable
        if (this.problems.has(name)) continue
        const change = await format.toChange(record).catch((error: unknown) => this.unreadable(name, record, error))
        if (change === 'unwanted') continue
        if (change?.change.kind === 'truncate') this.withKeyless.delete(name)
        if (change === null) this.withKeyless.add(name)
        else if (this.repaired === undefined) changes.push({ ...change, at: this.topics.recordPosition(record) })
        else changes.push({ ...change, change: alone(change.change), at: this.topics.recordPosition(record) })
      }
      yield changes
    }
  }

  async *rows(table: string, wants: (key: string) => boolean): AsyncGenerator<readonly TableRow[]> {
    const { open, format } = this.followed.get(table) as FollowedTable
    const isWanted = (key: string): boolean => this.wants?.(key) !== false && wants(key)
    try {
      for await (const rows of open.rows()) {
        this.session.step(`reading ${table}`)
        this.session.counts.rows += rows.length
        const made: TableRow[] = []
        for (const { record, place } of rows) {
          const row = await format.toKeyedRow(record, isWanted)
          if (row !== null) made.push({ key: row.key, row: row.row, place })
        }
        yield made
      }
    } catch (error) {
      this.problems.set(table, this.session.describeError(error))
    }
  }

  uncertaintyReason({ table, verdict, version }: KeyVerdict): string | null {
    const { format } = this.followed.get(table) as FollowedTable
    if (verdict.kind === 'onlyInTopic' && this.unopened !== null && format.isRouted)
      return `only the topic has the rows, but they may be those of ${this.unopened}, which could not be read`
    if (verdict.kind === 'onlyInTopic' && !format.hasDeletions)
      return 'only the topic has the rows, but the settings of the connector leave out deletions'
    if (verdict.kind !== 'onlyInTable' || version !== null) return null
    if (this.topics.shortened.has(format.topic)) return 'the topic has no record, but its oldest records were deleted'
    return this.withKeyless.has(table) ? 'the topic has no record with the key, but records without a key' : null
  }

  /** Whether something other than compaction has deleted the oldest records of a table's topic. */
  isShortened({ format }: FollowedTable): boolean {
    return this.topics.shortened.has(format.topic)
  }

  hasKeylessRows(table: string): boolean {
    return this.withKeyless.has(table)
  }

  private async add(table: SourceTable, { conversion, foreignTopics, repaired }: SourceDeps): Promise<void> {
    const { name } = table
    this.session.step(`looking at ${name}`)
    const isCompared = name === (repaired ?? name)
    if (isCompared) this.names.push(name)
    try {
      const open = await table.open().catch((error: unknown) => {
        this.unopened = name
        throw error
      })
      const format = await SourceFormat.of(name, open, { ...conversion, forms: this.verifier, wants: this.wants })
      // Refuse a topic shared with another connector, whose rows would look surplus and be removed by a repair.
      const writer = foreignTopics.get(format.topic)
      if (writer !== undefined) throw new Error(`it shares the topic ${format.topic} with the connector ${writer}`)
      const other = this.byTopic.get(format.topic)
      for (const tableName of other === undefined ? [] : [name, other.name])
        this.problems.set(tableName, `it shares the topic ${format.topic} with another table`)
      if (!isCompared) return
      this.followed.set(name, { name, open, format })
      this.byTopic.set(format.topic, { name, open, format })
    } catch (error) {
      this.problems.set(name, this.session.describeError(error))
    }
  }

  private unreadable(table: string, { topic, partition, offset }: StoredRecord, error: unknown): null {
    const reason = this.session.describeError(error)
    this.problems.set(table, `offset ${offset} of ${topic}-${partition} cannot be read: ${reason}`)
    return null
  }
}

/** Makes a placeholder differ from the large value that it stands for, whose record compaction will remove. */
function alone(change: RowChange): RowChange {
  if (change.kind !== 'write' || !change.row.cells.includes(false)) return change
  return { ...change, row: { ...change.row, cells: change.row.cells.map((cell) => (cell === false ? '' : cell)) } }
}
