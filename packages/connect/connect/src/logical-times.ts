import { DATE, type Schema, TIME, TIMESTAMP } from './schema.ts'

/** A logical type whose values count days, or parts of a second. */
export interface TimeType {
  readonly of: 'date' | 'time' | 'timestamp'
  /** The number of units per millisecond. It does not apply to dates. */
  readonly perMs: 1 | 1_000 | 1_000_000
  /** The length of a unit. */
  readonly nanos: bigint
}

const DAY_MS = 86_400_000

function counted(of: TimeType['of'], perMs: TimeType['perMs'] = 1): TimeType {
  return { of, perMs, nanos: BigInt(of === 'date' ? DAY_MS * 1_000_000 : 1_000_000 / perMs) }
}

/** The numeric time types of Kafka Connect and Debezium, by schema name. */
export const TIME_TYPES: ReadonlyMap<string | undefined, TimeType> = new Map([
  [DATE, counted('date')],
  [TIME, counted('time')],
  [TIMESTAMP, counted('timestamp')],
  ['io.debezium.time.Date', counted('date')],
  ['io.debezium.time.Time', counted('time')],
  ['io.debezium.time.MicroTime', counted('time', 1_000)],
  ['io.debezium.time.NanoTime', counted('time', 1_000_000)],
  ['io.debezium.time.Timestamp', counted('timestamp')],
  ['io.debezium.time.MicroTimestamp', counted('timestamp', 1_000)],
  ['io.debezium.time.NanoTimestamp', counted('timestamp', 1_000_000)],
])

/** Converts a value of a logical time type to milliseconds since the epoch. Returns null for other types. */
export function timeOf(schema: Schema | null | undefined, value: unknown): number | null {
  const type = TIME_TYPES.get(schema?.name)
  if (type === undefined || type.of === 'time' || (typeof value !== 'number' && typeof value !== 'bigint')) return null
  if (type.perMs === 1) return Number(value) * (type.of === 'date' ? DAY_MS : 1)
  return typeof value === 'bigint' ? Number(value / BigInt(type.perMs)) : Math.floor(value / type.perMs)
}
