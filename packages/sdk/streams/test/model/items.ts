// The reference model of streams and tables. It is computed over the whole input, independently of processing time.
import type { Arrival } from './timeline.ts'

/** The values of all streams and tables. */
export interface Value {
  readonly u: string
  readonly x: number
}

export interface Item {
  readonly key: string
  readonly value: Value
  readonly at: number
}

export interface Totals {
  n: number
  s: number
  m: number
}

export function totalsOf(items: readonly Item[]): Totals {
  const xs = items.map(({ value }) => value.x)
  return { n: xs.length, s: xs.reduce((a, b) => a + b, 0), m: Math.max(...xs) }
}

export function grouped<T>(list: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const item of list) {
    const key = keyOf(item)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [item])
    else group.push(item)
  }
  return groups
}

export interface Frame extends Totals {
  key: string
  start: number
  end: number
  at: number
}

export function tableOf(input: readonly Arrival[], wanted: string): Map<string, Item> {
  const values = new Map<string, Item>()
  for (const { topic, key, value, timestamp } of input)
    if (topic === wanted && key !== null)
      if (value === null) values.delete(key)
      else values.set(key, { key, value: value as Value, at: timestamp })
  return values
}

export function sessions(items: readonly Item[], gapMs: number): Frame[] {
  return [...grouped(items, ({ key }) => key)].flatMap(([key, own]) => {
    const all: Item[][] = []
    for (const item of [...own].sort((a, b) => a.at - b.at)) {
      const last = all.at(-1)
      if (last !== undefined && item.at - (last.at(-1) as Item).at <= gapMs) last.push(item)
      else all.push([item])
    }
    return all.map((session) => {
      const end = (session.at(-1) as Item).at
      return { key, start: (session[0] as Item).at, end, at: end, ...totalsOf(session) }
    })
  })
}

export function joined(
  [left, right]: readonly [readonly Item[], readonly Item[]],
  {
    within,
    kind,
    merge,
  }: {
    readonly within: number
    readonly kind: 'inner' | 'left' | 'outer'
    readonly merge: (left: Value | null, right: Value | null) => Value
  },
): Item[] {
  const pairs: Item[] = []
  const matched = new Set<Item>()
  for (const a of left)
    for (const b of right)
      if (a.key === b.key && Math.abs(a.at - b.at) <= within) {
        pairs.push({ key: a.key, value: merge(a.value, b.value), at: Math.max(a.at, b.at) })
        matched.add(a)
        matched.add(b)
      }
  const alone = (items: readonly Item[], side: 'left' | 'right'): Item[] =>
    items
      .filter((item) => !matched.has(item))
      .map((item) => ({ ...item, value: side === 'left' ? merge(item.value, null) : merge(null, item.value) }))
  if (kind !== 'inner') pairs.push(...alone(left, 'left'))
  if (kind === 'outer') pairs.push(...alone(right, 'right'))
  return pairs
}
