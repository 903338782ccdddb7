import {
  type AvroSchema,
  DATE,
  DECIMAL,
  decimalText,
  fromAvroSchema,
  narrowInteger,
  parseExactly,
  type Schema,
  type SchemaType,
  structValue,
  TIME,
  TIMESTAMP,
  unscaledText,
} from '@millrace/connect'
import {
  type AsyncBuffer,
  type ColumnChunk,
  type FileMetaData,
  parquetMetadata,
  parquetRead,
  parquetSchema,
  type SchemaElement,
  type SchemaTree,
} from 'hyparquet'
import { OFFSETS } from '../object-names.ts'
import { checkLimit } from './limits.ts'
import { RowGroupValidator } from './parquet-pages.ts'
import type { ObjectFile, Reader } from './reader.ts'
import { ThriftReader } from './thrift.ts'

const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** Overrides hyparquet's parsers to keep raw values, so that no precision is lost. */
const PARSERS = {
  timestampFromMilliseconds: narrowInteger,
  timestampFromMicroseconds: narrowInteger,
  timestampFromNanoseconds: narrowInteger,
  dateFromDays: (days: number) => days,
  // hyparquet's default decoder would strip a leading U+FEFF from each string.
  stringFromBytes: (bytes: Uint8Array) => bytes && UTF8.decode(bytes),
}

/** Reads Parquet files, one row group at a time. */
export const readParquet: Reader = async function* (object) {
  const metadata = withReadableAnnotations(withRawDecimals(await readMetadata(object)))
  const schema = fileSchema(metadata)
  const offsets = metadata.key_value_metadata?.find(({ key }) => key === OFFSETS)?.value
  if (offsets !== undefined) object.reportOffsets(offsets)
  const tree = parquetSchema(metadata)
  for (const group of metadata.row_groups) {
    const checked = new RowGroupValidator(group, tree, object)
    const file: AsyncBuffer = {
      byteLength: object.size,
      async slice(start, end) {
        const bytes = await slice(object, start, end)
        checked.checkHeaders(bytes, start)
        return toArrayBuffer(bytes)
      },
    }
    let rows: readonly Record<string, unknown>[] = []
    const onComplete = (read: readonly Record<string, unknown>[]): void => void (rows = read)
    const { compressors } = checked
    const options = {
      file,
      metadata: withEscapedNames({ ...metadata, row_groups: [checked.group] }),
      parsers: PARSERS,
      compressors,
    }
    await parquetRead({ ...options, utf8: false, rowFormat: 'object', onComplete })
    for (const row of rows) yield () => ({ schema, value: fromParquet(schema, row) })
  }
}

const TAIL_BYTES = 512 * 1024
/** The size of the file trailer: the metadata length and the magic number. */
const END_BYTES = 8

async function readMetadata(object: ObjectFile): Promise<FileMetaData> {
  const { size, limits } = object
  if (size < END_BYTES) throw new Error('it is not a Parquet file')
  let tail = Buffer.from(toArrayBuffer(await object.slice(Math.max(0, size - TAIL_BYTES), size)))
  const length = tail.readUInt32LE(tail.length - END_BYTES) + END_BYTES
  if (length > tail.length && length <= size) {
    checkLimit(limits, 'parquet.group.max.bytes', length, 'its metadata have more bytes than')
    tail = Buffer.from(toArrayBuffer(await object.slice(size - length, size)))
  }
  // Validate the Thrift structure first. hyparquet itself reports an invalid magic number or length.
  if (length <= tail.length) new ThriftReader(tail.subarray(0, -END_BYTES), tail.length - length).struct()
  return parquetMetadata(tail)
}

function slice({ size, ...object }: ObjectFile, start: number, end = size): Promise<Uint8Array> {
  return object.slice(start < 0 ? size + start : start, end < 0 ? size + end : end)
}

function toArrayBuffer({ buffer, byteOffset, length }: Uint8Array): ArrayBuffer {
  return buffer.slice(byteOffset, byteOffset + length) as ArrayBuffer
}

/**
 * Escapes dots in field names. hyparquet joins paths with dots, and would confuse a field `a.b` with the field `b` of a
 * struct `a`.
 */
function withEscapedNames(metadata: FileMetaData): FileMetaData {
  const escapeColumn = ({ meta_data: data, ...column }: ColumnChunk): ColumnChunk =>
    data === undefined
      ? column
      : { ...column, meta_data: { ...data, path_in_schema: data.path_in_schema.map(escapeName) } }
  return {
    ...metadata,
    schema: metadata.schema.map((element) => ({ ...element, name: escapeName(element.name) })),
    row_groups: metadata.row_groups.map((group) => ({ ...group, columns: group.columns.map(escapeColumn) })),
  }
}

function escapeName(name: string): string {
  return name.replaceAll('.', '\0')
}

/** Makes hyparquet return raw decimals, instead of converting them to inexact numbers. */
function withRawDecimals(metadata: FileMetaData): FileMetaData {
  const schema = metadata.schema.map((element): SchemaElement => {
    if (decimalScale(element) === null) return element
    const { converted_type: _, logical_type: __, ...raw } = element
    return { ...raw, scale: decimalScale(element) as number, precision: element.precision ?? 38 }
  })
  return { ...metadata, schema }
}

/**
 * Rewrites type annotations into forms that hyparquet reads correctly.
 *
 * hyparquet recognizes lists and maps only by the older `converted_type` annotation. It also misreads legacy lists, in
 * which the repeated group is the item itself rather than a wrapper. Such lists are read as plain groups, and
 * {@link fromParquet} extracts the items.
 */
function withReadableAnnotations(metadata: FileMetaData): FileMetaData {
  const schema = metadata.schema.map((element, at): SchemaElement => {
    const { converted_type: _, ...rest } = element
    const { logical_type: __, ...plain } = rest
    // Leave geometries as WKB bytes. Leave variants as bytes too, because their parts can be recursive.
    if (SHAPES.includes(element.logical_type?.type ?? '')) return plain
    // Read enums and JSON as strings. hyparquet would return enums as bytes, and parse JSON.
    if (OTHER_TEXTS.includes(element.converted_type ?? element.logical_type?.type ?? ''))
      return { ...plain, converted_type: 'UTF8' }
    // Hide the map from hyparquet, which would convert its keys to strings.
    if (isMap(element)) return { ...rest, logical_type: { type: 'MAP' } }
    if (!isList(element)) return element
    const item = metadata.schema[at + 1]
    return item !== undefined && isItem(item, element.name)
      ? { ...rest, logical_type: { type: 'LIST' } }
      : { ...rest, converted_type: 'LIST' }
  })
  return { ...metadata, schema }
}

const SHAPES = ['GEOMETRY', 'GEOGRAPHY', 'VARIANT']
const OTHER_TEXTS = ['ENUM', 'JSON']

function isList({ converted_type, logical_type }: SchemaElement): boolean {
  return converted_type === 'LIST' || logical_type?.type === 'LIST'
}

function isMap({ converted_type, logical_type, repetition_type }: SchemaElement): boolean {
  // MAP_KEY_VALUE belongs on a map's entries, but old writers put it on the map itself.
  return (
    converted_type === 'MAP' ||
    logical_type?.type === 'MAP' ||
    (converted_type === 'MAP_KEY_VALUE' && repetition_type !== 'REPEATED')
  )
}

/**
 * Whether a list's repeated element is the item itself rather than a wrapper, according to Parquet's
 * backward-compatibility rules.
 */
function isItem({ num_children: children = 0, name }: SchemaElement, list: string): boolean {
  return children !== 1 || name === 'array' || name === `${list}_tuple`
}

/** Returns a column's decimal scale, or null if it is not a decimal. */
function decimalScale({ converted_type, logical_type, scale = 0 }: SchemaElement): number | null {
  if (logical_type?.type === 'DECIMAL') return logical_type.scale
  return converted_type === 'DECIMAL' ? scale : null
}

/**
 * The schema of the records: the Avro schema, if the writer stored one in the file, or else one derived from the
 * Parquet schema.
 */
function fileSchema(metadata: FileMetaData): Schema {
  const avro = metadata.key_value_metadata?.find(({ key }) => key === 'parquet.avro.schema')?.value
  return avro === undefined ? toSchema(parquetSchema(metadata)) : fromAvroSchema(parseExactly(avro) as AvroSchema)
}

const LEAVES: Readonly<Record<string, SchemaType>> = {
  BOOLEAN: 'boolean',
  INT32: 'int32',
  INT64: 'int64',
  INT96: 'int64',
  FLOAT: 'float32',
  DOUBLE: 'float64',
  BYTE_ARRAY: 'bytes',
  FIXED_LEN_BYTE_ARRAY: 'bytes',
}
const TEXTS = ['UTF8', 'STRING', 'UUID']

/** Converts a Parquet field to a Connect schema. A repeated field becomes an array, even without a list annotation. */
function toSchema(tree: SchemaTree): Schema {
  return tree.element.repetition_type === 'REPEATED' ? { type: 'array', values: schemaOfOne(tree) } : schemaOfOne(tree)
}

function schemaOfOne({ element, children }: SchemaTree): Schema {
  const optional = element.repetition_type === 'OPTIONAL' && { optional: true }
  const [inner] = children
  if (isList(element) && inner !== undefined) {
    const item = isItem(inner.element, element.name) ? schemaOfOne(inner) : toSchema(inner.children[0] as SchemaTree)
    return { type: 'array', values: item, ...optional }
  }
  const [keys, values] = inner?.children ?? []
  if (isMap(element) && keys?.element.name === 'key' && values?.element.name === 'value')
    return { type: 'map', keys: toSchema(keys), values: toSchema(values), ...optional }
  if (children.length > 0)
    return {
      type: 'struct',
      fields: children.map((child) => ({ name: child.element.name, schema: toSchema(child) })),
      ...optional,
    }
  return { ...leafSchema(element), ...optional }
}

function leafSchema({ type = 'BYTE_ARRAY', converted_type, logical_type, scale }: SchemaElement): Schema {
  if (scale !== undefined) return { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: String(scale) } }
  const kind = converted_type ?? logical_type?.type ?? ''
  if (TEXTS.includes(kind)) return { type: 'string' }
  if (kind === 'UINT_32') return { type: 'int64' }
  if (kind === 'FLOAT16') return { type: 'float32' }
  const unit = logical_type?.type === 'TIMESTAMP' ? `_${logical_type.unit}` : ''
  const name = type === 'INT96' ? NANOS : LOGICAL[logical_type?.type === 'TIMESTAMP' ? `TIMESTAMP${unit}` : kind]
  return { type: LEAVES[type] as SchemaType, ...(name !== undefined && { name, version: 1 }) }
}

const NANOS = 'io.debezium.time.NanoTimestamp'
/**
 * Maps Parquet time types to logical types. Kafka Connect has nothing finer than milliseconds, so finer units use
 * Debezium's names, which many sinks know.
 */
const LOGICAL: Readonly<Record<string, string>> = {
  DATE,
  TIME_MILLIS: TIME,
  TIMESTAMP_MILLIS: TIMESTAMP,
  TIMESTAMP_MICROS: 'io.debezium.time.MicroTimestamp',
  TIMESTAMP_NANOS: NANOS,
}

/** Converts a value from hyparquet to a Connect value. */
function fromParquet(schema: Schema, value: unknown): unknown {
  // A repeated field is never null, but hyparquet returns no value when it is empty.
  if (value === null || value === undefined) return schema.type === 'array' && schema.optional !== true ? [] : null
  if (schema.name === DECIMAL) return formatDecimal(Number(schema.parameters?.['scale'] ?? 0), value)
  switch (schema.type) {
    case 'struct': {
      const row = value as Readonly<Record<string, unknown>>
      return structValue(schema, (field) => fromParquet(field.schema, row[escapeName(field.name)]))
    }
    case 'array':
      return groupItems(value as readonly unknown[] | object).map((item) => fromParquet(schema.values as Schema, item))
    case 'map': {
      const [keys, values] = [schema.keys as Schema, schema.values as Schema]
      const entries = groupItems(value) as readonly { readonly key: unknown; readonly value: unknown }[]
      return new Map(entries.map((entry) => [fromParquet(keys, entry.key), fromParquet(values, entry.value)]))
    }
    case 'int64':
      return narrowInteger(value as bigint)
    case 'bytes':
      // Copy the bytes, because the value is a view that would keep the whole page in memory.
      return Buffer.from(value as Uint8Array)
    default:
      return value
  }
}

/** Extracts the items of a map or a legacy list, which is read as a group with a single field. */
function groupItems(value: readonly unknown[] | object): readonly unknown[] {
  return Array.isArray(value) ? value : ((Object.values(value)[0] ?? []) as readonly unknown[])
}

function formatDecimal(scale: number, value: unknown): string {
  return value instanceof Uint8Array ? decimalText(value, scale) : unscaledText(BigInt(value as number), scale)
}
