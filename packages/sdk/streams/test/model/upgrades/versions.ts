// Versions of an application with tables, which differ in their steps, functions, keys and schemas.
import type { Format, json, text } from '@millrace/client'
import type * as streams from '@millrace/streams'
import type { Random } from '../random.ts'

/** The API of one release of the library. */
export type Library = typeof streams & { readonly json: typeof json; readonly text: typeof text }

export interface Item {
  readonly x: number
  readonly fee?: number
  readonly tax?: number
}

const FIELDS = [
  { name: 'x', type: 'int' },
  { name: 'fee', type: 'int', default: 1 },
  { name: 'tax', type: 'int', default: 2 },
]

/** Three schema versions, each with one more field than the last. */
export const SCHEMAS: readonly object[] = [1, 2, 3].map((length) => ({
  type: 'record',
  name: 'Item',
  fields: FIELDS.slice(0, length),
}))

/**
 * A step that is applied to the table. The step's function captures `n` in a closure, so that a version can change the
 * function's behavior without changing its source text.
 */
interface Stage {
  readonly kind: 'filter' | 'map' | 'join' | 'left join'
  readonly n: number
}

export type StepName = 'items' | 'groups' | 'referring' | 'totals'

export interface Version {
  readonly schema: number
  readonly stages: readonly Stage[]
  /**
   * These parameters change the functions of `groupBy`, of its aggregates, and of both sides of the foreign-key join.
   */
  readonly group: number
  readonly term: number
  readonly reference: number
  readonly rate: number
  readonly merge: number
  readonly kind: 'inner' | 'left'
  readonly groupKeys: 'text' | 'json'
  /**
   * Whether a filter reads record headers. That filter comes last, because rows that are looked up in the state have no
   * headers.
   */
  readonly readsHeaders: boolean
  /** Whether the stream's aggregate is joined with a table. The aggregate's keys are objects. */
  readonly isLimited: boolean
  /** Whether the `views` stream is joined with the `items` table, which adds an input to that table's tasks. */
  readonly hasViews: boolean
  /** How often each step was renamed. */
  readonly names: Readonly<Record<StepName, number>>
}

export function stepName({ names }: Version, step: StepName): string {
  return `${step}${names[step]}`
}

export function renamed(version: Version, step: StepName): Version {
  return { ...version, names: { ...version.names, [step]: version.names[step] + 1 } }
}

export function firstVersion(random: Random): Version {
  const functions = { group: 2, term: 2, reference: 2, rate: 2, merge: 0, kind: 'inner', groupKeys: 'text' } as const
  return {
    ...functions,
    schema: random.int(0, 1),
    stages: Array.from({ length: random.int(0, 2) }, () => randomStage(random)),
    readsHeaders: random.chance(0.2),
    isLimited: random.chance(0.4),
    hasViews: false,
    names: { items: 0, groups: 0, referring: 0, totals: 0 },
  }
}

function randomStage(random: Random): Stage {
  return { kind: random.pick(['filter', 'filter', 'filter', 'map', 'join', 'left join']), n: random.int(2, 4) }
}

export function nextVersion(random: Random, version: Version): Version {
  const { stages } = version
  const changes: Partial<Version>[] = [
    { stages: stages.toSpliced(random.int(0, stages.length), random.int(0, 1), randomStage(random)) },
    { stages: stages.toSpliced(random.int(0, stages.length - 1), 1) },
    { stages: stages.map(({ kind, n }) => ({ kind, n: n + 1 })) },
    { schema: random.int(0, 2) },
    { schema: 2 },
    ...['group', 'term', 'reference', 'rate'].map((name) => ({ [name]: random.int(2, 5) })),
    { merge: 1 - version.merge },
    { kind: version.kind === 'left' ? 'inner' : 'left' },
    { groupKeys: version.groupKeys === 'text' ? 'json' : 'text' },
    { isLimited: !version.isLimited },
    { names: renamed(version, random.pick(['items', 'groups', 'referring'])).names },
  ]
  return Object.assign({}, version, ...random.shuffled(changes).slice(0, random.int(1, 4))) as Version
}

const weight = ({ x, fee = 0, tax = 0 }: Item): number => x + fee + tax
const passes = (item: Item, n: number): boolean => weight(item) % n !== 0
const changed = (item: Item, n: number): Item => ({ x: weight(item) + n })
const groupOf = (item: Item, { group }: Version): string => `g${weight(item) % group}`
const referenceOf = (item: Item, { reference }: Version): string | null =>
  weight(item) % 5 === 0 ? null : `k${weight(item) % reference}`
type Merge = (item: Item, rate: number | null) => number
const MERGES: readonly Merge[] = [(item, rate) => weight(item) + (rate ?? 50), (item, rate) => item.x - (rate ?? 50)]

/** Builds one version of the application. Its topic names are prefixed with the application name. */
export function buildApp(
  library: Library,
  version: Version,
  { name, value }: { readonly name: string; readonly value: Format<Item> },
): streams.App {
  const { json, text, count, sum, collect } = library
  const app = library.streams(name)
  const named = version.names.items === 0 ? {} : { name: stepName(version, 'items') }
  const rates = app.table(`${name}.rates`, { value: json<number>() })
  let items = app.table(`${name}.items`, { value, ...named })
  if (version.hasViews) app.stream(`${name}.views`).join('viewed', items, {}, (_, item) => item)
  for (const [at, { kind, n }] of version.stages.entries())
    if (kind === 'filter') items = items.filter((item) => passes(item, n))
    else if (kind === 'map') items = items.map((item) => changed(item, n))
    else
      items = items.join(`join${at}`, rates, { kind: kind === 'join' ? 'inner' : 'left' }, (item, rate) =>
        changed(item, rate ?? n),
      )
  const options = { key: (item: Item) => referenceOf(item, version), kind: version.kind }
  const usable = rates.filter((rate) => rate % version.rate !== 0)
  items.join(stepName(version, 'referring'), usable, options, MERGES[version.merge] as Merge)
  if (version.readsHeaders && !hasJoin(version)) items = items.filter((_, { headers }) => headers.length > 0)
  items.to(`${name}.out`, json())
  const term = (item: Item): number => weight(item) * version.term
  items
    .groupBy((item) => groupOf(item, version), { key: version.groupKeys === 'text' ? text : json<string>() })
    .aggregate(stepName(version, 'groups'), { n: count(), total: sum(term), all: collect(term) })
  const key = json<{ tenant: string; account: number }>()
  const totals = app
    .stream(`${name}.orders`, { value: json<number>() })
    .keyBy((account) => ({ tenant: 'acme', account }), { key })
    .aggregate(stepName(version, 'totals'), { n: count() })
  const limits = app.table(`${name}.limits`, { key })
  if (version.isLimited) totals.join('limited', limits, {}, ({ n }) => n)
  return app
}

export function hasJoin({ stages }: Version): boolean {
  return stages.some(({ kind }) => kind.endsWith('join'))
}

/** The contents of the input topics, with items decoded using this version's schema. */
export interface Tables {
  readonly items: ReadonlyMap<string, { readonly item: Item; readonly hasHeader: boolean }>
  readonly rates: ReadonlyMap<string, number>
}

function derive({ stages }: Version, first: Item, rate: number | undefined): Item | null {
  let item = first
  for (const { kind, n } of stages) {
    if (kind === 'filter' ? !passes(item, n) : kind === 'join' && rate === undefined) return null
    if (kind !== 'filter') item = changed(item, kind === 'map' ? n : (rate ?? n))
  }
  return item
}

/** Computes the groups and the foreign-key join in plain code, with a line for each entry. */
export function recompute(version: Version, { items, rates }: Tables): string[] {
  const lines: string[] = []
  const groups = new Map<string, number[]>()
  for (const [key, { item: read, hasHeader }] of items) {
    const item = derive(version, read, rates.get(key))
    if (item === null) continue
    const found = rates.get(referenceOf(item, version) ?? '') ?? 0
    const rate = found % version.rate === 0 ? null : found
    if (rate !== null || version.kind === 'left') lines.push(`${key} ${MERGES[version.merge]?.(item, rate)}`)
    if (version.readsHeaders && !hasJoin(version) && !hasHeader) continue
    const group = groupOf(item, version)
    groups.set(group, [...(groups.get(group) ?? []), weight(item) * version.term])
  }
  for (const [key, all] of groups)
    lines.push(groupLine(key, { n: all.length, total: all.reduce((a, b) => a + b), all }))
  return lines
}

export interface Group {
  readonly n: number
  readonly total: number
  readonly all: readonly number[]
}

export function groupLine(key: string, { n, total, all }: Group): string {
  return `${key} n=${n} total=${total} [${all.toSorted((a, b) => a - b).join()}]`
}
