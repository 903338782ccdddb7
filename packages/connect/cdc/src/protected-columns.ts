import type { Properties } from '@millrace/connect'
import { isMaskRule } from './column-rules.ts'
import type { EventConfig } from './config.ts'
import type { NameLister } from './missing-tables.ts'
import { compilePattern, type Pattern, unmatchedEntries } from './names.ts'
import { TableRecords } from './table-records.ts'

/** The field that names the table in a source partition. */
export const PROTECTED = 'protected_table'

interface SeenColumns {
  /** The table's columns when it was last seen, in order. */
  readonly current: readonly string[]
  /** Its earlier columns. Changes that have them can still arrive, and rules may still name them. */
  readonly former: readonly string[]
}

const OPTIONAL = 'column.rules.optional=true'

/** Returns the settings that mask or exclude columns, each with its patterns. */
export function hidingRules(properties: Properties): readonly (readonly [key: string, list: string])[] {
  return Object.entries(properties).filter(
    ([key, list]) => (key === 'column.exclude.list' || isMaskRule(key)) && list.trim() !== '',
  )
}

/**
 * Keeps masked and excluded columns out of the topics when a rule misses them. Rules match names, so a rename would
 * expose a column. The columns of each protected table are therefore recorded, and compared with each new version.
 */
export class ProtectedColumns {
  readonly records: TableRecords<SeenColumns>
  private readonly rules: ReturnType<typeof hidingRules>
  private readonly isHidden: Pattern
  private readonly isIncluded: Pattern
  private readonly isOptional: boolean

  constructor(config: EventConfig, properties: Properties) {
    this.records = new TableRecords(config['topic.prefix'], PROTECTED)
    this.rules = hidingRules(properties)
    this.isHidden = compilePattern(this.rules.map(([, list]) => list))
    const included = config['column.include.list']
    this.isIncluded = included.length === 0 ? () => true : compilePattern(included)
    this.isOptional = config['column.rules.optional']
  }

  /** Records the protected tables of the database, and throws if a rule has never matched a column. */
  async start(listNames: NameLister<'column'>): Promise<void> {
    if (this.rules.length === 0) return
    const names = await listNames('column', Number.MAX_SAFE_INTEGER)
    const recorded = [...this.records.all].flatMap(([table, { current, former }]) =>
      [...current, ...former].map((column) => `${table}.${column}`),
    )
    const unmatched = this.rules.map(([key, list]) => unmatchedEntries(key, [list], [...names, ...recorded])).join('')
    if (unmatched !== '' && !this.isOptional)
      throw new Error(
        `A column could be written in clear text${unmatched}. Correct the entry, or set ${OPTIONAL} if its column does not exist yet.`,
      )
    const tables = [...Map.groupBy(names, (name) => name.slice(0, name.lastIndexOf('.')))]
      .filter(([table]) => !this.records.all.has(table))
      .map(([table, own]) => [table, own.map((name) => name.slice(table.length + 1))] as const)
    const added = tables.filter(([table, columns]) => this.hiddenIn(table, columns).length > 0)
    for (const [table, current] of added) this.records.set(table, { current, former: [] })
    // A table that already looks like a newly protected one is neither its successor nor a later copy.
    const isAdded = new Set(added.map(([table]) => table))
    for (const [table, current] of tables)
      if (isAdded.has(this.findOriginal(table, current) ?? '')) this.records.set(table, { current, former: [] })
  }

  /** Throws if a version of a table may have the values of a protected column under a name that no rule matches. */
  check(table: string, columns: readonly string[]): void {
    if (this.rules.length === 0) return
    const seen = this.records.all.get(table)
    const problem = seen === undefined ? this.tableProblem(table, columns) : this.columnProblem(table, columns, seen)
    if (problem !== null && !this.isOptional)
      throw new Error(`${problem}. Extend the rule. If the values are not sensitive, set ${OPTIONAL} for one start.`)
    if (seen === undefined && problem === null && this.hiddenIn(table, columns).length === 0) return
    const former = [...(seen?.former ?? []), ...(seen?.current ?? [])].filter((name) => !columns.includes(name))
    this.records.set(table, { current: columns, former })
  }

  private tableProblem(table: string, columns: readonly string[]): string | null {
    const original = this.findOriginal(table, columns)
    return original && `The new table ${table} has all columns of ${original}, but not its masks and exclusions`
  }

  /** Returns a protected table of which `table` has all columns, with a protected one in clear text. */
  private findOriginal(table: string, columns: readonly string[]): string | null {
    for (const [other, { current }] of this.records.all) {
      const isCopy = current.every((name) => columns.includes(name))
      if (isCopy && this.hiddenIn(other, current).some((name) => this.isClear(table, name))) return other
    }
    return null
  }

  /** Looks for a new column in clear text, if a protected column is gone or has left its place to that column. */
  private columnProblem(table: string, columns: readonly string[], { current, former }: SeenColumns): string | null {
    const added = columns.filter((name) => ![...current, ...former].includes(name) && this.isClear(table, name))
    for (const hidden of this.hiddenIn(table, current)) {
      const successor = columns[current.indexOf(hidden)]
      const suspect = added.find((name) => name === successor) ?? (columns.includes(hidden) ? undefined : added[0])
      if (suspect !== undefined)
        return `The masked or excluded column ${table}.${hidden} may have been renamed to ${suspect}, which no rule matches`
    }
    return null
  }

  private hiddenIn(table: string, columns: readonly string[]): readonly string[] {
    return columns.filter((name) => this.isHidden(`${table}.${name}`))
  }

  private isClear(table: string, column: string): boolean {
    return this.isIncluded(`${table}.${column}`) && !this.isHidden(`${table}.${column}`)
  }
}
