import { DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '../schema.ts'
import { DataError, describeValue } from './data-error.ts'
import { decimalBytes, decimalText, decimalScale } from './decimal.ts'
import { DATE_MESSAGE, DECIMAL_MESSAGE, TIME_MESSAGE, TIMESTAMP_MESSAGE } from './protobuf-names.ts'

const DAY_MS = 86_400_000

/** A Protobuf message that represents a Connect logical type. */
interface LogicalMessage {
  readonly name: string
  readonly schema: Schema
  readonly read: (message: never) => unknown
  readonly write: (value: unknown, schema: Schema) => object
}

interface Long {
  toNumber(): number
  toString(): string
}

const timestamp: LogicalMessage = {
  name: TIMESTAMP,
  schema: { type: 'int64', name: TIMESTAMP, version: 1 },
  read: ({ seconds, nanos }: { readonly seconds: Long | number; readonly nanos: number }) => {
    const rest = Math.floor(nanos / 1e6)
    const ms = (typeof seconds === 'number' ? seconds : seconds.toNumber()) * 1_000 + rest
    return Number.isSafeInteger(ms) ? ms : BigInt(seconds.toString()) * 1_000n + BigInt(rest)
  },
  write: (value) => {
    if (typeof value === 'bigint') {
      const rest = ((value % 1_000n) + 1_000n) % 1_000n
      return { seconds: String((value - rest) / 1_000n), nanos: Number(rest) * 1e6 }
    }
    const ms = toNumber(value, TIMESTAMP)
    const seconds = Math.floor(ms / 1_000)
    return { seconds, nanos: (ms - seconds * 1_000) * 1e6 }
  },
}

const date: LogicalMessage = {
  name: DATE,
  schema: { type: 'int32', name: DATE, version: 1 },
  read: ({ year, month, day }: { readonly year: number; readonly month: number; readonly day: number }) => {
    // Avoid `Date.UTC`, which treats the years 0–99 as 1900–1999.
    const start = new Date(0)
    start.setUTCFullYear(year, month - 1, day)
    return start.getTime() / DAY_MS
  },
  write: (value) => {
    const day = new Date(toNumber(value, DATE) * DAY_MS)
    if (Number.isNaN(day.getTime()))
      throw new DataError(`${describeValue(value)} is not a day that Protobuf's Date can hold. Use another converter.`)
    return { year: day.getUTCFullYear(), month: day.getUTCMonth() + 1, day: day.getUTCDate() }
  },
}

interface TimeOfDay {
  readonly hours: number
  readonly minutes: number
  readonly seconds: number
  readonly nanos: number
}

const time: LogicalMessage = {
  name: TIME,
  schema: { type: 'int32', name: TIME, version: 1 },
  read: ({ hours, minutes, seconds, nanos }: TimeOfDay) =>
    ((hours * 60 + minutes) * 60 + seconds) * 1_000 + Math.floor(nanos / 1e6),
  write: (value) => {
    const ms = toNumber(value, TIME)
    const [hours, minutes, seconds] = [3_600_000, 60_000, 1_000].map((unit) => Math.trunc(ms / unit))
    return { hours, minutes: minutes! % 60, seconds: seconds! % 60, nanos: (ms % 1_000) * 1e6 }
  },
}

const decimal: LogicalMessage = {
  name: DECIMAL,
  schema: { type: 'bytes', name: DECIMAL, version: 1 },
  read: ({ value, scale }: { readonly value: Uint8Array; readonly scale: number }) => decimalText(value, scale),
  write: (value, schema) => {
    if (typeof value !== 'string') throw new DataError(`${describeValue(value)} is not a decimal`)
    const scale = decimalScale(schema)
    return { value: decimalBytes(value, scale), precision: countDigits(value), scale }
  },
}

/** Counts a number's digits, excluding leading zeros. */
function countDigits(text: string): number {
  return Math.max(1, text.replaceAll(/^[+-]?0*|\./g, '').length)
}

function toNumber(value: unknown, type: string): number {
  if (typeof value === 'number' || typeof value === 'bigint') return Number(value)
  throw new DataError(`${describeValue(value)} is not a number, which the type ${type} requires`)
}

/** The Google and Confluent message types that represent Kafka Connect's logical types, keyed by full message name. */
export const LOGICAL_MESSAGES: Readonly<Record<string, LogicalMessage>> = {
  [TIMESTAMP_MESSAGE]: timestamp,
  [DATE_MESSAGE]: date,
  [TIME_MESSAGE]: time,
  [DECIMAL_MESSAGE]: decimal,
}
