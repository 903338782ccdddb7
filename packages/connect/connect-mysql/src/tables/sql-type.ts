import { type MappedColumn, TYPE } from '../binlog/table-map.ts'

/** The type of a column, from text such as `int(10) unsigned` or `enum('a','b')`. */
export interface SqlType {
  readonly name: string
  /** The numbers in parentheses: length, precision, digits. */
  readonly sizes: readonly number[]
  readonly isUnsigned: boolean
  /** The labels of an ENUM or SET. */
  readonly labels: readonly string[]
}

/** Type synonyms that statements may use. */
const SYNONYMS: Readonly<Record<string, string>> = {
  bool: 'tinyint',
  boolean: 'tinyint',
  int1: 'tinyint',
  int2: 'smallint',
  int3: 'mediumint',
  middleint: 'mediumint',
  int4: 'int',
  integer: 'int',
  int8: 'bigint',
  dec: 'decimal',
  fixed: 'decimal',
  numeric: 'decimal',
  real: 'double',
  float4: 'float',
  float8: 'double',
  'double precision': 'double',
  character: 'char',
  nchar: 'char',
  'national char': 'char',
  nvarchar: 'varchar',
  'character varying': 'varchar',
  'national varchar': 'varchar',
  long: 'mediumtext',
  'long varchar': 'mediumtext',
  geomcollection: 'geometrycollection',
}

const UNSIGNED = /\b(?:unsigned|zerofill)\b/i

/** Parses a type as it appears in information_schema or in DDL. */
export function parseType(text: string): SqlType {
  const [, words = '', rest = ''] =
    /^\s*([a-z]\w*(?:\s+(?:precision|varying|char|varchar)\b)?)\s*(.*)$/is.exec(text) ?? []
  const lower = words.toLowerCase().replace(/\s+/g, ' ')
  const name = SYNONYMS[lower] ?? lower
  if (name === 'enum' || name === 'set') return { name, sizes: [], isUnsigned: false, labels: parseLabels(rest) }
  const [, sizes = ''] = /^\(([\d\s,]+)\)/.exec(rest) ?? []
  const numbers = sizes === '' ? [] : sizes.split(',').map(Number)
  // FLOAT(p) gives the precision in bits.
  const isDouble = name === 'float' && numbers.length === 1 && Number(sizes) > 24
  return {
    name: isDouble ? 'double' : name,
    sizes: sizes === '' && name === 'decimal' ? [10, 0] : numbers,
    isUnsigned: UNSIGNED.test(rest),
    labels: [],
  }
}

const ESCAPES: Readonly<Record<string, string>> = {
  '0': '\0',
  n: '\n',
  r: '\r',
  t: '\t',
  b: '\b',
  Z: '\x1a',
  '%': '\\%',
  _: '\\_',
}

/** The content of a string literal, without its quotes. */
export function unquote(text: string, quote: '"' | "'" = "'"): string {
  return text.replace(quote === '"' ? /""|\\(.)/gs : /''|\\(.)/gs, (_, escaped?: string) =>
    escaped === undefined ? quote : (ESCAPES[escaped] ?? escaped),
  )
}

function parseLabels(list: string): readonly string[] {
  return Array.from(list.matchAll(/'((?:[^'\\]|''|\\.)*)'/gs), ([, label = '']) => unquote(label))
}

const GEOMETRIES = [
  'geometry',
  'point',
  'linestring',
  'polygon',
  'multipoint',
  'multilinestring',
  'multipolygon',
  'geometrycollection',
]

export function isGeometry({ name }: SqlType): boolean {
  return GEOMETRIES.includes(name)
}

const STORED: Readonly<Record<string, string>> = {
  tinyint: 'tiny',
  smallint: 'short',
  mediumint: 'int24',
  int: 'long',
  bigint: 'longlong',
  float: 'float',
  double: 'double',
  year: 'year',
  date: 'date',
  char: 'string',
  binary: 'string',
  varchar: 'varchar',
  varbinary: 'varchar',
  tinytext: 'blob 1',
  tinyblob: 'blob 1',
  text: 'blob 2',
  blob: 'blob 2',
  mediumtext: 'blob 3',
  mediumblob: 'blob 3',
  longtext: 'blob 4',
  longblob: 'blob 4',
  json: 'json',
  vector: 'vector',
  enum: 'enum',
  set: 'set',
  uuid: 'string',
  inet6: 'string',
  inet4: 'string',
}

/** Returns a type's storage format, for comparison with the result of {@link storedAs}. */
export function storageType(type: SqlType): string {
  const [first = 0, second = 0] = type.sizes
  if (type.name === 'decimal') return `decimal ${first} ${second}`
  if (type.name === 'bit') return `bit ${type.sizes[0] ?? 1}`
  if (type.name === 'time' || type.name === 'datetime' || type.name === 'timestamp') return `${type.name} ${first}`
  if (isGeometry(type)) return 'geometry'
  return STORED[type.name] ?? type.name
}

const NAMES = new Map<number, string>(Object.entries(TYPE).map(([name, type]) => [type, name]))
const OLD_TIMES: Readonly<Record<number, string>> = {
  [TYPE.oldTime]: 'time 0',
  [TYPE.oldDatetime]: 'datetime 0',
  [TYPE.oldTimestamp]: 'timestamp 0',
}

/**
 * Returns the storage format of a column in a table map. MariaDB's compressed columns count as ordinary columns,
 * although they have an extra byte.
 */
export function storedAs({ type, meta }: MappedColumn): string {
  if (type === TYPE.varcharCompressed) return 'varchar'
  if (type === TYPE.blobCompressed) return `blob ${meta}`
  const name = NAMES.get(type) ?? String(type)
  if (type === TYPE.decimal) return `decimal ${meta >> 8} ${meta & 0xff}`
  if (type === TYPE.bit) return `bit ${(meta >> 8) * 8 + (meta & 0xff)}`
  if (type === TYPE.time || type === TYPE.datetime || type === TYPE.timestamp || type === TYPE.blob)
    return `${name} ${meta}`
  return OLD_TIMES[type] ?? name
}

const BY_STORAGE: Readonly<Record<string, readonly [text: string, binary: string]>> = {
  string: ['char', 'binary'],
  varchar: ['varchar', 'varbinary'],
  'blob 1': ['tinytext', 'tinyblob'],
  'blob 2': ['text', 'blob'],
  'blob 3': ['mediumtext', 'mediumblob'],
  'blob 4': ['longtext', 'longblob'],
}

const PLAIN = new Map(Object.entries(STORED).map(([name, stored]) => [stored, name]))

/**
 * The SQL type of a column that is known only from the binlog. `charBytes` is the maximum bytes per character; 0 for
 * binary columns.
 */
export function typeText(column: MappedColumn, charBytes: number, labels: readonly string[]): string {
  const stored = storedAs(column)
  const kinds = BY_STORAGE[stored]
  if (kinds !== undefined) {
    const name = kinds[charBytes > 0 ? 0 : 1]
    const bytes = column.type === TYPE.varcharCompressed ? column.meta - 1 : column.meta
    return stored.startsWith('blob') ? name : `${name}(${Math.floor(bytes / Math.max(charBytes, 1))})`
  }
  if (column.type === TYPE.enum || column.type === TYPE.set)
    return `${stored}(${labels.map((label) => `'${label.replaceAll('\\', '\\\\').replaceAll("'", "''")}'`).join()})`
  const [name = '', ...sizes] = stored.split(' ')
  if (sizes.length > 0) return `${name}(${sizes.join()})`
  return `${PLAIN.get(name) ?? name}${column.isUnsigned === true && column.type !== TYPE.year ? ' unsigned' : ''}`
}
