import { parseType } from '../tables/sql-type.ts'
import { type ColumnShape, type TableShape, TEXT } from '../tables/shape.ts'
import { readColumn, tableCharset } from './column-definition.ts'
import { readDefault } from './default-clause.ts'
import { splitAtCommas, type Token, Tokens } from './tokens.ts'

export type Path = readonly [database: string, table: string]

/**
 * A column of a table that is being altered. All clauses of the statement refer to a column by its original name, which
 * is why one statement can swap the names of two columns.
 */
export interface DraftColumn {
  /** The column's name before the statement, or null if the statement adds it. */
  readonly old: string | null
  now: ColumnShape
  /** Whether the statement computes the column's value in the existing rows, from a default or an expression. */
  isComputed?: boolean
}

/** The working copy of a table while a statement's clauses are applied. */
export interface Draft {
  columns: DraftColumn[]
  /**
   * The lowercase column names that `IF NOT EXISTS` treats as existing: the original columns, even if dropped, and the
   * added ones.
   */
  readonly names: Set<string>
  key: readonly DraftColumn[]
  hasPrimaryKey: boolean
  /** The table's default character set, or null if it is unknown. */
  charset: string | null
  /**
   * Deferred steps: first `moves` repositions columns, then `keys` sets the keys. Both run after all renames, because
   * they use the new column names.
   */
  readonly moves: (() => void)[]
  readonly keys: (() => void)[]
}

/** Returns the table structure that `CREATE TABLE` with these definitions produces. */
export function createdShape(parts: readonly (readonly Token[])[], charset: string | null): TableShape | null {
  if (parts.length === 0) return null
  const added = parts.map((part) => [{ kind: 'word', text: 'ADD' } as const, ...part])
  const { columns, ...keys } = applyAlter({ columns: [], key: [] }, added)
  return { columns: columns.map((column) => ({ ...column, charset: column.charset ?? charset })), ...keys }
}

/**
 * Returns a table's structure after these `ALTER TABLE` clauses. A column's character set is null if it inherits an
 * unknown table default.
 */
export function applyAlter(shape: TableShape, clauses: readonly (readonly Token[])[]): TableShape {
  const draft = alterDraft(shape, clauses)
  // MariaDB may implicitly add a period's columns to the key, so the key is no longer certain.
  const hasPeriod = clauses.some((clause) => new Tokens(clause).skip('ADD', 'PERIOD', 'FOR'))
  return {
    columns: draft.columns.map(({ now }) => now),
    key: draft.key.map(({ now }) => now.name),
    ...(draft.hasPrimaryKey && !hasPeriod && { hasPrimaryKey: true }),
    ...(draft.charset !== null && { charset: draft.charset }),
  }
}

/** Applies the clauses, and returns the columns and the key together with their former names. */
export function alterDraft(shape: TableShape, clauses: readonly (readonly Token[])[]): Draft {
  const columns = shape.columns.map((column): DraftColumn => ({ old: column.name, now: column }))
  const key = columns.filter(({ old }) => shape.key.includes(old ?? ''))
  key.sort((one, other) => shape.key.indexOf(one.old ?? '') - shape.key.indexOf(other.old ?? ''))
  const hasPrimaryKey = shape.hasPrimaryKey === true
  const names = new Set(shape.columns.map(({ name }) => name.toLowerCase()))
  const draft: Draft = { columns, names, key, hasPrimaryKey, charset: shape.charset ?? null, moves: [], keys: [] }
  for (const clause of clauses) alter(draft, new Tokens(clause))
  for (const step of [...draft.moves, ...draft.keys]) step()
  return draft
}

/** The new path of a table that `ALTER TABLE … RENAME` moves. An unqualified name is in the session's `database`. */
export function newPath(table: Path, clauses: readonly (readonly Token[])[], database: string = ''): Path {
  for (const clause of clauses) {
    const from = new Tokens(clause)
    if (!from.skip('RENAME') || ['COLUMN', 'INDEX', 'KEY'].some((word) => from.skip(word))) continue
    if (!from.skip('TO')) from.skip('AS')
    const first = from.name() ?? ''
    return from.skip('.') ? [first, from.name() ?? ''] : [database || table[0], first]
  }
  return table
}

/** Returns the former name of each column that the clauses rename, by its new name. Both are in lowercase. */
export function renamedColumns(clauses: readonly (readonly Token[])[]): ReadonlyMap<string, string> {
  const renames = new Map<string, string>()
  for (const from of clauses.map((clause) => new Tokens(clause))) {
    if (!from.skip('RENAME', 'COLUMN') && !from.skip('CHANGE')) continue
    skipColumn(from)
    const former = from.name() ?? ''
    from.skip('TO')
    renames.set(from.name()?.toLowerCase() ?? '', former.toLowerCase())
  }
  return renames
}

function alter(draft: Draft, from: Tokens): void {
  if (from.skip('ADD')) add(draft, from)
  else if (from.skip('DROP', 'PRIMARY', 'KEY')) keepKey(draft, [])
  else if (from.skip('DROP')) drop(draft, from)
  else if (from.startsWith('MODIFY') || from.startsWith('CHANGE')) redefine(draft, from)
  else if (from.skip('RENAME', 'COLUMN')) {
    from.skip('IF', 'EXISTS')
    const column = columnAt(draft, from.name() ?? '')
    from.skip('TO')
    if (column !== null) column.now = { ...column.now, name: from.name() ?? '' }
  } else if (from.skip('ALTER')) draft.keys.push(() => changeDefault(draft, from))
  else changeCharset(draft, from)
}

/** Skips the optional `COLUMN` keyword. Returns whether `IF EXISTS` or `IF NOT EXISTS` followed. */
function skipColumn(from: Tokens): boolean {
  from.skip('COLUMN')
  return from.skip('IF', 'NOT', 'EXISTS') || from.skip('IF', 'EXISTS')
}

/**
 * The keywords that start a definition other than a column. `PERIOD`, `SYSTEM` and `VECTOR` are listed only together
 * with the next word, because on their own they are valid column names.
 */
const NO_COLUMN = [
  'INDEX',
  'KEY',
  'FULLTEXT',
  'SPATIAL',
  'FOREIGN',
  'CHECK',
  'CONSTRAINT',
  'PARTITION',
  'PERIOD FOR',
  'PERIOD IF',
  'SYSTEM VERSIONING',
  'VECTOR INDEX',
  'VECTOR KEY',
  'VECTOR (',
]

function namesColumn(from: Tokens): boolean {
  return !NO_COLUMN.some((words) => from.startsWith(...words.split(' ')))
}

function add(draft: Draft, from: Tokens): void {
  if (from.skip('CONSTRAINT')) {
    from.skip('IF', 'NOT', 'EXISTS')
    if (!['PRIMARY', 'UNIQUE', 'FOREIGN', 'CHECK'].some((word) => from.startsWith(word))) from.name()
  }
  if (from.skip('PRIMARY', 'KEY')) return void draft.keys.push(() => setKey(draft, from))
  if (from.skip('UNIQUE')) return void draft.keys.push(() => addUnique(draft, from))
  if (!namesColumn(from)) return
  const isForNew = skipColumn(from)
  const group = from.group()
  for (const part of group === null ? [from] : splitAtCommas(group).map((definition) => new Tokens(definition))) {
    if (isForNew && draft.names.has(part.next?.text.toLowerCase() ?? '')) continue
    if (group === null) addColumn(draft, part)
    else add(draft, part)
  }
}

function addColumn(draft: Draft, from: Tokens): void {
  const { column, isKey, isPrimary, after, hasDefault, isGenerated } = readColumn(from)
  const added: DraftColumn = { old: null, now: column, isComputed: hasDefault || isGenerated }
  draft.names.add(column.name.toLowerCase())
  draft.moves.push(() => moveColumn(draft, added, after))
  if (isKey) draft.keys.push(() => addKey(draft, [added], isPrimary))
}

/** Moves a column after the column named `after`. An empty name means first, and null means last. */
function moveColumn(draft: Draft, column: DraftColumn, after: string | null): void {
  const { columns } = draft
  const at = after === null ? columns.length : after === '' ? 0 : columnIndex(columns, after) + 1
  column.now = { ...column.now, charset: column.now.charset ?? draft.charset }
  columns.splice(at, 0, column)
}

function keyColumns({ columns }: Draft, from: Tokens): readonly DraftColumn[] {
  while (from.next !== null && from.next.text !== '(') from.take()
  return splitAtCommas(from.group() ?? []).flatMap(([name]) => columns[columnIndex(columns, name?.text ?? '')] ?? [])
}

/** Applies a new key, unless the table already has a primary key. */
function addKey(draft: Draft, columns: readonly DraftColumn[], isPrimary: boolean): void {
  if (draft.hasPrimaryKey) return
  draft.key = columns
  draft.hasPrimaryKey = isPrimary
}

/** Leaves only these columns in the key. */
function keepKey(draft: Draft, columns: readonly DraftColumn[]): void {
  draft.key = columns
  draft.hasPrimaryKey &&= columns.length > 0
}

function setKey(draft: Draft, from: Tokens): void {
  addKey(draft, keyColumns(draft, from), true)
  for (const column of draft.key) column.now = { ...column.now, isOptional: false }
}

/**
 * Handles a new unique index. The index becomes the table's key if the table has no key yet and all indexed columns are
 * NOT NULL.
 */
function addUnique(draft: Draft, from: Tokens): void {
  const columns = keyColumns(draft, from)
  if (draft.key.length === 0 && columns.every(({ now }) => !now.isOptional)) draft.key = columns
}

/** Finds a column by name, ignoring case as the server does. */
function columnIndex(columns: readonly DraftColumn[], name: string): number {
  return columns.findIndex(({ now }) => now.name.toLowerCase() === name.toLowerCase())
}

/** Finds a column by the name that it had before the statement. */
function columnAt({ columns }: Draft, name: string): DraftColumn | null {
  return columns.find(({ old }) => old?.toLowerCase() === name.toLowerCase()) ?? null
}

function redefine(draft: Draft, from: Tokens): void {
  const renames = from.take()?.text.toUpperCase() === 'CHANGE'
  const isConditional = skipColumn(from)
  const changed = columnAt(draft, (renames ? from.name() : from.next?.text) ?? '')
  if (changed !== null) return replace(draft, changed, from)
  const name = from.next?.text.toLowerCase() ?? ''
  if (isConditional || !draft.names.has(name)) return
  // MariaDB lets a statement modify a column that it has just added, and treats that as adding it again.
  draft.moves.push(() => {
    draft.columns = draft.columns.filter(({ now }) => now.name.toLowerCase() !== name)
  })
  addColumn(draft, from)
}

function replace(draft: Draft, changed: DraftColumn, from: Tokens): void {
  const { column, isKey, isPrimary, after, isGenerated } = readColumn(from)
  changed.now = column
  changed.isComputed = isGenerated
  draft.names.add(column.name.toLowerCase())
  if (after !== null)
    draft.moves.push(() => {
      draft.columns.splice(draft.columns.indexOf(changed), 1)
      moveColumn(draft, changed, after)
    })
  draft.keys.push(() => {
    if (isKey) addKey(draft, [changed], isPrimary)
    const isOptional = column.isOptional && !draft.key.includes(changed)
    // A column that is redefined without a character set loses its previous character set, and gets the table's
    // default.
    changed.now = { ...changed.now, isOptional, charset: changed.now.charset ?? draft.charset }
  })
}

function drop(draft: Draft, from: Tokens): void {
  if (!namesColumn(from)) {
    from.take()
    from.skip('IF', 'EXISTS')
    if (from.name()?.toUpperCase() === 'PRIMARY') keepKey(draft, [])
    return
  }
  skipColumn(from)
  const gone = columnAt(draft, from.name() ?? '')
  draft.columns = draft.columns.filter((column) => column !== gone)
  keepKey(
    draft,
    draft.key.filter((column) => column !== gone),
  )
}

function changeDefault(draft: Draft, from: Tokens): void {
  skipColumn(from)
  const name = from.name() ?? ''
  const column = columnAt(draft, name) ?? draft.columns[columnIndex(draft.columns, name)]
  if (column === undefined) return
  const { now } = column
  if (from.skip('SET', 'DEFAULT')) column.now = { ...now, default: readDefault(from, parseType(now.type)) }
  else if (from.skip('DROP', 'DEFAULT')) column.now = { ...now, default: null }
}

/** Changes the table's default character set. Only `CONVERT TO CHARACTER SET` also converts existing columns. */
function changeCharset(draft: Draft, from: Tokens): void {
  const converts = from.skip('CONVERT', 'TO')
  const found = tableCharset(from)
  if (found === null) return
  // `DEFAULT` means the database's character set, which is unknown here.
  draft.charset = found === 'default' ? null : found
  if (!converts) return
  const { charset } = draft
  // Defer the conversion, so that it also covers columns added later in this statement.
  draft.keys.push(() => {
    for (const column of draft.columns) {
      const { name } = parseType(column.now.type)
      if (TEXT.test(name) && column.now.charset !== 'binary') column.now = { ...column.now, charset }
    }
  })
}
