import { newPath, type Path } from './alter-table.ts'
import { tableCharset } from './column-definition.ts'
import { splitAtCommas, type RunsComment, type Token, Tokens, tokenize } from './tokens.ts'

/** A DDL statement that changes tables. The connector ignores all others. */
export type Statement =
  | { readonly kind: 'truncate'; readonly table: Path }
  | {
      readonly kind: 'alter'
      readonly table: Path
      /** The new path, if the statement renames the table. */
      readonly to: Path
      readonly clauses: readonly (readonly Token[])[]
      /** The table that a partition is exchanged with, or converted to or from. */
      readonly other: Path | null
      /** Set for `ALTER IGNORE TABLE`, which deletes the rows and cuts the values that no longer fit. */
      readonly isIgnoring?: true
      /** Set if the session's `sql_mode` is not strict, so that the server cuts the values that no longer fit. */
      readonly isLenient?: true
    }
  | {
      readonly kind: 'create'
      readonly table: Path
      /** Whether the statement has `IF NOT EXISTS`. MySQL logs such a statement even if the table already existed. */
      readonly isConditional: boolean
      /** Whether the statement is `CREATE OR REPLACE`. */
      readonly isReplacing: boolean
      readonly like: Path | null
      readonly parts: readonly (readonly Token[])[]
      /** The table's default character set. */
      readonly charset: string | null
    }
  | { readonly kind: 'drop'; readonly tables: readonly Path[]; readonly isConditional: boolean }
  | { readonly kind: 'drop database'; readonly database: string }
  | { readonly kind: 'rename'; readonly pairs: readonly (readonly [from: Path, to: Path])[] }

export type AlterStatement = Extract<Statement, { readonly kind: 'alter' }>

/** How a server parses statements. */
export interface Dialect {
  readonly runsComment: RunsComment
  /** Whether the server stores database and table names in lowercase. */
  readonly hasLowercaseNames?: boolean
}

/** Parses a query event's statement, and normalizes names as the server does. Returns null if it changes no table. */
export function parseQueryEvent(
  query: {
    readonly sql: string
    readonly database: string
    readonly hasLiteralBackslashes?: true
    readonly isLenient?: true
  },
  { runsComment, hasLowercaseNames }: Dialect,
): Statement | null {
  const sql = query.hasLiteralBackslashes ? query.sql.replaceAll('\\', '\\\\') : query.sql
  const read = readStatement(sql, query.database, runsComment)
  const statement = read?.kind === 'alter' && query.isLenient ? { ...read, isLenient: query.isLenient } : read
  return statement !== null && hasLowercaseNames === true ? withLowercaseNames(statement) : statement
}

const CHANGING = /\b(?:create|alter|drop|rename|truncate)\b/i

/** Parses a statement, with `database` as the default database. Returns null if it changes no table. */
export function readStatement(sql: string, database: string, runsComment: RunsComment): Statement | null {
  if (!CHANGING.test(sql.slice(0, 10_000))) return null
  const from = new Tokens(tokenize(sql, runsComment))
  // Skip MariaDB's `SET STATEMENT … FOR` prefix.
  if (from.skip('SET', 'STATEMENT')) while (from.next !== null && !from.skip('FOR')) from.take()
  const first = from.take()
  if (first?.kind !== 'word') return null
  const table = (): Path => readPath(from, database)
  switch (first.text.toUpperCase()) {
    case 'TRUNCATE':
      from.skip('TABLE')
      return { kind: 'truncate', table: table() }
    case 'CREATE':
      return create(from, table)
    case 'ALTER':
      return alter(from, database)
    case 'DROP':
      return drop(from, table)
    case 'RENAME':
      return from.skip('TABLE') || from.skip('TABLES') ? rename(from, table) : null
    default:
      return null
  }
}

export function readPath(from: Tokens, database: string): Path {
  const first = from.name() ?? ''
  return from.skip('.') ? [first, from.name() ?? ''] : [database, first]
}

/** Skips MariaDB's lock timeout clause, which follows a table name. */
function withoutWait(table: Path, from: Tokens): Path {
  if (from.skip('WAIT')) from.take()
  else from.skip('NOWAIT')
  return table
}

function alter(from: Tokens, database: string): Statement | null {
  let isIgnoring = false
  while (['ONLINE', 'OFFLINE', 'IGNORE'].some((word) => from.startsWith(word)))
    if (from.take()?.text.toUpperCase() === 'IGNORE') isIgnoring = true
  if (!from.skip('TABLE')) return null
  from.skip('IF', 'EXISTS')
  const table = withoutWait(readPath(from, database), from)
  return { ...alterStatement(table, splitAtCommas(from.rest()), database), ...(isIgnoring && { isIgnoring }) }
}

function alterStatement(table: Path, clauses: readonly (readonly Token[])[], database = ''): AlterStatement {
  const rest = new Tokens(clauses.flat())
  while (rest.next !== null && !rest.startsWith('TABLE')) rest.take()
  const other = rest.skip('TABLE') ? readPath(rest, database || table[0]) : null
  return { kind: 'alter', table, to: newPath(table, clauses, database), clauses, other }
}

function create(from: Tokens, table: () => Path): Statement | null {
  const isReplacing = from.skip('OR', 'REPLACE')
  if (!from.skip('TABLE')) return createIndex(from, table)
  const isConditional = from.skip('IF', 'NOT', 'EXISTS')
  const created = { kind: 'create', isConditional, isReplacing, table: table() } as const
  // The `LIKE` clause may be in parentheses.
  if (from.skip('LIKE') || from.skip('(', 'LIKE')) return { ...created, like: table(), parts: [], charset: null }
  const parts = splitAtCommas(from.group() ?? [])
  return { ...created, like: null, parts, charset: tableCharset(from) }
}

/**
 * Parses `CREATE UNIQUE INDEX`, which matters because the index can become the key of a table without a primary key.
 */
function createIndex(from: Tokens, table: () => Path): Statement | null {
  if (!from.skip('UNIQUE')) return null
  while (from.next !== null && !from.skip('ON')) from.take()
  return alterStatement(table(), [])
}

function drop(from: Tokens, table: () => Path): Statement | null {
  if (from.skip('INDEX')) {
    from.skip('IF', 'EXISTS')
    const clause = ['DROP', 'INDEX', from.name() ?? ''].map((text): Token => ({ kind: 'word', text }))
    while (from.next !== null && !from.skip('ON')) from.take()
    return alterStatement(table(), [clause])
  }
  if (from.skip('DATABASE') || from.skip('SCHEMA')) {
    from.skip('IF', 'EXISTS')
    return { kind: 'drop database', database: from.name() ?? '' }
  }
  if (!from.skip('TABLE') && !from.skip('TABLES')) return null
  const isConditional = from.skip('IF', 'EXISTS')
  const tables = [table()]
  while (from.skip(',')) tables.push(table())
  return { kind: 'drop', tables, isConditional }
}

function rename(from: Tokens, table: () => Path): Statement {
  from.skip('IF', 'EXISTS')
  const pairs: (readonly [Path, Path])[] = []
  do {
    const old = withoutWait(table(), from)
    from.skip('TO')
    pairs.push([old, table()])
  } while (from.skip(','))
  return { kind: 'rename', pairs }
}

/** Lowercases a statement's database and table names, as the server does with `lower_case_table_names=1`. */
export function withLowercaseNames(statement: Statement): Statement {
  const lowercase = ([database, table]: Path): Path => [database.toLowerCase(), table.toLowerCase()]
  switch (statement.kind) {
    case 'truncate':
      return { ...statement, table: lowercase(statement.table) }
    case 'alter':
      return {
        ...statement,
        table: lowercase(statement.table),
        to: lowercase(statement.to),
        other: statement.other && lowercase(statement.other),
      }
    case 'create':
      return { ...statement, table: lowercase(statement.table), like: statement.like && lowercase(statement.like) }
    case 'drop':
      return { ...statement, tables: statement.tables.map(lowercase) }
    case 'drop database':
      return { ...statement, database: statement.database.toLowerCase() }
    default:
      return { ...statement, pairs: statement.pairs.map(([from, to]) => [lowercase(from), lowercase(to)]) }
  }
}
