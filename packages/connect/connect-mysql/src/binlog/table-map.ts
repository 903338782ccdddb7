import type { ByteReader } from './byte-reader.ts'

/** The column type codes of the binlog. */
export const TYPE = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  oldTimestamp: 7,
  longlong: 8,
  int24: 9,
  date: 10,
  oldTime: 11,
  oldDatetime: 12,
  year: 13,
  varchar: 15,
  bit: 16,
  timestamp: 17,
  datetime: 18,
  time: 19,
  blobCompressed: 140,
  varcharCompressed: 141,
  vector: 242,
  json: 245,
  decimal: 246,
  enum: 247,
  set: 248,
  blob: 252,
  varString: 253,
  string: 254,
  geometry: 255,
} as const

/**
 * A column as the binlog describes it. The nullable fields need `binlog_row_metadata=FULL`, although MySQL sets some of
 * them with `MINIMAL` too.
 */
export interface MappedColumn {
  readonly type: number
  /** Type-specific metadata, such as a length or a number of decimals. */
  readonly meta: number
  readonly isOptional: boolean
  readonly isUnsigned: boolean | null
  /** The collation ID, where 63 means binary. */
  readonly collation: number | null
  readonly name: string | null
  /** The labels of ENUM and SET, as bytes in the character set of the column. */
  readonly labels: readonly Buffer[] | null
}

/** The table map event, which precedes the rows of a table. */
export interface TableMap {
  readonly database: string
  readonly name: string
  readonly columns: readonly MappedColumn[]
  /** The indexes of the primary key columns. Null without `binlog_row_metadata=FULL`. */
  readonly key: readonly number[] | null
}

/** Parses a table map event, starting after the table ID. */
export function readTableMap(reader: ByteReader, isMariaDb: boolean): TableMap {
  const database = readName(reader)
  const name = readName(reader)
  const types = Array.from(reader.slice(reader.lengthEncoded()))
  const metaEnd = reader.lengthEncoded() + reader.offset
  const typed = types.map((type) => realType(type, readMeta(reader, type)))
  if (reader.offset !== metaEnd) throw new Error(`The table ${database}.${name} has columns of an unknown type.`)
  const optional = reader.slice((types.length + 7) >> 3)
  const more = readOptionalMetadata(reader, typed, isMariaDb)
  const columns = typed.map(({ type, meta }, at) => ({
    type,
    meta,
    isOptional: bit(optional, at),
    isUnsigned: more.unsigned.get(at) ?? null,
    collation: more.collations.get(at) ?? null,
    name: more.names[at] ?? null,
    labels: more.labels.get(at) ?? null,
  }))
  return { database, name, columns, key: more.names.length > 0 ? more.key : null }
}

/** Whether the bit of a column is set; the lowest bit of the first byte belongs to the first column. */
export function bit(bits: Uint8Array, at: number): boolean {
  return (((bits[at >> 3] ?? 0) >> (at & 7)) & 1) === 1
}

function readName(reader: ByteReader): string {
  const name = reader.text(reader.u8())
  reader.skip(1)
  return name
}

interface Typed {
  readonly type: number
  readonly meta: number
}

const TWO_BYTES: readonly number[] = [TYPE.varchar, TYPE.varcharCompressed, TYPE.bit]
const HIGH_FIRST: readonly number[] = [TYPE.decimal, TYPE.string, TYPE.varString, TYPE.enum, TYPE.set]
const ONE_BYTE: readonly number[] = [
  TYPE.float,
  TYPE.double,
  TYPE.timestamp,
  TYPE.datetime,
  TYPE.time,
  TYPE.blobCompressed,
  TYPE.vector,
  TYPE.json,
  TYPE.blob,
  TYPE.geometry,
]

function readMeta(reader: ByteReader, type: number): Typed {
  if (TWO_BYTES.includes(type)) return { type, meta: reader.u16() }
  if (HIGH_FIRST.includes(type)) return { type, meta: reader.uintBe(2) }
  return { type, meta: ONE_BYTE.includes(type) ? reader.u8() : 0 }
}

/**
 * Returns a column's real type. The binlog gives ENUM, SET and CHAR the same type code, and distinguishes them in the
 * first metadata byte. For a long CHAR, that byte also holds the two highest bits of the length.
 */
function realType(type: number, { meta }: Typed): Typed {
  if (type !== TYPE.string) return { type, meta }
  const first = meta >> 8
  if (first === TYPE.enum || first === TYPE.set) return { type: first, meta: meta & 0xff }
  return { type, meta: (meta & 0xff) | (((first & 0x30) ^ 0x30) << 4) }
}

const NUMERIC: readonly number[] = [
  TYPE.tiny,
  TYPE.short,
  TYPE.int24,
  TYPE.long,
  TYPE.longlong,
  TYPE.decimal,
  TYPE.float,
  TYPE.double,
  TYPE.year,
]
const TEXT: readonly number[] = [
  TYPE.varchar,
  TYPE.varcharCompressed,
  TYPE.varString,
  TYPE.string,
  TYPE.blob,
  TYPE.blobCompressed,
]

/** The optional metadata that `binlog_row_metadata` adds, by column index. */
interface OptionalMetadata {
  readonly unsigned: Map<number, boolean>
  readonly collations: Map<number, number>
  readonly names: string[]
  readonly labels: Map<number, readonly Buffer[]>
  readonly key: number[]
}

function readOptionalMetadata(reader: ByteReader, columns: readonly Typed[], isMariaDb: boolean): OptionalMetadata {
  const columnIndexes = (types: readonly number[]): readonly number[] =>
    columns.flatMap(({ type }, at) => (types.includes(type) ? [at] : []))
  // MariaDB counts geometry columns as character columns, and MySQL vectors.
  const texts = columnIndexes(isMariaDb ? [...TEXT, TYPE.geometry] : [...TEXT, TYPE.vector])
  const choices = columnIndexes([TYPE.enum, TYPE.set])
  const details: OptionalMetadata = {
    unsigned: new Map(),
    collations: new Map(),
    names: [],
    labels: new Map(),
    key: [],
  }
  while (reader.remaining > 0) {
    const kind = reader.u8()
    const bytes = reader.lengthEncoded()
    const end = reader.offset + bytes
    const isOpen = (): boolean => reader.offset < end
    if (kind === 1) readUnsigned(reader.slice(bytes), columnIndexes(NUMERIC), details)
    else if (kind === 2 || kind === 10) readDefaultCollation(reader, kind === 2 ? texts : choices, { isOpen, details })
    else if (kind === 3 || kind === 11)
      for (const at of kind === 3 ? texts : choices) details.collations.set(at, reader.lengthEncoded())
    else if (kind === 4) while (isOpen()) details.names.push(reader.text(reader.lengthEncoded()))
    else if (kind === 5 || kind === 6)
      for (const at of columnIndexes([kind === 5 ? TYPE.set : TYPE.enum])) details.labels.set(at, readLabels(reader))
    else if (kind === 8) while (isOpen()) details.key.push(reader.lengthEncoded())
    else if (kind === 9)
      while (isOpen()) {
        details.key.push(reader.lengthEncoded())
        // Skip the length of the key prefix.
        reader.lengthEncoded()
      }
    reader.offset = end
  }
  return details
}

function readUnsigned(bits: Buffer, indexes: readonly number[], { unsigned }: OptionalMetadata): void {
  indexes.forEach((at, index) => unsigned.set(at, (((bits[index >> 3] ?? 0) << (index & 7)) & 0x80) !== 0))
}

/**
 * Reads a default collation, followed by the columns that have a different collation. Each of these columns is
 * identified by its position in `indexes`.
 */
function readDefaultCollation(
  reader: ByteReader,
  indexes: readonly number[],
  { isOpen, details }: { readonly isOpen: () => boolean; readonly details: OptionalMetadata },
): void {
  const common = reader.lengthEncoded()
  for (const at of indexes) details.collations.set(at, common)
  while (isOpen()) details.collations.set(indexes[reader.lengthEncoded()] ?? -1, reader.lengthEncoded())
}

function readLabels(reader: ByteReader): readonly Buffer[] {
  return Array.from({ length: reader.lengthEncoded() }, () => reader.slice(reader.lengthEncoded()))
}
