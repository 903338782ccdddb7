import { json } from '@millrace/client'
import { type App, sum } from '@millrace/streams'
import { differences, type Row, rowsAsText } from './cases.ts'
import { grouped, type Item, tableOf, totalsOf, type Value } from './items.ts'
import type { Arrival } from './timeline.ts'

export interface RevisedOutput {
  readonly topic: string
  /**
   * Compares each key's last result with what the current version would compute from scratch, and returns the
   * differences.
   */
  readonly compare: (input: readonly Arrival[], results: readonly Row[]) => string[]
}

/**
 * Adds a foreign-key join that changes with each application version. Unless `mayRepeat` is set, it also adds a grouped
 * sum over the join's results. Each version uses a different filter and has one more stateless step. Version 1 renames
 * the sum, and version 2 renames both the sum and the join.
 */
export function addRevisedTables(
  app: App,
  { version, mayRepeat }: { readonly version: number; readonly mayRepeat: boolean },
): RevisedOutput[] {
  const [join, sums] = [version < 2 ? 'owned' : 'owned2', `sums${Math.min(version, 2)}`]
  const keep = ({ x }: Value): boolean => (x + version) % 3 !== 0
  const merge = ({ u, x }: Value, owner?: Value | null): Value => ({ u, x: 1 + 10 * x + (owner?.x ?? 100) })
  let items = app.table('items', { value: json<Value>() }).filter(keep)
  for (let left = version; left > 0; left--) items = items.map((item) => item)
  const joined = items.join(
    join,
    app.table('owners', { value: json<Value>() }),
    { key: ({ u }) => u, kind: 'left' },
    merge,
  )
  joined.to(join)
  const rows = (input: readonly Arrival[]): Item[] =>
    [...tableOf(input, 'items').values()]
      .filter(({ value }) => keep(value))
      .map((item) => ({ ...item, value: merge(item.value, tableOf(input, 'owners').get(item.value.u)?.value) }))
  if (mayRepeat) return [createOutput(join, rows)]
  const totals = joined.groupBy(({ u }) => u).aggregate(sums, { s: sum(({ x }: Value) => x) })
  totals.filter(({ s }) => s !== 0).to(sums)
  const groups = (input: readonly Arrival[]): Row[] =>
    Array.from(
      grouped(rows(input), ({ value }) => value.u),
      ([key, own]) => ({ key, value: { s: totalsOf(own).s } }),
    )
  return [createOutput(join, rows), createOutput(sums, groups)]
}

function createOutput(topic: string, model: (input: readonly Arrival[]) => readonly Row[]): RevisedOutput {
  return {
    topic,
    compare: (input, results) =>
      differences(rowsAsText(model(input), 'last'), rowsAsText(results, 'last')).map((line) => `${topic}: ${line}`),
  }
}
