// If a table is not named after its topic, only the records tell which topics write to it. A later task, or another
// one, may never see those records, so each pair of a table and a topic gets a row in the progress table.
import { crc32 } from 'node:zlib'
import { getOrInsert } from '@millrace/base'
import type { Properties, SinkRecord } from '@millrace/connect'
import { type Database, SetupError, type TableName } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import { type Fields, sourceTableOf } from './change-event.ts'
import type { Progress } from './progress.ts'

/** In place of a partition, a row has a number below this one, which stands for its table. */
const TABLE_NUMBERS = -(2 ** 52)

/** A record, the table that it changes, and its `source` block. */
export interface Route {
  readonly record: SinkRecord
  readonly table: TableName
  readonly source: Fields | null
  readonly isChangeEvent: boolean
}

interface Pair {
  /** The schema names of the keys of its change events. */
  readonly keys: Set<string | undefined>
  /** Null if the pair needs no row, and the error if its row cannot be written. */
  storedIn: Progress | SetupError | null
}

/** Knows which topics write to which tables. */
export class TableTopics {
  private readonly progress: Progress | null
  private readonly format: string
  /** The topics that the connector lists, if they all go to one table. */
  private readonly merged: readonly string[]
  private readonly pairs = new Map<TableName, Map<string, Pair>>()

  constructor(progress: Progress | null, format: string, { topics = '' }: Properties) {
    this.progress = progress
    this.format = format
    this.merged = format.includes('${') ? [] : (topics.match(/[^\s,]+/g) ?? [])
  }

  has({ record: { source, key }, table, isChangeEvent }: Route): boolean {
    const keys = this.pairs.get(table)?.get(source.topic)?.keys
    return keys !== undefined && (!isChangeEvent || keys.has(key.schema?.name) || (key.value === null && keys.size > 0))
  }

  /** Call this before the record is written. A row that cannot be stored is an error only once it is needed. */
  async add(database: Database, { record, table, source, isChangeEvent }: Route): Promise<void> {
    const { topic } = record.source
    const own = getOrInsert(this.pairs, table, () => new Map<string, Pair>())
    const pair = getOrInsert(own, topic, (): Pair => ({ keys: new Set(), storedIn: null }))
    if (!isChangeEvent) return
    if (record.topic !== topic || !this.format.includes('${topic}') || this.format.includes('${source.')) {
      const values = [keyNumber(record), sourceTableOf(source)] as const
      pair.storedIn = this.progress
      await this.progress
        ?.writeRow(database, { topic, partition: tableNumber(table) }, values)
        .catch((error: unknown) => {
          if (!(error instanceof SetupError)) throw error
          pair.storedIn = error
        })
    }
    pair.keys.add(record.key.schema?.name)
  }

  /** Returns another topic that writes to the table. */
  async otherTopic(database: Database, table: TableName, topic: string): Promise<string | null> {
    const known = [...this.merged, ...(this.pairs.get(table)?.keys() ?? [])].find((name) => name !== topic)
    return known ?? this.foreignTopic(database, table, topic)
  }

  /** Returns a topic that only other tasks have written to the table, to which this task writes `topic`. */
  async foreignTopic(database: Database, table: TableName, topic: string): Promise<string | null> {
    const own = this.pairs.get(table) ?? new Map<string, Pair>()
    const { storedIn = null } = own.get(topic) ?? {}
    if (storedIn instanceof SetupError) throw storedIn
    // The name of a topic contains no quotes.
    const isForeign = `topic_partition = ${tableNumber(table)} AND topic NOT IN ('${[...own.keys()].join("','")}')`
    return (await storedIn?.select(database, ['topic', isForeign])) ?? null
  }

  /**
   * Returns the `source` block of a tombstone whose delete event was compacted away. Null if the topic has had no table
   * with such keys, or several.
   */
  async sourceOf(database: Database, record: SinkRecord): Promise<Fields | null> {
    const isOnly = `topic_partition <= ${TABLE_NUMBERS} AND committed_offset = ${keyNumber(record)} HAVING min(applied) = max(applied)`
    const text = await this.progress?.select(database, ['min(applied)', isOnly], record.source)
    return JSON.parse(text ?? 'null') as Fields | null
  }
}

function tableNumber(table: TableName): number {
  return TABLE_NUMBERS - crc32(plainName(table))
}

/** The schema of a key is named after its source table. */
function keyNumber({ key }: SinkRecord): number {
  return crc32(key.schema?.name ?? '')
}
