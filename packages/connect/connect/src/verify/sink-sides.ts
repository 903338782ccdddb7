import type { ConsumedRecord } from '@millrace/client'
import type { SinkOffset } from '../record.ts'
import type { ConversionDeps } from '../tasks/conversion-deps.ts'
import { transformed } from '../transforms/chain.ts'
import type { SinkChange, SinkVerifier } from '../verifier.ts'
import type { Sides, TopicChange } from './comparison.ts'
import type { KeyVerdict, TableRow } from './round.ts'
import type { Session } from './session.ts'
import { Topics, type TopicsDeps } from './topics.ts'

export interface SinkDeps extends Pick<TopicsDeps, 'clients'> {
  readonly verifier: SinkVerifier
  readonly conversion: ConversionDeps
  readonly group: string
  /** The sink's topics. Empty if it uses `topics.regex`. */
  readonly topics: readonly string[]
  readonly reads: (topic: string) => boolean
}

/** The two sides of a sink's verification: its topics, and the tables that it writes them to. */
export class SinkSides implements Sides {
  readonly copy = 'table'
  private readonly session: Session
  private readonly deps: SinkDeps
  private readonly topics: Topics
  private readonly topicsOfTables = new Map<string, Set<string>>()
  private readonly withRecords = new Set<string>()
  private readonly problems = new Map<string, string>()
  /** For each partition, the offset after the last record that affects a table. */
  private readonly ends = new Map<number, SinkOffset>()
  /** For each partition, the last record whose effect on a table is unknown. */
  private readonly unread = new Map<number, SinkOffset>()

  constructor(session: Session, deps: SinkDeps) {
    this.session = session
    this.deps = deps
    this.topics = new Topics({ session, clients: deps.clients }, deps.reads, () => deps.topics)
  }

  tables(): readonly string[] {
    return [...new Set([...this.topicsOfTables.keys(), ...this.problems.keys(), ...this.emptied()])]
  }

  tableProblem(table: string): string | null {
    return this.problems.get(table) ?? (this.topicsOfTables.has(table) ? null : 'all its records were deleted')
  }

  tablesCaughtUp(): Promise<string | null> {
    return this.session.awaitConnector(async () => {
      const committed = await this.deps.clients.admin.admin.groups.offsets(this.deps.group)
      const offsets = new Map(committed.map(({ topic, partition, offset }) => [`${topic} ${partition}`, offset]))
      let behind = 0
      for (const { topic, partition, offset } of this.ends.values())
        behind += Math.max(0, offset - (offsets.get(`${topic} ${partition}`) ?? 0))
      return behind === 0 ? null : `the connector is ${behind} offsets behind`
    })
  }

  /** There is nothing to wait for, because a sink's tables are never ahead of its topics. */
  topicsCaughtUp(): Promise<null> {
    return Promise.resolve(null)
  }

  async *records(): AsyncGenerator<readonly TopicChange[]> {
    for await (const records of this.topics.read()) {
      const changes: TopicChange[] = []
      for (const record of records) {
        const { topic, partition, offset } = record
        this.withRecords.add(topic)
        const at = this.topics.recordPosition(record)
        for (const change of await this.changesOf(record).catch((error: unknown) => this.failed(record, error))) {
          if (change.kind === 'unknown') {
            if (!this.problems.has(change.table)) this.problems.set(change.table, change.reason)
            continue
          }
          this.topicsOfTables.set(change.table, (this.topicsOfTables.get(change.table) ?? new Set()).add(topic))
          this.ends.set(at.stream, { topic, partition, offset: offset + 1 })
          changes.push({ change, at })
        }
      }
      yield changes
    }
  }

  async *rows(table: string): AsyncGenerator<readonly TableRow[]> {
    try {
      for await (const rows of this.deps.verifier.rows(table)) {
        this.session.step(`reading ${table}`)
        this.session.counts.rows += rows.length
        yield rows
      }
    } catch (error) {
      this.problems.set(table, this.session.describeError(error))
    }
  }

  uncertaintyReason({ table, version }: KeyVerdict): string | null {
    const topics = [...(this.topicsOfTables.get(table) ?? [])]
    if (version === null && topics.some((topic) => this.topics.shortened.has(topic)))
      return 'the topic has no record, but its oldest records were deleted'
    const unread = version === null ? [...this.unread.values()] : [this.unread.get(version.stream)]
    if (
      unread.some(
        (position) =>
          position !== undefined && topics.includes(position.topic) && position.offset > (version?.offset ?? -1),
      )
    )
      return 'the rows may come from records that cannot be read now'
    return this.deps.verifier.doubtOf?.(table) ?? null
  }

  /**
   * Returns the topics whose records have all been deleted. Without a record, there is no way to find a topic's target
   * table, so the report names the topic instead.
   */
  private emptied(): readonly string[] {
    return [...this.topics.shortened].filter((topic) => !this.withRecords.has(topic)).map((topic) => `topic ${topic}`)
  }

  private async changesOf(record: ConsumedRecord): Promise<readonly SinkChange[]> {
    const { converters, transforms } = this.deps.conversion
    const { topic, partition, offset, timestamp } = record
    const key = await converters.key.decode(topic, record.key, record.headers)
    const value = await converters.value.decode(topic, record.value, record.headers)
    const headers = []
    for (const header of record.headers)
      headers.push({ key: header.key, ...(await converters.header.decode(topic, header.value)) })
    const source = { topic, partition }
    const made = transformed(transforms, { topic, partition, offset, timestamp, key, value, headers, source })
    return made === null ? [] : this.deps.verifier.changesOf(made)
  }

  /**
   * Handles a record that the verification cannot convert, by marking its effect on the table as unknown. The sink may
   * have stored the record anyway, for example with earlier settings.
   */
  private failed(record: ConsumedRecord, error: unknown): readonly SinkChange[] {
    const { topic, partition, offset } = record
    this.unread.set(this.topics.recordPosition(record).stream, { topic, partition, offset })
    const reason = `offset ${offset} of partition ${partition} cannot be stored: ${this.session.describeError(error)}`
    if ((error as { readonly retriable?: boolean }).retriable === true) throw error
    return [{ kind: 'unknown', table: `topic ${topic}`, reason }]
  }
}
