import type { ColumnShape, TableShape } from '../tables/shape.ts'
import { parseType } from '../tables/sql-type.ts'
import { applyAlter } from './alter-table.ts'
import type { Token } from './tokens.ts'

/** Whether `ALTER TABLE` fills a new column or rounds an existing one. The binlog has no row events for that. */
export function changesValues(before: TableShape, clauses: readonly (readonly Token[])[]): boolean {
  const known = new Map(before.columns.map((column) => [column.name.toLowerCase(), column]))
  const added = new Set(applyAlter({ columns: [], key: [] }, clauses).columns.map(({ name }) => name))
  return applyAlter(before, clauses).columns.some((column) => {
    const old = known.get(column.name.toLowerCase())
    if (old !== undefined) return (fractionDigits(column) ?? Infinity) < (fractionDigits(old) ?? -Infinity)
    return added.has(column.name) && (!column.isOptional || column.default !== null || column.isNumbered === true)
  })
}

/** How finely a column stores numbers or times, or null for other types. */
function fractionDigits({ type }: ColumnShape): number | null {
  const { name, sizes } = parseType(type)
  if (name === 'date') return -1
  if (name.includes('time')) return sizes[0] ?? 0
  if (name === 'float' || name === 'double') return sizes[1] ?? (name === 'float' ? 7 : 16)
  return /^(decimal|(tiny|small|medium|big)?int)$/.test(name) ? (sizes[1] ?? 0) : null
}
