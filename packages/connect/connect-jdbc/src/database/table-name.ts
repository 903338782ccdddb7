import type { TableName } from './database.ts'

/** The default of `progress.table`. */
export const PROGRESS_TABLE = 'millrace_sink_progress'

const PART = /"(?:[^"]|"")+"|`(?:[^`]|``)+`|[^."`]+/g

/** Splits `schema."my table"` at unquoted dots. Both double quotes and MySQL's backticks are recognized. */
export function splitName(text: string): readonly string[] {
  const parts = text.match(PART) ?? []
  if (parts.length === 0 || parts.join('.') !== text) throw new Error(`"${text}" is not a valid table name.`)
  return parts.map((part) => {
    const quote = part.charAt(0)
    return quote === '"' || quote === '`' ? part.slice(1, -1).replaceAll(quote + quote, quote) : part
  })
}

/** Interprets the last two parts of a qualified name as schema and table. */
export function toTableName(parts: readonly string[]): TableName {
  return { schema: parts.at(-2) ?? null, name: parts.at(-1) as string }
}

/** Returns the unquoted table name, as used in offsets and table lists. */
export function plainName({ schema, name }: TableName): string {
  return schema === null ? name : `${schema}.${name}`
}
