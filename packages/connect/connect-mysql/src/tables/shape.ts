import type { Charsets } from '../binlog/charsets.ts'
import { type MappedColumn, type TableMap, TYPE } from '../binlog/table-map.ts'
import { differByTimeZone } from './defaults.ts'
import { parseType, storageType, storedAs, typeText } from './sql-type.ts'

/** A column of one version of a table. */
export interface ColumnShape {
  readonly name: string
  /** The SQL type, such as `int unsigned` or `enum('a','b')`. */
  readonly type: string
  /** The character set, or null for a non-character type. */
  readonly charset: string | null
  readonly isOptional: boolean
  /** The text of the default; null if there is none, or if it is computed. */
  readonly default: string | null
  /** Set if the column is `AUTO_INCREMENT`. */
  readonly isNumbered?: true
}

/**
 * One version of a table's structure. It is stored with the offsets, so its fields must stay compatible with existing
 * offsets.
 */
export interface TableShape {
  readonly columns: readonly ColumnShape[]
  /** The columns of the primary key, or else of the first unique key on NOT NULL columns. */
  readonly key: readonly string[]
  /** Set if `key` is known to be the primary key. Changes to the key can then be derived from DDL statements alone. */
  readonly hasPrimaryKey?: true
  /** The character set of new columns; absent if it is unknown. */
  readonly charset?: string
}

/** Whether a table map is consistent with this version of the table. */
export function fits(shape: TableShape, map: TableMap, charsets: Charsets): boolean {
  if (shape.columns.length !== map.columns.length) return false
  if (!shape.columns.every((column, at) => columnFits(column, map.columns[at] as MappedColumn, charsets))) return false
  const primary = map.key?.map((at) => map.columns[at]?.name)
  return primary === undefined || primary.length === 0 || primary.join('\n') === shape.key.join('\n')
}

/** MariaDB types that are stored as bytes, but report a character set for their text form. */
const ADDRESSES = ['uuid', 'inet6', 'inet4']

/** Returns a column's character set, or null for a binary column. */
function textCharset({ collation }: MappedColumn, charsets: Charsets): string | null {
  const name = collation === null ? null : charsets.nameOf(collation)
  return name === 'binary' ? null : name
}

/** Whether a column matches its table map entry. Metadata that the binlog omits is assumed to match. */
function columnFits(shape: ColumnShape, mapped: MappedColumn, charsets: Charsets): boolean {
  const type = parseType(shape.type)
  if (storageType(type) !== storedAs(mapped) || shape.isOptional !== mapped.isOptional) return false
  if (mapped.name !== null && mapped.name !== shape.name) return false
  if (mapped.isUnsigned !== null && mapped.type !== TYPE.year && mapped.isUnsigned !== type.isUnsigned) return false
  if (mapped.collation !== null && !ADDRESSES.includes(type.name) && textCharset(mapped, charsets) !== shape.charset)
    return false
  const labels = decodeLabels(mapped, charsets)
  return labels === null || labels.join('\n') === type.labels.join('\n')
}

function decodeLabels({ labels, collation }: MappedColumn, charsets: Charsets): readonly string[] | null {
  if (labels === null) return null
  const decode = charsets.decoding(collation === null ? 'utf8mb4' : charsets.nameOf(collation))
  return labels.map(decode)
}

/**
 * Builds a table version from a table map that was logged with `binlog_row_metadata=FULL`. The map lacks defaults and
 * unique keys, so these are copied from the table's other known versions (`others`). A default is copied only if its
 * column still has the same type.
 */
export function shapeFromTableMap(map: TableMap, others: readonly TableShape[], charsets: Charsets): TableShape | null {
  if (map.key === null) return null
  const columns = map.columns.map((mapped): ColumnShape => {
    const name = mapped.name ?? ''
    const same = others
      .flatMap((shape) => shape.columns.find((column) => column.name === name) ?? [])
      .find((column) => columnFits(column, mapped, charsets))
    if (same !== undefined) return same
    const charset = textCharset(mapped, charsets)
    const type = typeText(
      mapped,
      charset === null ? 0 : charsets.maxBytesPerChar(charset),
      decodeLabels(mapped, charsets) ?? [],
    )
    return { name, type, charset, isOptional: mapped.isOptional, default: null }
  })
  const names = new Set(columns.filter(({ isOptional }) => !isOptional).map(({ name }) => name))
  const unique = others.find(({ key }) => key.length > 0 && key.every((name) => names.has(name)))?.key ?? []
  const primary = map.key.map((at) => map.columns[at]?.name ?? '')
  return { columns, key: primary.length > 0 ? primary : unique }
}

/** The types that have a character set. */
export const TEXT = /^(?:char|varchar|tinytext|text|mediumtext|longtext|enum|set)$/

/**
 * Completes a table structure that was derived from DDL, by adding the details that the server chose. If neither the
 * DDL nor the binlog names a column's character set, the one in the `current` table is used.
 */
export function resolveShape(
  shape: TableShape,
  map: TableMap,
  { charsets, current }: { readonly charsets: Charsets; readonly current: TableShape | null },
): TableShape {
  const columns = shape.columns.map((written, at) => {
    const mapped = map.columns[at]
    // MariaDB keeps JSON as text.
    const isJsonText = mapped?.type === TYPE.blob && parseType(written.type).name === 'json'
    const column = isJsonText ? { ...written, type: 'longtext', charset: 'utf8mb4' } : withUtcDefault(written, current)
    const inCatalog = current?.columns.find(({ name }) => name === column.name)?.charset
    // Ignore unknown names: MariaDB collations such as `uca1400_ai_ci` do not start with a character set.
    const named = [column.charset, inCatalog, shape.charset].find(
      (candidate) => typeof candidate === 'string' && charsets.has(candidate),
    )
    const isKnown = mapped !== undefined && mapped.collation !== null
    const name = isKnown ? textCharset(mapped, charsets) : (named ?? current?.charset ?? charsets.standard)
    const charset = TEXT.test(parseType(column.type).name) && name !== 'binary' ? name : null
    if (mapped === undefined) return { ...column, charset }
    // Auto-increment, TIMESTAMP and key columns can be implicitly NOT NULL, depending on the server and session, so
    // trust the binlog for them.
    const isImplicit = column.isNumbered === true || mapped.type === TYPE.timestamp || shape.key.includes(column.name)
    const { isOptional } = isImplicit ? mapped : column
    return { ...column, type: resolveType(column.type, charset, mapped), charset, isOptional }
  })
  const isKeyValid = columns.every(({ name, isOptional }) => !isOptional || !shape.key.includes(name))
  return { ...shape, columns, key: isKeyValid ? shape.key : [] }
}

/**
 * Replaces a `TIMESTAMP` default with its UTC value from the catalog, unless the default has changed since the DDL ran.
 * The value in the DDL cannot be converted directly: it is in the session's time zone, which the binlog may just call
 * `SYSTEM`.
 */
function withUtcDefault(column: ColumnShape, current: TableShape | null): ColumnShape {
  if (parseType(column.type).name !== 'timestamp') return column
  const stored = current?.columns.find(({ name }) => name === column.name)?.default ?? null
  return differByTimeZone(column.default, stored) ? { ...column, default: stored } : column
}

/**
 * Returns the column type that the server actually used, which can differ from the type in the DDL. The server picks
 * the size of `TEXT(n)` and `BLOB(n)`, widens text for a new character set, and turns text with the `binary` character
 * set into a binary type.
 */
function resolveType(written: string, charset: string | null, mapped: MappedColumn): string {
  const type = parseType(written)
  const isResized =
    /text$|blob$|^var/.test(type.name) && mapped.type === TYPE.blob && storageType(type) !== storedAs(mapped)
  const isBinary = charset === null && /char$|text$/.test(type.name) && storageType(type) === storedAs(mapped)
  return isResized || isBinary ? typeText(mapped, charset === null ? 0 : 1, []) : written
}
