import { isSameList } from '@millrace/base'
import type { Path } from '../statements/alter-table.ts'
import { computeEffects } from '../statements/effects.ts'
import { readPath, readStatement, type Statement } from '../statements/statement.ts'
import { splitAtCommas, type Token, Tokens } from '../statements/tokens.ts'
import { listTables, quotedName } from '../tables/catalog.ts'
import type { Database } from './connection.ts'
import { orNull } from './errors.ts'
import { globalVariable } from './server-state.ts'

/** A foreign key with `CASCADE` or `SET NULL`. The column names are in lowercase. */
interface ForeignKey {
  readonly child: Path
  readonly columns: readonly string[]
  readonly parent: Path
  readonly referenced: readonly string[]
  readonly onDelete: 'delete' | 'update' | null
  readonly followsUpdates: boolean
}

/** The foreign keys that change captured tables without the binlog, directly or through other tables. */
export class ForeignKeys {
  private readonly database: Database
  private readonly includes: (path: Path) => boolean
  private isLogged = true
  private keys: readonly ForeignKey[] = []

  constructor(database: Database, includes: (path: Path) => boolean) {
    this.database = database
    this.includes = includes
  }

  async load(): Promise<this> {
    // Since MySQL 9.6, the server rather than InnoDB applies foreign keys, and logs their changes.
    this.isLogged = (await globalVariable(this.database, 'innodb_native_foreign_keys')) === 'OFF'
    if (this.isLogged) return this
    await this.reload(await listTables(this.database, 'KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_NAME IS NOT NULL'))
    return this
  }

  /** Reads the keys of tables that DDL has changed, and those of their children, which follow a renamed parent. */
  async reload(changed: readonly Path[]): Promise<void> {
    if (this.isLogged) return
    const relevant = changed.filter((path) => this.includes(path) || this.to(path).length > 0)
    const paths = [...relevant, ...relevant.flatMap((path) => this.to(path).map(({ child }) => child))]
    const done = new Set<string>()
    const found: ForeignKey[] = []
    for (const path of paths) {
      if (done.has(path.join('.'))) continue
      done.add(path.join('.'))
      const keys = await readKeys(this.database, path)
      found.push(...keys)
      paths.push(...keys.map(({ parent }) => parent))
    }
    this.keys = [...this.keys.filter(({ child }) => !done.has(child.join('.'))), ...found]
  }

  /**
   * The captured tables that a key may have changed before this statement dropped it or renamed its parent. If the
   * connector was behind, the catalog no longer had the key as it was.
   */
  affectedBefore(statement: Statement): readonly Path[] {
    if (this.isLogged) return []
    const drops = (clause: readonly Token[]): boolean =>
      ['FOREIGN', 'CONSTRAINT'].some((word) => new Tokens(clause).skip('DROP', word))
    const children = statement.kind === 'alter' && statement.clauses.some(drops) ? [statement.to] : []
    const moved = computeEffects(statement, () => []).flatMap(({ kind, path }) => (kind === 'moved' ? [path] : []))
    const descendants = [...children, ...moved].flatMap((path) => {
      const referenced = this.to(path).flatMap((key) => key.referenced)
      return [...this.affected(path, null), ...this.affected(path, referenced)]
    })
    return unique([...children.filter(this.includes), ...descendants])
  }

  /** The keys that refer to a table. */
  to(path: Path): readonly ForeignKey[] {
    return this.keys.filter(({ parent }) => isSameList(parent, path))
  }

  /** The captured tables that may change if these columns of a table are updated. Null stands for a deleted row. */
  affected(path: Path, columns: readonly string[] | null): readonly Path[] {
    const reached = new Set<ForeignKey>()
    const deleted = new Set<ForeignKey>()
    const follow = (parent: Path, updated: readonly string[] | null): void => {
      for (const key of this.to(parent)) {
        const isMoved = key.followsUpdates && key.referenced.some((name) => updated?.includes(name))
        const action = updated === null ? key.onDelete : isMoved ? 'update' : null
        const seen = action === 'delete' ? deleted : reached
        if (action === null || seen.has(key)) continue
        seen.add(key)
        follow(key.child, action === 'delete' ? null : key.columns)
      }
    }
    follow(path, columns)
    return unique([...deleted, ...reached].map(({ child }) => child)).filter(this.includes)
  }
}

/** Parses the table's definition, because MariaDB hides REFERENTIAL_CONSTRAINTS from a user who may only SELECT. */
async function readKeys(database: Database, child: Path): Promise<readonly ForeignKey[]> {
  const table = await orNull(database.one(`SHOW CREATE TABLE ${quotedName(child)}`))
  const statement = readStatement(String(table?.['Create Table']), child[0], database.runsComment)
  return (statement?.kind === 'create' ? statement.parts : []).flatMap((part) => {
    const from = new Tokens(part)
    if (!from.skip('CONSTRAINT') || from.name() === null || !from.skip('FOREIGN', 'KEY')) return []
    const columns = readNames(from)
    from.skip('REFERENCES')
    const [parent, referenced] = [readPath(from, child[0]), readNames(from)]
    const actions = from
      .rest()
      .map(({ text }) => text)
      .join(' ')
    const onDelete = actions.includes('DELETE CASCADE') ? 'delete' : actions.includes('DELETE SET') ? 'update' : null
    const followsUpdates = /UPDATE (?:CASCADE|SET)/.test(actions)
    return onDelete !== null || followsUpdates ? { child, columns, parent, referenced, onDelete, followsUpdates } : []
  })
}

function readNames(from: Tokens): readonly string[] {
  return splitAtCommas(from.group() ?? []).map(([name]) => name?.text.toLowerCase() ?? '')
}

function unique(paths: readonly Path[]): readonly Path[] {
  return [...new Map(paths.map((path) => [path.join('.'), path])).values()]
}
