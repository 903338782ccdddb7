import {
  AFTER_GAP,
  type ChangeEvents,
  selectOverride,
  snapshotFilter,
  type TableStates,
  writesTruncates,
} from '@millrace/cdc'
import type { SourceContext, SourceMap } from '@millrace/connect'
import type { Client } from 'pg'
import type { PostgresConfig } from '../config.ts'
import type { Publications } from '../publications/own-publications.ts'
import { type Position, snapshotOffset, UNFINISHED } from '../replication/position.ts'
import { batchBytes } from '../server/copy-reader.ts'
import { type CurrentTable, currentTables, slotHorizon } from '../tables/current-tables.ts'
import { KnownTables } from '../tables/known-tables.ts'
import { TableFiles, truncatedSince } from '../tables/table-files.ts'
import { capturedTables, tableFilter } from '../tables/table-filter.ts'
import { tableKey } from '../tables/table-names.ts'
import { partitionId, TopicTables } from '../tables/topic-tables.ts'
import { Snapshot } from './snapshot.ts'

export interface TaskDeps {
  readonly context: SourceContext<PostgresConfig>
  readonly events: ChangeEvents
  readonly states: TableStates
  readonly partition: SourceMap
  readonly publications: Publications
  /** A connection for queries about the database. */
  readonly sql: Client
}

interface OpenSnapshot {
  /** The connection that has imported the snapshot. */
  readonly reader: Client
  /** The snapshot contains what was committed before this LSN. */
  readonly lsn: number
  /** The first transaction ID after the snapshot. */
  readonly transaction: number
  /** Whether the topics have missed changes, and so may still contain deleted rows. */
  readonly hasGap: boolean
  /** The OIDs of the tables that were published just before a repeated snapshot. They get a truncate event. */
  readonly newTables: readonly number[]
  /** The OIDs of the tables whose deletes the connector has only just begun to publish. */
  readonly newDeletes: readonly number[]
  /** Where streaming starts, before the older changes. */
  readonly from: Position
}

/**
 * A snapshot whose rows wait until streaming has reached its LSN, so that no older change is applied over them. Those
 * changes cannot be skipped, because they delete rows that an earlier snapshot has emitted.
 */
export class PendingSnapshot {
  readonly open: OpenSnapshot
  private readonly deps: TaskDeps

  constructor(deps: TaskDeps, open: OpenSnapshot) {
    this.deps = deps
    this.open = open
  }

  /** Marks the offset of an older change, so that a task that restarts from it still takes a snapshot. */
  mark(offset: SourceMap): SourceMap {
    return { ...offset, ...UNFINISHED, ...(this.open.hasGap && { [AFTER_GAP]: true }) }
  }

  /** Returns the reader for the rows, which takes over the connection. `reached` is where streaming has stopped. */
  async begin(reached: Position): Promise<Snapshot> {
    const { context, events, partition, publications, sql: present, states } = this.deps
    const { config, properties, log, signal } = context
    const { reader: sql, lsn, transaction, hasGap, newTables } = this.open
    const { identity, keys = null, progress } = reached
    const committed = Math.max(reached.committed, lsn)
    const timeMicros = Date.now() * 1000
    const start = { committed, transaction, change: committed, done: 0, identity, timeMicros, progress, keys }
    const lacksDeletes = await this.findMissedDeletes(reached)
    const options = { reached, hasGap, lacksDeletes, isRead: snapshotFilter(config, events) }
    const { during, after, replaced } = await topicsAt({ ...this.deps, sql }, options)
    const position = { ...start, ...after }
    const offset = snapshotOffset({ ...position, tables: during, files: reached.files ?? after.files })
    const truncated = [...newTables, ...replaced]
    const about = { config, properties, events, partition, publications, position, offset, truncated, log, signal }
    const includes = tableFilter(config, events)
    const repeated = new TopicTables(reached.tables ?? null).followed
    return new Snapshot({ ...about, repeated, states, includes, sql, present, bufferBytes: batchBytes(context) })
  }

  /** Selects the tables that may have lost rows without a trace in the stream. Reading them does not remove those. */
  private async findMissedDeletes({ files = null, horizon = null, known }: Position): Promise<TableTest> {
    const { newDeletes, from } = this.open
    const followed = new Set(new TopicTables(from.tables ?? null).followed)
    const entries = typeof known === 'string' ? new KnownTables(known) : null
    // Recorded files show a truncation to the next search. Without them, only its age tells whether it matters.
    const truncated = files === null ? await truncatedSince(this.deps.sql, horizon) : new Set<number>()
    return (table) => {
      const wasUnpublished = newDeletes.includes(table.id) || entries?.hasNewEntry(table) === true
      if (wasUnpublished && followed.has(table.id)) return true
      return table.partitions.some((partition) => truncated.has(partitionId(partition)))
    }
  }
}

type TableTest = (table: CurrentTable) => boolean

interface TopicOptions {
  /** The position up to which the topics have changes. */
  readonly reached: Position
  readonly hasGap: boolean
  /** Selects the tables whose topics have missed deletes even without a gap. */
  readonly lacksDeletes?: TableTest
  /** Selects the tables that the snapshot includes. A replaced table that is not included is read later. */
  readonly isRead: TableTest
}

interface SnapshotTopics {
  /** The serialized mapping of topics to tables while the snapshot runs. */
  readonly during: string
  /** What the offsets record about the tables once the snapshot is complete. */
  readonly after: Required<Pick<Position, 'tables' | 'files' | 'known'>>
  /** The OIDs of the tables whose topics contain rows of an earlier table, or have missed deletes. */
  readonly replaced: readonly number[]
}

/** Maps each topic to its table, using the catalog as `sql` sees it, and marks the topics that will not be whole. */
export async function topicsAt(
  { context, events, publications, sql, states }: TaskDeps,
  { reached, hasGap, lacksDeletes, isRead }: TopicOptions,
): Promise<SnapshotTopics> {
  const { config, properties } = context
  const all = await currentTables(sql, await slotHorizon(sql, config['slot.name']), publications)
  const captured = capturedTables(all, config, events)
  const published = captured.filter(({ isPublished }) => isPublished)
  const hasMissed: TableTest = (table) => hasGap || lacksDeletes?.(table) === true
  const topics = new TopicTables(reached.tables ?? null)
  topics.compare(published, { filled: new Set(), hasTruncations: true, needsRead: () => false })
  for (const table of published.filter(({ path }) => !topics.hasFormerRows(tableKey(path)))) {
    topics.follow(table)
    if (!hasMissed(table)) continue
    // Truncate the topic only if the snapshot will emit all of the table's rows afterwards.
    if (isRead(table) && selectOverride(properties, table.path) === null) topics.release(tableKey(table.path))
    else states.mark(table.path.join('.'), 'missed', 'the snapshot after a gap does not read all its rows')
  }
  const replaced = published.filter((table) => topics.hasFormerRows(tableKey(table.path)) && isRead(table))
  const during = topics.text
  for (const table of replaced) {
    topics.follow(table)
    if (!writesTruncates(config)) states.mark(table.path.join('.'), hasMissed(table) ? 'gap' : 'former')
  }
  const files = await new TableFiles(reached.files ?? null).afterSnapshot(sql, captured, replaced)
  const after = { tables: topics.text, files, known: KnownTables.textOf(all) }
  return { during, after, replaced: replaced.map(({ id }) => id) }
}
