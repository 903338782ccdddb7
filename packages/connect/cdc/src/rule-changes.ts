import { hash } from 'node:crypto'
import type { Properties } from '@millrace/connect'
import { isRule } from './column-rules.ts'
import type { Ancestry } from './ancestry.ts'
import { compilePattern, tableOf } from './names.ts'
import { TableRecords } from './table-records.ts'

/** The patterns of each rule, by a digest of its key, because a key can contain a salt. */
type Rules = Readonly<Record<string, string>>

/** Records the settings that select and change columns. Each row's last record is that of the rules of its time. */
export class RuleChanges {
  readonly records: TableRecords<Rules>
  private readonly rules: Rules

  constructor(server: string, properties: Properties) {
    this.records = new TableRecords(server, 'column_rules')
    const lists = Object.entries(properties).filter(
      ([key, list]) => (isRule(key) || /^column\.(?:in|ex)clude\.list$/.test(key)) && list.trim() !== '',
    )
    const entries = Object.entries({ 'column.include.list': '.*', ...Object.fromEntries(lists) })
    this.rules = Object.fromEntries(entries.map(([key, list]) => [hash('sha256', key).slice(0, 12), list]))
  }

  /** The former and the present pattern of each rule that has changed since the last run. */
  get changed(): readonly (readonly [former: string, present: string])[] {
    const { rules } = this
    const former = this.records.all.get('') ?? rules
    const pairs = Object.keys({ ...former, ...rules }).map((key) => [former[key] ?? '', rules[key] ?? ''] as const)
    return pairs.filter(([was, is]) => was !== is)
  }

  /** Records the present rules. Returns the tables that have a column for which they make a difference. */
  apply(columns: readonly string[], ancestry: Ancestry): ReadonlySet<string> {
    const changed = this.changed.flatMap((lists) => {
      const patterns = lists.map((list) => ancestry.inherited(compilePattern(list)))
      return columns.filter((name) => patterns.filter((matches) => matches(name)).length === 1)
    })
    this.records.set('', this.rules)
    return new Set(changed.map(tableOf))
  }
}
