import { UnknownLabel } from '../server/errors.ts'
import type { ByteReader } from './byte-reader.ts'
import type { Decode } from './charsets.ts'
import { decompressColumn } from './compression.ts'
import { decimalReader } from './decimal.ts'
import { jsonText, readJson } from './json.ts'
import { INVALID_DATE, type InvalidDate, toEpochDays, toEpochMicros, timeToMicros } from './timestamps.ts'
import { type MappedColumn, TYPE } from './table-map.ts'

/**
 * Reads one value. Decimals are returned as text, dates as days, times as microseconds, and integers outside the safe
 * range as `bigint`.
 */
export type ValueReader = (reader: ByteReader) => unknown

/** The column metadata that the binlog does not include with each value. */
export interface ColumnDetails {
  readonly isUnsigned: boolean
  /** The text decoder, or null for a binary column. */
  readonly text: Decode | null
  readonly labels: readonly string[]
}

const YEAR_0 = 1900

export function valueReader(column: MappedColumn, { isUnsigned, text, labels }: ColumnDetails): ValueReader {
  const { type, meta } = column
  const whole = (size: number): ValueReader => (isUnsigned ? (from) => from.uint(size) : (from) => from.int(size))
  const isCompressed = type === TYPE.varcharCompressed || type === TYPE.blobCompressed
  const sized = (sizeOf: ValueReader): ValueReader => {
    const plain = (from: ByteReader): Buffer => from.slice(sizeOf(from) as number)
    const bytes = isCompressed ? (from: ByteReader): Buffer => decompressColumn(plain(from)) : plain
    return text === null ? bytes : (from) => text(bytes(from))
  }
  switch (type) {
    case TYPE.tiny:
      return whole(1)
    case TYPE.short:
      return whole(2)
    case TYPE.int24:
      return whole(3)
    case TYPE.long:
      return whole(4)
    case TYPE.longlong:
      return isUnsigned ? (from) => from.u64() : (from) => from.i64()
    case TYPE.float:
      return (from) => from.f32()
    case TYPE.double:
      return (from) => from.f64()
    case TYPE.decimal:
      return decimalReader(meta >> 8, meta & 0xff)
    case TYPE.year:
      return (from) => {
        const year = from.u8()
        return year === 0 ? 0 : YEAR_0 + year
      }
    case TYPE.varchar:
    case TYPE.varcharCompressed:
    case TYPE.varString:
    case TYPE.string:
      return sized(meta > 0xff ? (from) => from.u16() : (from) => from.u8())
    case TYPE.blob:
    case TYPE.blobCompressed:
      return sized((from) => from.uint(meta))
    case TYPE.geometry:
    case TYPE.vector:
      return (from) => from.slice(from.uint(meta))
    case TYPE.json:
      return (from) => jsonText(readJson(from.slice(from.uint(meta))))
    case TYPE.bit:
      return (from) => from.slice((meta >> 8) + ((meta & 0xff) > 0 ? 1 : 0))
    case TYPE.enum:
      return enumReader(meta, labels)
    case TYPE.set:
      return setReader(meta, labels)
    default:
      return timeReader(type, meta)
  }
}

/** Hidden columns have no labels. The number 0 stands for the empty string of an invalid value. */
function enumReader(size: number, labels: readonly string[]): ValueReader {
  return (from) => {
    const number = from.uint(size)
    if (number > labels.length && labels.length > 0) throw new UnknownLabel()
    return labels[number - 1] ?? ''
  }
}

function setReader(size: number, labels: readonly string[]): ValueReader {
  return (from) => {
    const bits = from.slice(size)
    const isUnknown = (byte: number, at: number): boolean =>
      byte >> Math.min(8, Math.max(0, labels.length - 8 * at)) !== 0
    if (labels.length > 0 && bits.some(isUnknown)) throw new UnknownLabel()
    return labels.filter((_, at) => (((bits[at >> 3] ?? 0) >> (at & 7)) & 1) === 1).join()
  }
}

function timeReader(type: number, meta: number): ValueReader {
  switch (type) {
    case TYPE.date:
      return (from) => {
        const packed = from.uint(3)
        return toEpochDays(packed >> 9, (packed >> 5) & 15, packed & 31)
      }
    case TYPE.time:
      return packedTimeReader(meta)
    case TYPE.datetime:
      return (from) => packedDatetime(from.uintBe(5), fraction(from, meta))
    case TYPE.timestamp:
      return (from) => {
        const seconds = from.uintBe(4)
        const micros = fraction(from, meta)
        return seconds === 0 && micros === 0 ? INVALID_DATE : seconds * 1_000_000 + micros
      }
    case TYPE.oldTimestamp:
      return (from) => from.u32() * 1_000_000 || INVALID_DATE
    case TYPE.oldDatetime:
      return (from) => {
        const digits = String(from.u64()).padStart(14, '0')
        const [year = 0, month = 0, day = 0, ...time] = (digits.match(/^\d{4}|\d\d/g) ?? []).map(Number)
        const days = toEpochDays(year, month, day)
        return toEpochMicros(days, timeToMicros(time[0] ?? 0, time[1] ?? 0, time[2] ?? 0))
      }
    case TYPE.oldTime:
      return (from) => {
        const packed = from.int(3)
        const size = Math.abs(packed)
        return Math.sign(packed) * timeToMicros(Math.trunc(size / 10_000), Math.trunc(size / 100) % 100, size % 100)
      }
    default:
      throw new Error(`The binlog column type ${type} is not supported. Exclude the table with table.exclude.list.`)
  }
}

/** The size of fractional seconds in bytes, by precision. */
const FRACTION_BYTES = [0, 1, 1, 2, 2, 3, 3]
const UNIT_BY_BYTES = [0, 10_000, 100, 1]

function fraction(from: ByteReader, digits: number): number {
  const size = FRACTION_BYTES[digits] ?? 0
  return size === 0 ? 0 : from.uintBe(size) * (UNIT_BY_BYTES[size] ?? 0)
}

/**
 * Unpacks a DATETIME. From the highest bit down, it has the sign, 17 bits for year and month, then day, hour, minute
 * and second.
 */
function packedDatetime(packed: number, micros: number): number | bigint | InvalidDate {
  const low = packed % 2 ** 22
  const months = Math.floor(packed / 2 ** 22) - 2 ** 17
  const days = toEpochDays(Math.floor(months / 13), months % 13, low >> 17)
  return toEpochMicros(days, timeToMicros((low >> 12) & 31, (low >> 6) & 63, low & 63) + micros)
}

/**
 * Creates a reader for a packed TIME. The fraction is in the lowest bytes, and the value is biased so that it is never
 * negative.
 */
function packedTimeReader(digits: number): ValueReader {
  const size = FRACTION_BYTES[digits] ?? 0
  const unit = UNIT_BY_BYTES[size] ?? 0
  const scale = 2 ** (8 * size)
  return (from) => {
    const packed = from.uintBe(3 + size) - 0x800000 * scale
    const positive = Math.abs(packed)
    const time = Math.floor(positive / scale)
    const micros = timeToMicros((time >> 12) & 1023, (time >> 6) & 63, time & 63) + (positive % scale) * unit
    return packed < 0 ? -micros : micros
  }
}
