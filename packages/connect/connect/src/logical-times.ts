import { DATE, type Schema, TIMESTAMP } from './schema.ts'

const DAY_MS = 86_400_000
const days = (value: number | bigint): number => Number(value) * DAY_MS
const parts =
  (inMs: number) =>
  (value: number | bigint): number =>
    typeof value === 'bigint' ? Number(value / BigInt(inMs)) : Math.floor(value / inMs)

/** Converters to epoch milliseconds for the time types of Kafka Connect and Debezium. */
const TYPES: Readonly<Record<string, (value: number | bigint) => number>> = {
  [DATE]: days,
  [TIMESTAMP]: Number,
  'io.debezium.time.Date': days,
  'io.debezium.time.Timestamp': Number,
  'io.debezium.time.MicroTimestamp': parts(1_000),
  'io.debezium.time.NanoTimestamp': parts(1_000_000),
}

/** Converts a value of a logical time type to milliseconds since the epoch. Returns null for other types. */
export function timeOf(schema: Schema | null | undefined, value: unknown): number | null {
  const read = TYPES[schema?.name ?? '']
  return read === undefined || (typeof value !== 'number' && typeof value !== 'bigint') ? null : read(value)
}
