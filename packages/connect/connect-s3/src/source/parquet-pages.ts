import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from 'node:zlib'
import { type ColumnMetaData, type RowGroup, type SchemaTree, snappyUncompress } from 'hyparquet'
import { deltaBinaryUnpack } from 'hyparquet/src/delta.js'
import { getMaxDefinitionLevel, getMaxRepetitionLevel, getTreePath, isFlatColumn } from 'hyparquet/src/schema.js'
import { checkLimit, type Limits } from './limits.ts'
import { checkRuns } from './parquet-runs.ts'
import type { ObjectFile } from './reader.ts'
import { type Fields, ThriftReader } from './thrift.ts'

type Decompress = (bytes: Uint8Array, options: { readonly maxOutputLength: number }) => Uint8Array

const CODECS: Readonly<Record<string, Decompress>> = {
  UNCOMPRESSED: (bytes) => bytes,
  GZIP: gunzipSync,
  BROTLI: brotliDecompressSync,
  ZSTD: zstdDecompressSync,
  SNAPPY(bytes, { maxOutputLength }) {
    const page = new Uint8Array(maxOutputLength)
    snappyUncompress(bytes, page)
    return page
  },
}

/** The estimated memory overhead per row and per value, on top of the data itself. */
const ROW_BYTES = 64
const VALUE_BYTES = 8

const DICTIONARY = ['PLAIN_DICTIONARY', 'RLE_DICTIONARY']
/** The Parquet encodings, indexed by their code in page headers. */
const ENCODINGS = [
  'PLAIN',
  'GROUP_VAR_INT',
  'PLAIN_DICTIONARY',
  'RLE',
  'BIT_PACKED',
  'DELTA_BINARY_PACKED',
  'DELTA_LENGTH_BYTE_ARRAY',
  'DELTA_BYTE_ARRAY',
  'RLE_DICTIONARY',
  'BYTE_STREAM_SPLIT',
]

interface Page {
  /** The page type. `older` and `newer` are data page versions 1 and 2. Version 2 stores its levels uncompressed. */
  readonly kind: 'dictionary' | 'older' | 'newer'
  /** The number of values in the page, including nulls. */
  readonly values: number
  readonly nulls: number
  readonly bytes: number
  readonly encoding: string | undefined
}

interface Column {
  readonly meta: ColumnMetaData
  readonly start: number
  readonly end: number
  readonly path: readonly SchemaTree[]
  /** The pages whose headers were checked, but which hyparquet has not decompressed yet. */
  readonly pages: Page[]
}

/**
 * Validates a row group while hyparquet reads it. hyparquet allocates memory for whatever the file declares, and a few
 * bytes can declare any number of repeated values.
 */
export class RowGroupValidator {
  /**
   * The row group to pass to hyparquet. Each column gets a custom codec, which routes its pages through this validator.
   */
  readonly group: RowGroup
  readonly compressors: Readonly<Record<string, (bytes: Uint8Array, length: number) => Uint8Array>>
  private readonly columns: readonly Column[]
  private readonly rows: number
  private readonly limits: Limits
  private memory = 0

  constructor(group: RowGroup, schema: SchemaTree, { size, limits }: Pick<ObjectFile, 'size' | 'limits'>) {
    this.limits = limits
    this.rows = Number(group.num_rows)
    this.reserve(this.rows * ROW_BYTES)
    this.columns = group.columns.map(({ meta_data: meta }) => toColumn(meta, schema))
    // Validate the columns' byte ranges before requesting them. S3 rejects or ignores an invalid range, which would
    // look like a failed request rather than a corrupt file.
    if (this.rows > 0 && !this.columns.every(({ start, end }) => start >= 0 && start < Math.min(end, size)))
      throw new Error('a column is empty or begins outside of the file')
    const columns = group.columns.map((column, at) => ({
      ...column,
      meta_data: { ...(column.meta_data as ColumnMetaData), codec: String(at) as ColumnMetaData['codec'] },
    }))
    this.group = { ...group, columns }
    this.compressors = Object.fromEntries(
      this.columns.map((column, at) => [at, (bytes: Uint8Array, length: number) => this.unpack(column, bytes, length)]),
    )
  }

  /** Checks the headers of all pages in a part of the file. */
  checkHeaders(bytes: Uint8Array, start: number): void {
    for (const column of this.columns)
      if (column.start >= start && column.start < start + bytes.length && column.pages.length === 0)
        this.checkColumn(column, bytes.subarray(column.start - start, column.end - start))
  }

  private checkColumn(column: Column, bytes: Uint8Array): void {
    const max = isFlatColumn([...column.path]) ? this.rows : Infinity
    const reader = new ThriftReader(bytes)
    for (let values = 0; reader.at < bytes.length - 1 && values < max;) {
      const header = reader.struct()
      const size = numberField(header, 3)
      const page = parsePageHeader(header)
      this.reserve(Math.max(page.bytes, page.values * VALUE_BYTES) + page.values * VALUE_BYTES)
      if (page.kind !== 'dictionary') values += page.values
      const content = bytes.subarray(reader.at, reader.at + size)
      if (page.kind !== 'newer' || this.checkPageV2(column, page, { header, content })) column.pages.push(page)
      reader.at += size
    }
  }

  /**
   * Checks the repetition and definition levels of a version 2 page. Uncompressed values are checked too. Returns true
   * if the values are compressed, in which case `unpack` checks them later.
   */
  private checkPageV2(
    column: Column,
    page: Page,
    { header, content }: { header: Fields; content: Uint8Array },
  ): boolean {
    const own = header.get(8) as Fields
    const [definitions, repetitions] = [numberField(own, 5), numberField(own, 6)]
    const levels = [
      { max: getMaxRepetitionLevel([...column.path]), at: 0, length: repetitions },
      { max: getMaxDefinitionLevel([...column.path]), at: repetitions, length: definitions },
    ]
    for (const { max, ...range } of levels)
      if (max > 0) checkRuns(content, { ...range, width: bitWidth(max), count: page.values })
    if (own.get(7) !== false) return true
    this.checkValues(column, page, { bytes: content, at: repetitions + definitions })
    return false
  }

  private unpack(column: Column, bytes: Uint8Array, length: number): Uint8Array {
    const { codec } = column.meta
    const [page, decompress] = [column.pages.shift(), CODECS[codec]]
    if (page === undefined) throw new Error('its pages are not where its metadata say')
    if (decompress === undefined) throw new Error(`its compression, ${codec}, is not supported`)
    // A page of nulls has no values.
    const unpacked = length === 0 ? new Uint8Array() : decompressPage(decompress, bytes, length)
    if (page.kind === 'newer') this.checkValues(column, page, { bytes: unpacked, at: 0 })
    if (page.kind === 'older') this.checkPageV1(column, page, unpacked)
    return unpacked
  }

  private checkPageV1(column: Column, page: Page, bytes: Uint8Array): void {
    const { values: count } = page
    const [repetition, definition] = [getMaxRepetitionLevel([...column.path]), getMaxDefinitionLevel([...column.path])]
    let [at, nulls] = [0, 0]
    if (repetition > 0) at = checkRuns(bytes, { at, width: bitWidth(repetition), count, length: null }).end
    if (definition > 0) {
      const levels = checkRuns(bytes, { at, width: bitWidth(definition), count, length: null, wanted: definition })
      at = levels.end
      nulls = count - levels.found
    }
    this.checkValues(column, { ...page, nulls }, { bytes, at })
  }

  private checkValues(column: Column, page: Page, { bytes, at }: { readonly bytes: Uint8Array; at: number }): void {
    const { encoding = '' } = page
    const count = page.values - page.nulls
    if (encoding === 'DELTA_BYTE_ARRAY') return this.reserve(lengthOfTexts(bytes, at, count))
    const size = column.path.at(-1)?.element.type_length ?? 0
    if (encoding === 'BYTE_STREAM_SPLIT' && size * count > bytes.length)
      throw new Error('a page is shorter than its values')
    if (encoding !== 'RLE' && !DICTIONARY.includes(encoding)) return
    // Decide whether the page holds booleans or dictionary indexes exactly as hyparquet does: by the column type for a
    // version 1 page, and by the encoding for a version 2 page.
    if (page.kind === 'newer' ? encoding === 'RLE' : column.meta.type === 'BOOLEAN')
      checkRuns(bytes, { at, width: 1, count, length: null })
    else {
      const width = bytes[at] ?? 0
      if (width > 0 || page.kind === 'newer')
        checkRuns(bytes, { at: at + 1, width, count, length: bytes.length - at - 1 })
    }
  }

  private reserve(bytes: number): void {
    this.memory += bytes
    checkLimit(this.limits, 'parquet.group.max.bytes', this.memory, 'a row group needs more bytes of memory than')
  }
}

function decompressPage(decompress: Decompress, bytes: Uint8Array, length: number): Uint8Array {
  try {
    return decompress(bytes, { maxOutputLength: length })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_BUFFER_TOO_LARGE') throw error
    throw new Error('a decompressed page has more bytes than its header declares', { cause: error })
  }
}

function toColumn(meta: ColumnMetaData | undefined, schema: SchemaTree): Column {
  if (meta === undefined) throw new Error('a column has no metadata')
  const start = Number(meta.dictionary_page_offset || meta.data_page_offset)
  const end = start + Number(meta.total_compressed_size)
  return { meta, start, end, path: getTreePath(schema, meta.path_in_schema), pages: [] }
}

function parsePageHeader(header: Fields): Page {
  const [older, dictionary, newer] = [header.get(5), header.get(7), header.get(8)] as (Fields | undefined)[]
  const own = newer ?? older ?? dictionary
  if (own === undefined) throw corruptPage()
  const kind = own === newer ? 'newer' : own === older ? 'older' : 'dictionary'
  const [values, nulls] = [numberField(own, 1), kind === 'newer' ? numberField(own, 2) : 0]
  if (nulls > values) throw corruptPage()
  return {
    kind,
    values,
    nulls,
    bytes: numberField(header, 2),
    encoding: ENCODINGS[numberField(own, kind === 'newer' ? 4 : 2)],
  }
}

function numberField(fields: Fields, id: number): number {
  const value = fields.get(id)
  if (typeof value !== 'number' || value < 0) throw corruptPage()
  return value
}

function corruptPage(): Error {
  return new Error('a page header is corrupt')
}

/** How many bits the largest level needs. */
function bitWidth(level: number): number {
  return 32 - Math.clz32(level)
}

/**
 * Returns the total decoded length of prefix-compressed strings. It can far exceed the stored size, because shared
 * prefixes are omitted.
 */
function lengthOfTexts(bytes: Uint8Array, offset: number, count: number): number {
  const reader = { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset }
  const lengths = new Int32Array(count)
  let sum = 0
  for (let part = 0; part < 2; part++) {
    deltaBinaryUnpack(reader, count, lengths)
    for (const length of lengths) sum += length
  }
  return sum
}
