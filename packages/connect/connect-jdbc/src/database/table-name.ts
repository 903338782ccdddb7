import type { TableName } from './database.ts'

/** The default of `progress.table`. */
export const PROGRESS_TABLE = 'millrace_sink_progress'

const PART = /"(?:[^"]|"")+"|`(?:[^`]|``)+`|[^."`]+/g

/** Splits `schema."my table"` at the dots that are not quoted. Quotes are `"` or those of MySQL. */
export function splitName(text: string): readonly string[] {
  const parts = text.match(PART) ?? []
  if (parts.length === 0 || parts.join('.') !== text) throw new Error(`"${text}" is not a valid table name.`)
  return parts.map((part) => {
    const quote = part.charAt(0)
    return quote === '"' || quote === '`' ? part.slice(1, -1).replaceAll(quote + quote, quote) : part
  })
}

/** The table that the last parts of a name stand for. */
export function toTableName(parts: readonly string[]): TableName {
  return { schema: parts.at(-2) ?? null, name: parts.at(-1) as string }
}

/** The name without quotes, as offsets and lists of tables have it. */
export function plainName({ schema, name }: TableName): string {
  return schema === null ? name : `${schema}.${name}`
}
