import type { DatabaseError } from 'pg'
import type { Column, Database, Search, SqlValue, WiderType, Write } from './database.ts'
import { standardSql } from './standard-statements.ts'

/** Builds a statement that takes one array parameter per column, so its text is the same for any number of rows. */
export function writeSql(database: Database, write: Write | Search): string {
  const { columns } = write
  const arrays = columns.map((column, at) => `$${at + 1}::${isSentAsText(column) ? 'text' : column.type}[]`)
  return standardSql(database, write, {
    rows: `unnest(${arrays.join()}) AS v(${columns.map((_, at) => `c${at}`).join()})`,
    rowId: 't.tableoid, t.ctid',
    value: (column, at) => (isSentAsText(column) ? `v.c${at}::${column.type}` : `v.c${at}`),
    exact: (text) => `${text}::text COLLATE "C"`,
    sameOrNull({ column, stored, value }, isSame) {
      // Types such as `json` and `point` have no equality operator, so their text is compared.
      const isEqual = /^(json|array|other)$/.test(column.kind) ? `${stored}::text = ${value}::text` : isSame
      return `(${isEqual} OR (${stored} IS NULL AND ${value} IS NULL))`
    },
  })
}

/** Whether a column's values must be sent as text, because `unnest` would expand arrays and composite types. */
function isSentAsText({ kind }: Column): boolean {
  return kind === 'array' || kind === 'other'
}

/**
 * Returns the columns whose value may have caused an error. The server names a parameter that it cannot parse, but at
 * most the type of a failed cast.
 */
export function suspectColumns(
  { code = '', message, where = '' }: DatabaseError,
  { columns, rows }: Write,
): readonly Column[] {
  const [row] = rows
  if (!code.startsWith('22') || row === undefined || rows.length > 1) return []
  const parsed = columns[Number(/parameter \$(\d+)/.exec(where)?.[1]) - 1]
  if (parsed !== undefined) return [parsed]
  const cast = columns.filter(
    (column, at) => row[at] !== null && (isSentAsText(column) || /^(text|decimal|bits)$/.test(column.kind)),
  )
  const named = cast.filter(({ type, length = '' }) => message.includes(length === '' ? type : `${type}(${length})`))
  return named.length > 0 ? named : cast.filter(isSentAsText)
}

export function toColumnArrays({ columns, rows }: Pick<Write, 'columns' | 'rows'>): string[] {
  return columns.map((_, at) => arrayText(rows.map((row) => elementText(row[at] as SqlValue))))
}

/**
 * Selects a table's `Constraints` as JSON, including those of its partitions. The sink knows only the table's own name,
 * so it cannot follow foreign keys on the partitions. Such keys set `hasUnknownEffects` instead. The query detects them
 * by the internal triggers that enforce them.
 */
export const CONSTRAINTS = `
  SELECT json_build_object(
    'hasUnknownEffects', bool_or(relkind NOT IN ('r', 'p') OR relhasrules
      OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND (NOT tgisinternal OR relispartition OR c.oid <> to_regclass($1)))),
    'hasSecondUniqueIndex', bool_or((SELECT count(*) FROM pg_index WHERE indrelid = c.oid AND (indisunique OR indisexclusion)) > 1),
    'references', ARRAY(
      SELECT json_build_object('child', child.relname, 'parent', parent.relname, 'parentColumn', attname)
      FROM pg_constraint JOIN pg_class child ON child.oid = conrelid JOIN pg_class parent ON parent.oid = confrelid
      JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey)
      WHERE pg_constraint.oid IN (SELECT tgconstraint FROM pg_trigger WHERE tgrelid = to_regclass($1))),
    'indexes', (
      SELECT CASE WHEN bool_or(is_generated) THEN NULL ELSE coalesce(json_agg(own), '[]') END FROM (
        SELECT (SELECT relname FROM pg_class WHERE oid = indexrelid) AS name, array_agg(attname ORDER BY place) AS columns,
          CASE WHEN indisprimary THEN 'primary' WHEN indisunique THEN 'unique' ELSE 'plain' END AS kind,
          indisprimary AND bool_or(atthasdef OR attidentity <> '') AS is_generated
        FROM pg_index CROSS JOIN unnest(indkey::int2[], indoption::int2[]) WITH ORDINALITY AS part (number, option, place)
        JOIN pg_attribute ON attrelid = indrelid AND attnum = number
        WHERE indrelid = to_regclass($1) AND option IS NOT NULL GROUP BY indexrelid, indisprimary, indisunique) AS own
      HAVING (SELECT relkind FROM pg_class WHERE oid = to_regclass($1)) = 'r')) AS json
  FROM pg_class c WHERE c.oid = ANY (to_regclass($1)::oid || ARRAY(SELECT inhrelid FROM pg_inherits WHERE inhparent = to_regclass($1)))`

/**
 * Selects a column's COLLATE clause, which must be restated when its type changes. Returns no row for a domain column,
 * because changing its type would drop the domain's constraints and default.
 */
export const COLLATE_CLAUSE = `
  SELECT coalesce(' COLLATE ' || collnamespace::regnamespace || '.' || quote_ident(collname), '') AS clause
  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_collation c ON c.oid = attcollation
  WHERE attrelid = to_regclass($1) AND attname = $2 AND typtype <> 'd'`

/** The widest PostgreSQL type of each kind. */
export const WIDEST: Readonly<Record<WiderType['kind'], string>> = {
  integer: 'BIGINT',
  decimal: 'NUMERIC',
  float: 'DOUBLE PRECISION',
  text: 'VARCHAR',
  time: 'TIME',
  timestamp: 'TIMESTAMP',
  instant: 'TIMESTAMPTZ',
}

/** Formats an element of a column's parameter array. An element that is itself an array is sent as text. */
function elementText(value: SqlValue): string {
  return Array.isArray(value) ? quote(valueText(value)) : valueText(value)
}

/** Formats a value for use inside an array literal. */
function valueText(value: SqlValue): string {
  switch (typeof value) {
    case 'string':
      return quote(value)
    case 'boolean':
      return value ? 't' : 'f'
    case 'object':
      if (value === null) return 'NULL'
      return value instanceof Uint8Array ? `"\\\\x${hex(value)}"` : arrayText(value.map(valueText))
    default:
      return String(value)
  }
}

/** Formats a standalone value as text. */
export function plainText(value: SqlValue): string {
  if (value instanceof Uint8Array) return `\\x${hex(value)}`
  return Array.isArray(value) ? arrayText(value.map(valueText)) : String(value)
}

function arrayText(elements: readonly string[]): string {
  return `{${elements.join()}}`
}

function quote(text: string): string {
  return `"${/["\\]/.test(text) ? text.replaceAll(/["\\]/g, '\\$&') : text}"`
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex')
}

export interface TypeRow {
  /**
   * The type name without its length, for use in casts. A cast to `varchar(3)` would silently truncate a longer string,
   * which the column should reject instead.
   */
  readonly type: string
  readonly name: string
  readonly modifier: string
  /** The type modifier. For a domain, this is the modifier of its base type. */
  readonly inner_modifier: string
  readonly element_type: string | null
  readonly element_name: string | null
  readonly required: 't' | 'f'
  readonly automatic: 't' | 'f'
  readonly computed: 't' | 'f'
  readonly fixed: 't' | 'f'
  readonly cached: 't' | 'f'
  readonly loose: 't' | 'f'
  /** The version of the server, such as 180001. */
  readonly version: string
}

/**
 * Selects the column types. A domain is treated as its base type. Arrays of boxes and types such as `int2vector` are
 * read as text, because their elements are not comma-separated.
 */
export const COLUMNS = `
  SELECT format_type(t.oid, -1) AS type, coalesce(base.typname, t.typname) AS name,
    modifier, CASE WHEN base.oid IS NULL THEN modifier ELSE t.typtypmod END AS inner_modifier,
    format_type(element.oid, -1) AS element_type, element.typname AS element_name,
    coalesce(attnotnull, false) AS required,
    coalesce(attidentity <> '' OR pg_get_expr(adbin, adrelid) LIKE 'nextval(%', false) AS automatic,
    coalesce(to_jsonb(a) ->> 'attgenerated' <> '', false) AS computed, coalesce(attidentity = 'a', false) AS fixed,
    coalesce(base.typname, t.typname) = 'citext' OR coalesce(to_jsonb(c) ->> 'collisdeterministic' = 'false', false) AS loose,
    EXISTS (SELECT FROM pg_sequence WHERE seqcache > 1 AND seqrelid IN (
      SELECT refobjid FROM pg_depend WHERE classid = 'pg_attrdef'::regclass AND objid = pg_attrdef.oid
      UNION ALL SELECT objid FROM pg_depend
        WHERE refclassid = 'pg_class'::regclass AND refobjid = relation AND refobjsubid = number AND deptype = 'i'
    )) AS cached,
    current_setting('server_version_num') AS version
  FROM unnest($1::oid[], $2::int[], $3::oid[], $4::int[]) WITH ORDINALITY AS field (type, modifier, relation, number, place)
  JOIN pg_type t ON t.oid = field.type
  LEFT JOIN pg_type base ON base.oid = t.typbasetype
  LEFT JOIN pg_type element ON element.oid = coalesce(base.typelem, t.typelem)
    AND coalesce(base.typinput, t.typinput) = 'array_in'::regproc AND element.typdelim = ','
  LEFT JOIN pg_attribute a ON attrelid = relation AND attnum = number
  LEFT JOIN pg_collation c ON c.oid = attcollation
  LEFT JOIN pg_attrdef ON adrelid = relation AND adnum = number
  ORDER BY place`
