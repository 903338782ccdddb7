import type { Path } from './alter-table.ts'
import { readPath } from './statement.ts'
import { type RunsComment, Tokens, tokenize } from './tokens.ts'

const MODIFIERS = ['LOW_PRIORITY', 'HIGH_PRIORITY', 'DELAYED', 'QUICK', 'IGNORE', 'INTO', 'FROM']
/** The keywords that can follow the table name and alias in a single-table `UPDATE` or `DELETE`. */
const AFTER_TABLE = ['SET', 'WHERE', 'ORDER', 'LIMIT', 'PARTITION', 'RETURNING', 'FOR']

/**
 * Returns the table whose rows a statement changes, `unknown` if that is ambiguous, or null if it changes no rows.
 * Sessions with `binlog_format=STATEMENT` or `MIXED` log such statements instead of row events.
 */
export function changedTable(sql: string, database: string, runsComment: RunsComment): Path | 'unknown' | null {
  const from = new Tokens(tokenize(sql.slice(0, 10_000), runsComment))
  if (from.skip('SET', 'STATEMENT')) while (from.next !== null && !from.skip('FOR')) from.take()
  const verb = from.take()?.text.toUpperCase() ?? ''
  switch (verb) {
    case 'INSERT':
    case 'REPLACE':
      skipModifiers(from)
      return readPath(from, database)
    case 'UPDATE':
    case 'DELETE': {
      skipModifiers(from)
      const path = readPath(from, database)
      return isOnly(from) ? path : 'unknown'
    }
    case 'LOAD':
      while (from.next !== null && !from.skip('INTO', 'TABLE')) from.take()
      return readPath(from, database)
    case 'CREATE':
      return filledTable(from, database)
    case 'WITH':
    // SELECT and DO are logged only if they call a function that changes rows.
    case 'SELECT':
    case 'DO':
      return 'unknown'
    default:
      return null
  }
}

function skipModifiers(from: Tokens): void {
  while (MODIFIERS.some((word) => from.skip(word)));
}

function isOnly(from: Tokens): boolean {
  const isEnd = (): boolean => from.next === null || AFTER_TABLE.includes(from.next.text.toUpperCase())
  if (isEnd()) return true
  from.skip('AS')
  return from.name() !== null && isEnd()
}

/** Returns the table that `CREATE TABLE … SELECT` fills. With row-based logging, the binlog omits the SELECT part. */
function filledTable(from: Tokens, database: string): Path | null {
  from.skip('OR', 'REPLACE')
  if (!from.skip('TABLE')) return null
  from.skip('IF', 'NOT', 'EXISTS')
  const path = readPath(from, database)
  while (from.next !== null) {
    if (from.skip('SELECT')) return path
    const group = from.group()
    if (group === null) from.take()
    else if (/^select$/i.test(group[0]?.text ?? '')) return path
  }
  return null
}

/** The temporary tables that a statement creates or drops. */
export function temporaryTables(
  sql: string,
  database: string,
  runsComment: RunsComment,
): { readonly created: readonly Path[]; readonly dropped: readonly Path[] } {
  const none = { created: [], dropped: [] }
  if (!/\btemporary\b/i.test(sql.slice(0, 1_000))) return none
  const from = new Tokens(tokenize(sql.slice(0, 10_000), runsComment))
  const isCreated = from.skip('CREATE')
  if (!isCreated && !from.skip('DROP')) return none
  from.skip('OR', 'REPLACE')
  if (!from.skip('TEMPORARY', 'TABLE')) return none
  if (!from.skip('IF', 'NOT', 'EXISTS')) from.skip('IF', 'EXISTS')
  const paths = [readPath(from, database)]
  if (isCreated) return { ...none, created: paths }
  while (from.skip(',')) paths.push(readPath(from, database))
  return { ...none, dropped: paths }
}
