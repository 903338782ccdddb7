import { EXACT_TYPES, narrowInteger, type SourceContext, type SourceMap, type SourcePosition } from '@millrace/connect'
import { isTable, type Selection } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import type { Instant } from '../times.ts'
import { type Landmarks, parseLandmarks } from './landmarks.ts'
import { OPTIONAL_COLUMNS } from './optional-columns.ts'
import type { SourceConfig } from './source-config.ts'

/** How far a table has been read: up to an incrementing value, a timestamp, or both. */
export interface Position {
  /** The highest incrementing value read, in the database's text format. */
  readonly number: string | null
  readonly time: Instant | null
}

/** Where a task begins to read a table. */
export interface Start {
  readonly position: Position
  readonly landmarks: Landmarks
}

/** The source partition whose offset is the time that `timestamp.initial=-1` stands for. */
export const FIRST_START: SourceMap = { start: 'connector' }

export const BEGINNING: Position = { number: null, time: null }

/**
 * Returns the source partition of a table or query. Partitions and offsets have the same format as in the Java
 * connector, so that each connector can resume from the other's offsets.
 */
export function toSourcePartition(selection: Selection, isBulk: boolean): SourceMap {
  if (!isTable(selection)) return { query: 'query' }
  return isBulk ? { table: selection.name } : { protocol: '1', table: plainName(selection) }
}

export function toOffset({ number, time }: Position): SourceMap {
  return {
    ...(number !== null && { incrementing: narrowInteger(BigInt(number.replace(/\.0*$/, ''))) }),
    ...(time !== null && {
      timestamp: time.ms,
      timestamp_nanos: (((time.ms % 1000) + 1000) % 1000) * 1e6 + time.nanos,
    }),
  }
}

export function parsePosition(offset: SourceMap): Position {
  const { incrementing = null, timestamp = null, timestamp_nanos: nanos } = offset
  const number = incrementing === null ? null : String(BigInt(incrementing))
  if (timestamp === null) return { number, time: null }
  return { number, time: { ms: Number(timestamp), nanos: Number(nanos ?? 0) % 1e6 } }
}

/** Throws if a user-supplied offset is not in the connector's format. */
export function checkPosition({ sourcePartition, sourceOffset }: SourcePosition): void {
  const { table, query, start } = sourcePartition
  if (EXACT_TYPES in sourcePartition) return
  if (typeof table !== 'string' && query !== 'query' && start !== FIRST_START['start'])
    throw new Error(
      'A partition of this connector is { "protocol": "1", "table": "SCHEMA.TABLE" } or { "query": "query" }.',
    )
  parseLandmarks(sourceOffset)
  const isWhole = (value: unknown): boolean =>
    value === undefined || typeof value === 'bigint' || Number.isSafeInteger(value)
  if (!['incrementing', 'timestamp', 'timestamp_nanos'].every((name) => isWhole(sourceOffset[name])))
    throw new Error(
      'An offset of this connector is { "incrementing": NUMBER, "timestamp": MILLISECONDS, "timestamp_nanos": NANOSECONDS }.',
    )
}

/**
 * Returns the last committed position. Also looks under the table name without its schema, which is where older Java
 * connectors stored their offsets.
 */
export async function committedPosition(
  { offset }: Pick<SourceContext<SourceConfig>, 'offset'>,
  selection: Selection,
): Promise<Start | null> {
  const partitions = isTable(selection)
    ? [toSourcePartition(selection, false), { table: selection.name }]
    : [toSourcePartition(selection, false)]
  for (const partition of partitions) {
    const found = await offset(partition)
    // An empty offset means the start of the table. But ignore an empty offset whose partition has no `protocol`,
    // because it was written in `bulk` mode.
    if (found !== null && (Object.keys(found).some((key) => key !== OPTIONAL_COLUMNS) || 'protocol' in partition))
      return { position: parsePosition(found), landmarks: parseLandmarks(found) }
  }
  return null
}
