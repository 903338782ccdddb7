import type { Properties, SourcePosition } from '@millrace/connect'
import type { Ancestry } from './ancestry.ts'
import { isMaskRule } from './column-rules.ts'
import type { EventConfig } from './config.ts'
import { compilePattern, type Pattern, tableOf, unmatchedEntries } from './names.ts'
import { TableRecords } from './table-records.ts'
import type { Column, Table } from './types.ts'

/** The fields that name the table in a source partition. */
export const PROTECTED = ['protected_table', 'protected_origins'] as const

interface SeenColumns {
  /** The table's columns when it was last seen, in order. */
  readonly current: readonly string[]
  /** Its earlier columns, which rules may still name. */
  readonly former: readonly string[]
}

/**
 * For each protected column of a table, the qualified name under which a rule has matched it. The key is the column's
 * number if the database has one, and otherwise its present name in lowercase.
 */
type Origins = Readonly<Record<string, string>>

type NamedColumn = Pick<Column, 'name' | 'numbers'>
type Version = Pick<Table, 'path' | 'id' | 'isFollowed'> & { readonly columns: readonly NamedColumn[] }

/** The tables of a database that numbers its tables and columns. */
export interface NumberedTables {
  /** Identifies the server that gave the numbers. After a restore from a dump, they belong to other tables. */
  readonly server: string
  /** Whether the server has the connector's position. One that lacks it may be a copy with the same identity. */
  readonly hasPosition: boolean
  readonly tables: readonly {
    readonly name: string
    readonly id: number
    readonly ancestors: readonly string[]
    /** Whether its rows are those of its partitions. */
    readonly isPartitioned: boolean
    /** The number of each column, by its name. */
    readonly numbers: Readonly<Record<string, number>>
  }[]
}

/** A table that a DDL statement has created, altered or renamed. */
export interface DerivedTable {
  readonly path: Table['path']
  /** The table whose columns it has, under its name before the statement. Null if its columns are new. */
  readonly from: Table['path'] | null
  /** Its columns after the statement, or null if they are unknown. */
  readonly columns: readonly NamedColumn[] | null
  /** The former name of each renamed column, by its new name. Both are in lowercase. */
  readonly renames: ReadonlyMap<string, string>
  readonly isCaptured: boolean
  /** Whether the log shows that no table had this name before. */
  readonly isFirst: boolean
}

export const OPTIONAL = 'column.rules.optional=true'
/** The entry among the origins that names the server whose numbers they have. */
const SERVER = 'server'

/** Returns the settings that mask or exclude columns, each with its patterns. */
export function hidingRules(properties: Properties): readonly (readonly [key: string, list: string])[] {
  return Object.entries(properties).filter(
    ([key, list]) => (key === 'column.exclude.list' || isMaskRule(key)) && list.trim() !== '',
  )
}

/**
 * Keeps masked and excluded columns out of the topics when a rename takes them out of their rule. A column is followed
 * by its number, or through the DDL in the log. Where neither tells what happened, it must stay where it was.
 */
export class ProtectedColumns {
  readonly hasRules: boolean
  private readonly seen: TableRecords<SeenColumns>
  /** The origins by the table's `id`, or by its name if it has none. */
  private readonly origins: TableRecords<Origins>
  private readonly rules: ReturnType<typeof hidingRules>
  /** Returns the name under which a rule matches a column: its own, or that in an ancestor of its table. */
  private readonly matchedName: (column: string) => string | undefined
  private readonly isIncluded: Pattern
  private readonly isOptional: boolean

  constructor(config: EventConfig, properties: Properties, ancestry: Ancestry) {
    this.seen = new TableRecords(config['topic.prefix'], PROTECTED[0])
    this.origins = new TableRecords(config['topic.prefix'], PROTECTED[1])
    this.rules = hidingRules(properties)
    this.hasRules = this.rules.length > 0
    const matches = compilePattern(this.rules.map(([, list]) => list))
    this.matchedName = (column) => ancestry.namesOf(column).find(matches)
    const included = config['column.include.list']
    this.isIncluded = included.length === 0 ? () => true : compilePattern(included)
    this.isOptional = config['column.rules.optional']
  }

  /** Returns the offsets that have changed since the last call. */
  takeChanges(): ReturnType<TableRecords<unknown>['takeChanges']> {
    return [...this.origins.takeChanges(), ...this.seen.takeChanges()]
  }

  /** Records the protected ones among all columns of the database, and throws if a rule has never matched a column. */
  async start(offsets: readonly SourcePosition[], names: readonly string[], numbered?: NumberedTables): Promise<void> {
    for (const records of [this.seen, this.origins]) records.restore(offsets)
    this.checkRules(names)
    const tables = new Map<string, readonly string[]>()
    for (const [table, own] of Map.groupBy(names, tableOf))
      tables.set(
        table,
        own.map((name) => name.slice(table.length + 1)),
      )
    const unseen = [...tables].filter(([table]) => !this.seen.all.has(table))
    const added = new Map(unseen.filter(([table, columns]) => this.hiddenIn(table, columns).length > 0))
    for (const [table, current] of added) this.seen.set(table, { current, former: [] })
    // A table that already looks like a newly protected one is neither its successor nor a later copy.
    for (const [table, current] of unseen)
      if (added.has(this.findOriginal(table, current) ?? '')) this.seen.set(table, { current, former: [] })
    if (numbered !== undefined) this.recordNumbers(numbered, tables)
  }

  private recordNumbers(
    { server, hasPosition, tables }: NumberedTables,
    columns: ReadonlyMap<string, readonly string[]>,
  ): void {
    if (!hasPosition || (this.origins.all.get(SERVER)?.['id'] ?? server) !== server) this.origins.clear()
    const partitioned = new Map(tables.filter((table) => table.isPartitioned).map((table) => [table.name, table]))
    for (const table of tables)
      for (const column of Object.keys(table.numbers)) {
        const origin = this.matchedName(`${table.name}.${column}`)
        if (origin === undefined) continue
        // The rows of a partition can also be published as those of its table.
        for (const { name, id, numbers } of [table, ...table.ancestors.flatMap((up) => partitioned.get(up) ?? [])]) {
          const origins = this.origins.all.get(String(id))
          const own = this.matchedName(`${name}.${column}`) ?? origin
          // A table that has replaced another one is left to `check`, unless it has the protected columns in place.
          if (origins !== undefined || name !== table.name || this.findByNames(name, columns.get(name) ?? []) === null)
            this.origins.set(String(id), { ...origins, [String(numbers[column])]: own })
        }
      }
    this.origins.set(SERVER, { id: server })
  }

  /** Throws if a version of a table may have the values of a protected column under a name that no rule matches. */
  check({ path, id, columns, isFollowed = false }: Version): void {
    if (!this.hasRules || columns.length === 0) return
    const [table, names] = [path.join('.'), columns.map(({ name }) => name)]
    const [seen, origins] = [this.seen.all.get(table), this.origins.all.get(String(id ?? table))]
    const exposed = this.findExposed(table, columns, origins ?? {})
    const isKnown = id === undefined ? isFollowed && seen !== undefined : origins !== undefined
    const problem = exposed[0]?.problem ?? (isKnown ? null : this.findByNames(table, names))
    if (problem !== null && !this.isOptional)
      throw new Error(`${problem}. Extend the rule. If no sensitive value is exposed, set ${OPTIONAL} for one start.`)
    if (seen === undefined && problem === null && this.hiddenIn(table, names).length === 0) return
    const former = [...(seen?.former ?? []), ...(seen?.current ?? [])].filter((name) => !names.includes(name))
    this.seen.set(table, { current: names, former })
    const kept = Object.entries(origins ?? {}).filter(([key]) => !exposed.some((found) => found.key === key))
    for (const { name, numbers } of columns.filter(isCertain)) {
      const origin = this.matchedName(`${table}.${name}`)
      if (numbers !== undefined && origin !== undefined) kept.push([String(numbers[0]), origin])
    }
    if (origins !== undefined || kept.length > 0) this.origins.set(String(id ?? table), Object.fromEntries(kept))
  }

  /** Follows the columns through one DDL statement, and checks the captured tables. */
  follow(tables: readonly DerivedTable[]): void {
    // A statement can swap two tables, so each one derives from the state before it.
    const steps = tables.map((table) => {
      const from = table.from?.join('.') ?? ''
      return { ...table, origins: this.derive(table), isKnown: this.seen.all.has(from) || this.origins.all.has(from) }
    })
    for (const { path, columns, origins, isKnown, isCaptured, isFirst } of steps) {
      const table = path.join('.')
      if (origins.length > 0 || this.origins.all.has(table)) this.origins.set(table, Object.fromEntries(origins))
      if (isCaptured && columns !== null) this.check({ path, columns, isFollowed: isKnown || isFirst })
    }
  }

  /** Returns the origins of the columns that a statement leaves without a rule. */
  private derive({ path, from, columns, renames }: DerivedTable): readonly (readonly [string, string])[] {
    if (from === null) return []
    const origins = this.origins.all.get(from.join('.')) ?? {}
    const names = columns?.map(({ name }) => name) ?? [
      ...(this.seen.all.get(from.join('.'))?.current ?? []),
      ...Object.keys(origins),
    ]
    return [...names.map((name) => name.toLowerCase()), ...renames.keys()].flatMap((name) => {
      const former = renames.get(name) ?? name
      const origin = Object.hasOwn(origins, former) ? String(origins[former]) : [...from, former].join('.')
      return this.isHidden(origin) && !this.isHidden([...path, name].join('.')) ? [[name, origin] as const] : []
    })
  }

  private checkRules(names: readonly string[]): void {
    const recorded = [...this.seen.all].flatMap(([table, { current, former }]) =>
      [...current, ...former].map((column) => `${table}.${column}`),
    )
    const unmatched = this.rules.map(([key, list]) => unmatchedEntries(key, [list], [...names, ...recorded])).join('')
    if (unmatched !== '' && !this.isOptional)
      throw new Error(
        `A column could be written in clear text${unmatched}. Correct the entry, or set ${OPTIONAL} if its column does not exist yet.`,
      )
  }

  /** Finds the origins whose rule still exists, and whose column is in clear text or can only be such a one. */
  private findExposed(
    table: string,
    columns: readonly NamedColumn[],
    origins: Origins,
  ): readonly { readonly key: string; readonly problem: string }[] {
    return Object.entries(origins).flatMap(([key, origin]) => {
      const candidates = columns.filter(({ name, numbers }) =>
        numbers === undefined ? name.toLowerCase() === key : numbers[0] <= Number(key) && Number(key) <= numbers[1],
      )
      const certain = candidates.find(isCertain)
      const names = (certain === undefined ? candidates : [certain]).map(({ name }) => name)
      if (!this.isHidden(origin) || names.length === 0 || !names.every((name) => this.isClear(table, name))) return []
      const verb = certain === undefined ? 'may have become' : 'has become'
      return {
        key,
        problem: `The masked or excluded column ${origin} ${verb} ${table}.${names[0]}, which no rule matches`,
      }
    })
  }

  /** Judges a table of which only the names are known. Returns why it may expose a column, or null. */
  private findByNames(table: string, columns: readonly string[]): string | null {
    const before = this.seen.all.get(table)?.current
    if (before === undefined) {
      const original = this.findOriginal(table, columns)
      return original && `The new table ${table} has all columns of ${original}, but not its masks and exclusions`
    }
    const protectedNames = this.hiddenIn(table, before)
    const gone = protectedNames.filter((name) => !columns.includes(name))
    const isRenamed = this.hiddenIn(table, columns).filter((name) => !before.includes(name)).length >= gone.length
    const moved = protectedNames.find((hidden) => {
      const [from, to] = [before.indexOf(hidden), columns.indexOf(hidden)]
      const successor = columns[from]
      if (to < 0) return !isRenamed
      if (successor === undefined || !this.isClear(table, successor)) return false
      // If columns were only added or dropped, an old column has shifted into the place, and stays on its side.
      const wasInFront = before.indexOf(successor) < from
      return !before.includes(successor) || (from < to ? !wasInFront : wasInFront)
    })
    if (moved === undefined) return null
    return `The masked or excluded column ${table}.${moved} is gone or has moved, and may have taken a name that no rule matches`
  }

  /** Returns a protected table of which `table` has all columns, with a protected one in clear text. */
  private findOriginal(table: string, columns: readonly string[]): string | null {
    for (const [other, { current }] of this.seen.all) {
      const isCopy = current.every((name) => columns.includes(name))
      if (isCopy && this.hiddenIn(other, current).some((name) => this.isClear(table, name))) return other
    }
    return null
  }

  private isHidden(column: string): boolean {
    return this.matchedName(column) !== undefined
  }

  private hiddenIn(table: string, columns: readonly string[]): readonly string[] {
    return columns.filter((name) => this.isHidden(`${table}.${name}`))
  }

  private isClear(table: string, column: string): boolean {
    return this.isIncluded(`${table}.${column}`) && !this.isHidden(`${table}.${column}`)
  }
}

function isCertain({ numbers }: NamedColumn): boolean {
  return numbers?.[0] === numbers?.[1]
}
