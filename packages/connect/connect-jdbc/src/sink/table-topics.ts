// If a table is not named after its topic, only the records tell which topics write to it. A later task, or another
// one, may never see those records, so each pair of a table and a topic gets a row in the progress table.
import { crc32 } from 'node:zlib'
import { getOrInsert } from '@millrace/base'
import type { Properties, SinkRecord } from '@millrace/connect'
import { type Database, SetupError, type TableName } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import type { Fields } from './change-event.ts'
import type { Progress } from './progress.ts'

/** In place of a partition, a row has a number below this one, which stands for its table. */
const TABLE_NUMBERS = -(2 ** 52)
const SOURCE_FIELDS = ['name', 'db', 'schema', 'table']

interface Pair {
  readonly keyName: string | undefined
  /** Null if the pair needs no row, and the error if its row cannot be written. */
  readonly storedIn: Progress | SetupError | null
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

  has(table: TableName, { source, key }: SinkRecord): boolean {
    const pair = this.pairs.get(table)?.get(source.topic)
    return pair !== undefined && (key.value === null || pair.keyName === key.schema?.name)
  }

  /** Call this before the record is written. A row that cannot be stored is an error only once it is needed. */
  async add(database: Database, table: TableName, { record, source }: { record: SinkRecord; source: Fields | null }) {
    const isNamedByTopic = record.topic === record.source.topic && /^(?!.*\$\{source\.).*\$\{topic\}/.test(this.format)
    let storedIn: Pair['storedIn'] = isNamedByTopic || source === null ? null : this.progress
    const text = JSON.stringify(source, SOURCE_FIELDS)
    const place = { topic: record.source.topic, partition: tableNumber(table) }
    await storedIn?.writeRow(database, place, [keyNumber(record), text]).catch((error: unknown) => {
      if (!(error instanceof SetupError)) throw error
      storedIn = error
    })
    getOrInsert(this.pairs, table, () => new Map()).set(place.topic, { keyName: record.key.schema?.name, storedIn })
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
    return (await storedIn?.firstValue(database, (from) => `SELECT topic ${from} WHERE ${isForeign}`)) ?? null
  }

  /**
   * Returns the `source` block of a tombstone whose delete event was compacted away. Null if the topic has had no table
   * with such keys, or several.
   */
  async sourceOf(database: Database, record: SinkRecord): Promise<Fields | null> {
    const { progress } = this
    if (progress === null) return null
    const isPair = `topic_partition <= ${TABLE_NUMBERS} AND committed_offset = ${keyNumber(record)}`
    const rows = (): string => `${progress.rowsSql(database, record.source)} AND ${isPair}`
    const sql = (): string => `SELECT min(applied) ${rows()} HAVING min(applied) = max(applied)`
    return JSON.parse((await progress.firstValue(database, sql)) ?? 'null') as Fields | null
  }
}

function tableNumber(table: TableName): number {
  return TABLE_NUMBERS - crc32(plainName(table))
}

/** The schema of a key is named after its source table. */
function keyNumber({ key }: SinkRecord): number {
  return crc32(key.schema?.name ?? '')
}
