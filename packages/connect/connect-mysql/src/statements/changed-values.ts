import { isDeepStrictEqual } from 'node:util'
import type { ColumnShape, TableShape } from '../tables/shape.ts'
import { parseType, type SqlType, storageType } from '../tables/sql-type.ts'
import { alterDraft, type DraftColumn } from './alter-table.ts'
import type { AlterStatement } from './statement.ts'

/** What `ALTER TABLE` does to the existing rows. The binlog has no row events for that. */
export type RowEffect = 'rekeyed' | 'altered' | null

/** `history` has the table's versions up to the statement. The topic may have records in each of them. */
export function rowEffect(history: readonly TableShape[], { clauses, isLenient }: AlterStatement): RowEffect {
  const before = history.at(-1) ?? { columns: [], key: [] }
  const usedNames = new Set(history.flatMap((shape) => shape.columns.map(({ name }) => name.toLowerCase())))
  const { columns, key } = alterDraft(before, clauses)
  if (
    before.columns.length > 0 &&
    !isDeepStrictEqual(
      key.map(({ old }) => old),
      before.key,
    )
  )
    return 'rekeyed'
  const changesValues = ({ old, now, isComputed }: DraftColumn): boolean => {
    // The topic has the values of another column under this name.
    if (now.name.toLowerCase() !== old?.toLowerCase() && usedNames.has(now.name.toLowerCase())) return true
    const origin = before.columns.find(({ name }) => name === old)
    if (origin === undefined) return isComputed === true || !now.isOptional || now.isNumbered === true
    return isComputed === true || !keepsValues(origin, now, isLenient === true)
  }
  return columns.some(changesValues) ? 'altered' : null
}

/**
 * Whether a redefined column is known to keep its values. In strict SQL mode, the server refuses a value that no longer
 * fits, but it still rounds and converts. In a lenient session, it also cuts values and replaces nulls.
 */
function keepsValues(old: ColumnShape, now: ColumnShape, isLenient: boolean): boolean {
  const [from, to] = [parseType(old.type), parseType(now.type)]
  const fillsNulls = isLenient || now.isNumbered === true || to.name === 'timestamp'
  if (old.isOptional && !now.isOptional && fillsNulls) return false
  if (spell(from) === spell(to)) return true
  if (isLenient) return false
  const [source, target] = [precision(from), precision(to)]
  return source !== null && source.family === target?.family && source.digits <= target.digits
}

/** Returns a text that is the same for all spellings of a type. */
function spell(type: SqlType): string {
  return JSON.stringify({ ...type, name: storageType(type), sizes: type.name.endsWith('int') ? [] : type.sizes })
}

/** Within a family, a type keeps the values of any type that has at most as many digits. */
function precision({ name, sizes: [first = 0, second] }: SqlType): { family: string; digits: number } | null {
  if (/^(?:decimal|(?:tiny|small|medium|big)?int)$/.test(name)) return { family: 'exact', digits: second ?? 0 }
  if (name === 'float' || name === 'double') return { family: name, digits: second ?? Infinity }
  if (name === 'date') return { family: 'datetime', digits: -1 }
  if (name.includes('time')) return { family: name, digits: first }
  // CHAR drops trailing spaces, and ENUM and SET replace a text with the label that compares equal to it.
  if (/^(?:enum|set|char|varchar|\w*text)$/.test(name))
    return { family: 'text', digits: name === 'char' ? 1 : name === 'enum' || name === 'set' ? 0 : 2 }
  return /^varbinary$|blob$/.test(name) ? { family: 'bytes', digits: 0 } : null
}
