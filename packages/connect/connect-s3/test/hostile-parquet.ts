/** A value of Thrift's compact protocol: a number of 32 or 64 bits, text, a list of values of one type, or a struct. */
type Value = number | bigint | string | readonly Value[] | { readonly [id: number]: Value }

function varint(value: number | bigint): Buffer {
  const bytes: number[] = []
  let rest = BigInt(value)
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  return Buffer.from([...bytes, Number(rest)])
}

function typeOf(value: Value): number {
  if (typeof value === 'number') return 5
  if (typeof value === 'bigint') return 6
  return typeof value === 'string' ? 8 : Array.isArray(value) ? 9 : 12
}

function bytesOf(value: Value): Buffer {
  if (typeof value === 'number' || typeof value === 'bigint') return varint(BigInt(value) * 2n)
  if (typeof value === 'string') return Buffer.concat([varint(value.length), Buffer.from(value)])
  if (Array.isArray(value))
    return Buffer.concat([Buffer.of((value.length << 4) | typeOf(value[0] as Value)), ...value.map(bytesOf)])
  let last = 0
  const fields = Object.entries(value).map(([id, one]: [string, Value]) => {
    const head = Buffer.of(((Number(id) - last) << 4) | typeOf(one))
    last = Number(id)
    return Buffer.concat([head, bytesOf(one)])
  })
  return Buffer.concat([...fields, Buffer.of(0)])
}

export const CODEC = { none: 0, snappy: 1, gzip: 2, zstd: 6 }
export const TYPE = { int32: 1, bytes: 6 }
export const ENCODING = { plain: 0, deltas: 7, dictionary: 8 }

export interface PageToWrite {
  /** How many values the page claims to have. */
  readonly values: number
  readonly content: Buffer
  /** The uncompressed size that the page claims to have. */
  readonly bytes?: number
  readonly encoding?: number
}

type Claims = Partial<Record<'rows' | 'codec' | 'type' | 'columnAt' | 'columnBytes', number>>

/** A Parquet file with one optional column, whose metadata the caller chooses. */
export function parquetFile(
  page: PageToWrite,
  { rows = page.values, codec = CODEC.none, type = TYPE.int32, columnAt = 4, columnBytes }: Claims = {},
): Buffer {
  const { values, content, bytes = content.length, encoding = ENCODING.plain } = page
  const header = bytesOf({ 1: 0, 2: bytes, 3: content.length, 5: { 1: values, 2: encoding, 3: 3, 4: 3 } })
  const size = BigInt(columnBytes ?? header.length + content.length)
  const column = {
    1: type,
    2: [encoding],
    3: ['n'],
    4: codec,
    5: BigInt(values),
    6: size,
    7: size,
    9: BigInt(columnAt),
  }
  const footer = bytesOf({
    1: 1,
    2: [
      { 4: 'root', 5: 1 },
      { 1: type, 3: 1, 4: 'n' },
    ],
    3: BigInt(rows),
    4: [{ 1: [{ 2: 4n, 3: column }], 2: size, 3: BigInt(rows) }],
  })
  return withFooter(Buffer.concat([header, content]), footer)
}

export function withFooter(content: Buffer, footer: Buffer): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32LE(footer.length)
  return Buffer.concat([Buffer.from('PAR1'), content, footer, length, Buffer.from('PAR1')])
}

/** The levels of a page in a single run: 1 for values, 0 for nulls. */
export function levels(count: number, level: 0 | 1): Buffer {
  const run = Buffer.concat([varint(count * 2), Buffer.of(level)])
  const length = Buffer.alloc(4)
  length.writeUInt32LE(run.length)
  return Buffer.concat([length, run])
}

/** Delta-encodes a sequence that starts at `first` and increases by `step`. */
export function deltas(count: number, first: number, step: number): Buffer {
  return Buffer.concat([varint(2 ** 27), varint(1), varint(count), varint(first * 2), varint(step * 2), Buffer.of(0)])
}
