import { isDeepStrictEqual } from 'node:util'
import type { ColumnShape, TableShape } from '../tables/shape.ts'
import { parseType, type SqlType, storageType } from '../tables/sql-type.ts'
import { alterDraft, type DraftColumn } from './alter-table.ts'
import type { AlterStatement } from './statement.ts'
import { Tokens } from './tokens.ts'

/** What `ALTER TABLE` does to the existing rows. The binlog has no row events for that. */
export type RowEffect = 'rekeyed' | 'altered' | 'missed' | null

/** `history` has the table's versions up to the statement. The topic may have records in each of them. */
export function rowEffect(history: readonly TableShape[], { clauses, isLenient }: AlterStatement): RowEffect {
  if (redefinesLists(clauses)) return 'missed'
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
  // Consumers have the values of a renamed column under its former name.
  const isRenamed = ({ old, now }: DraftColumn): boolean => old !== null && old.toLowerCase() !== now.name.toLowerCase()
  const changed = columns.filter((column) => changesValues(column) || isRenamed(column))
  // A read would write the rows under their new keys, and leave the old ones in the topic.
  if (before.columns.length > 0 && key.some((column) => changed.includes(column))) return 'rekeyed'
  return changed.length > 0 ? 'altered' : null
}

/** Whether list partitions get new values. The server deletes the rows of any value that the statement omits. */
function redefinesLists(clauses: AlterStatement['clauses']): boolean {
  if (!clauses.some((clause) => new Tokens(clause).skip('REORGANIZE', 'PARTITION'))) return false
  return clauses.flat().some(({ kind, text }) => kind === 'word' && /^(?:in|default)$/i.test(text))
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
  if (isLenient && !isWithin(from, to)) return false
  const [source, target] = [precision(from), precision(to)]
  return source !== null && source.family === target?.family && source.digits <= target.digits
}

/** Whether no value of one type is too large for another type of its family. */
function isWithin(from: SqlType, to: SqlType): boolean {
  if (to.labels.length > 0) return from.name === to.name && from.labels.every((label) => to.labels.includes(label))
  // TINYTEXT has 255 bytes, and a character can take four.
  return (from.isUnsigned || !to.isUnsigned) && capacity(from) <= (to.name === 'tinytext' ? 63 : capacity(to))
}

const INTEGER_BITS: Readonly<Record<string, number>> = { tinyint: 8, smallint: 16, mediumint: 24, int: 32, bigint: 64 }
const LENGTH_BITS: Readonly<Record<string, number>> = { tiny: 8, '': 16, medium: 24, long: 32 }

/** Returns the number of digits before the decimal point, or the maximum length. */
function capacity({ name, sizes: [size, scale = 0], isUnsigned, labels }: SqlType): number {
  const [integerBits, lengthBits] = [INTEGER_BITS[name], LENGTH_BITS[name.replace(/text$|blob$/, '')]]
  if (integerBits !== undefined) return Math.log10(2 ** (isUnsigned ? integerBits : integerBits - 1))
  if (lengthBits !== undefined) return 2 ** lengthBits - 1
  if (labels.length > 0) return labels.join().length
  return /date|time/.test(name) ? 0 : (size ?? (name === 'char' ? 1 : Infinity)) - scale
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
