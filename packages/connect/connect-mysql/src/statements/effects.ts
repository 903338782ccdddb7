import { isSameList } from '@millrace/base'
import type { TableShape } from '../tables/shape.ts'
import { applyAlter, createdShape, type Path } from './alter-table.ts'
import type { AlterStatement, Statement } from './statement.ts'
import { Tokens } from './tokens.ts'

/**
 * What a statement does to the table with a given name.
 *
 * | kind | afterwards the name refers to |
 * |---|---|
 * | `altered` | the same table with the same rows |
 * | `created` | a new table, all of whose rows follow in the binlog |
 * | `moved` | another table, whose rows were not logged under this name |
 * | `refilled` | the same table, with rows that were added or changed without being logged |
 * | `reduced` | the same table, minus rows whose deletion was not logged |
 * | `gone` | no table |
 */
export interface Effect {
  readonly kind: 'altered' | 'created' | 'moved' | 'refilled' | 'reduced' | 'gone'
  readonly path: Path
  /** The table that the new structure is derived from. If the statement renames that table, this is its old name. */
  readonly from: Path | null
  /**
   * Derives the table's new structure from the structure of the `from` table. Returns null if the new columns are
   * unknown.
   */
  readonly shape: (before: TableShape | null) => TableShape | null
  /**
   * Set if the statement frees this name and gives it to another table, as in `RENAME TABLE a TO old, new TO a` or
   * `CREATE OR REPLACE`.
   */
  readonly isSwap?: true
}

/**
 * Returns one effect for each table name that a statement changes. `known` lists the tables that `DROP DATABASE` may
 * drop.
 */
export function computeEffects(statement: Statement, known: () => readonly Path[]): readonly Effect[] {
  switch (statement.kind) {
    case 'truncate':
      return []
    case 'create':
      return [createEffect(statement)]
    case 'alter':
      return alterEffects(statement)
    case 'rename':
      return renameEffects(statement.pairs)
    case 'drop':
      return statement.tables.map(dropEffect)
    default:
      return known()
        .filter(([database]) => database === statement.database)
        .map(dropEffect)
  }
}

const same: Effect['shape'] = (shape) => shape

function dropEffect(path: Path): Effect {
  return { kind: 'gone', path, from: null, shape: same }
}

function createEffect({ table, like, parts, charset, isReplacing }: Extract<Statement, { kind: 'create' }>): Effect {
  const written = (): TableShape | null => {
    const shape = createdShape(parts, charset)
    return shape && (charset === null ? shape : { ...shape, charset })
  }
  const shape = like === null ? written : same
  return { kind: 'created', path: table, from: like, shape, ...(isReplacing && { isSwap: true }) }
}

/**
 * Computes the net effect of `RENAME TABLE`. The server renames one pair at a time, so a table can pass through several
 * names.
 */
function renameEffects(pairs: readonly (readonly [from: Path, to: Path])[]): readonly Effect[] {
  const effects = new Map<string, Effect>()
  for (const [from, path] of pairs) {
    const origin = effects.get(from.join('.'))?.from ?? from
    effects.set(from.join('.'), dropEffect(from))
    const isSwap = isLeftFirst(pairs, path)
    effects.set(path.join('.'), { kind: 'moved', path, from: origin, shape: same, ...(isSwap && { isSwap }) })
  }
  // Omit the temporary name in a swap, which has no table before or after the statement.
  return [...effects.values()].filter(({ kind, path, from }) =>
    kind === 'gone' ? isLeftFirst(pairs, path) : !isSameList(from as Path, path),
  )
}

/**
 * Whether the statement first mentions this name as the source of a rename. If so, a table with this name existed
 * before the statement.
 */
function isLeftFirst(pairs: readonly (readonly [from: Path, to: Path])[], path: Path): boolean {
  return pairs.flat().findIndex((renamed) => isSameList(renamed, path)) % 2 === 0
}

function alterEffects(statement: AlterStatement): readonly Effect[] {
  const { table, to, clauses, other } = statement
  const shape: Effect['shape'] = (before) => before && applyAlter(before, clauses)
  if (!isSameList(table, to)) return [{ kind: 'moved', path: to, from: table, shape }, dropEffect(table)]
  // Options such as `ALGORITHM` can precede the clause that moves or deletes rows.
  const has = (...words: readonly string[]): boolean => clauses.some((clause) => new Tokens(clause).skip(...words))
  const kept = (kind: Effect['kind'], path = table): Effect => ({ kind, path, from: path, shape: same })
  if (has('DROP', 'PARTITION') || has('TRUNCATE', 'PARTITION')) return [kept('reduced')]
  if (has('IMPORT')) return [kept('refilled')]
  if (other !== null) {
    if (has('EXCHANGE', 'PARTITION')) return [kept('refilled'), kept('refilled', other)]
    if (has('CONVERT', 'TABLE')) return [kept('refilled'), dropEffect(other)]
    if (has('CONVERT', 'PARTITION')) return [kept('reduced'), { kind: 'moved', path: other, from: table, shape: same }]
  }
  return [{ kind: statement.isIgnoring ? 'refilled' : 'altered', path: table, from: table, shape }]
}
