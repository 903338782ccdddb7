// The steps of the generated applications, each beside the plain code that gives its results.
import { type RecordHeader, text } from '@millrace/client'
import {
  type App,
  count,
  decimal,
  decimalSum,
  type GlobalTable,
  type Stream,
  streams,
  sum,
  type Table,
  type WindowOptions,
} from '@millrace/streams'
import type { Random } from '../../model/random.ts'
import type { Data } from './languages.ts'
import type { Codec } from './lineage.ts'

export const STREAMS = ['orders', 'returns'] as const
export const TABLES = ['users', 'teams', 'regions'] as const
export type StreamTopic = (typeof STREAMS)[number]
export type TableTopic = (typeof TABLES)[number]
export type Topic = StreamTopic | TableTopic
export const GLOBAL: TableTopic = 'regions'

/** A record's content. `seq` is unique, and `ref` is another key. */
export interface Fact {
  readonly key: number
  readonly seq: number
  readonly amount: number
  readonly ref: number
}

/** All that was written: the records of each stream, and the current rows of each table. */
export type History = Readonly<Record<StreamTopic, (Fact & { readonly time: number })[]>> &
  Readonly<Record<TableTopic, Map<number, Fact>>> & {
    /** For each stream record's `seq`, the rows that the tables had when the record was written. */
    readonly rowsAt: Map<number, Readonly<Record<TableTopic, ReadonlyMap<number, Fact>>>>
  }

/** The codecs of one version of an application. */
export type Codecs = Readonly<Record<'key' | 'event' | 'row' | 'state', Codec>>

/** A result for a key. With `entry`, it replaces the key's earlier result for that entry, and null deletes that. */
export interface Result {
  readonly key: number
  readonly entry?: number
  readonly value: string | null
}

export interface Step {
  readonly kind: keyof typeof KINDS
  readonly name: string
  /** The inputs of a step that reads a stream. They are merged. */
  readonly streams: readonly StreamTopic[]
  readonly via: 'its key' | 'keyBy' | 'repartition'
  readonly join: 'inner' | 'left'
  /** Whether a stream-table join gets its table through a repartition topic. */
  readonly movesTable: boolean
}

/** What a step is built from. */
interface Parts extends Step, Codecs {
  readonly prefix: string
  readonly input: () => Stream<Data, Data>
  readonly stream: (topic: StreamTopic) => Stream<Data, Data>
  readonly table: (topic: TableTopic) => Table<Data, Data>
  readonly global: (topic: TableTopic) => GlobalTable<Data, Data>
  readonly keyOf: (id: number) => Data
}

type Event = History[StreamTopic][number]

interface Kind {
  /** The topics that the step reads. `input` stands for the step's own `streams`. */
  readonly reads: readonly (Topic | 'input')[]
  /** Whether the results appear only when the watermark has passed all records. */
  readonly isFinal?: true
  build(parts: Parts): Stream<Data, Omit<Result, 'key'>>
  model(events: readonly Event[], history: History, step: Step): Result[]
}

export const MINUTE_MS = 60_000
/** The header with the event time of a stream's record. */
export const TIME_HEADER = 'time'

export function keyContent(id: number): number[] {
  return [id, 1 + (id % 3)]
}

function factOf(codec: Codec, data: Data): Omit<Fact, 'key'> {
  const [seq, amount, ref] = codec.read(data) as [number, number, number]
  return { seq, amount, ref }
}

function seqOf(codec: Codec, data: Data | null): number | null {
  return data && factOf(codec, data).seq
}

function totals(codec: Codec) {
  return { n: count(), total: sum((data: Data) => factOf(codec, data).amount) }
}

function totalText({ n, total }: { readonly n: number; readonly total: number }): string {
  return `${n} records with ${total}`
}

function totalOf(facts: readonly Fact[]): string {
  return totalText({ n: facts.length, total: facts.reduce((all, { amount }) => all + amount, 0) })
}

function entries(table: Table<Data, string>): Stream<Data, Omit<Result, 'key'>> {
  return table.changes().map((value) => ({ entry: 0, value }))
}

function byKey<F extends Fact>(facts: Iterable<F>, valueOf: (facts: F[], key: number) => string | null): Result[] {
  return Array.from(
    Map.groupBy(facts, ({ key }) => key),
    ([key, own]) => ({ key, entry: 0, value: valueOf(own, key) }),
  )
}

function pair(left: number | string | null | undefined, right: number | null | undefined): string {
  return `${left ?? 'none'} meets ${right ?? 'none'}`
}

/** Returns the result of a join, or null if the join drops it. */
function joined({ join }: Step, left: number | string, right: Fact | undefined): string | null {
  return right === undefined && join === 'inner' ? null : pair(left, right?.seq)
}

/** A digest that depends on the order of a key's records, where that order is defined. */
function digest({ streams: inputs, via }: Step, before: number, seq: number): number {
  return inputs.length === 1 && via !== 'keyBy' ? 1 + ((31 * before + seq) % 9973) : 1
}

function windowed(window: WindowOptions, emit: 'onChange' | 'onClose', starts: (time: number) => number[]): Kind {
  return {
    reads: ['input'],
    ...(emit === 'onClose' && { isFinal: true }),
    build: ({ name, input, event }) =>
      input()
        .window(window)
        .aggregate(name, totals(event), { emit })
        .map((result) =>
          emit === 'onChange' ? { entry: result.start, value: totalText(result) } : { value: totalText(result) },
        ),
    model: (events) =>
      [...new Set(events.flatMap(({ time }) => starts(time)))].flatMap((start) =>
        byKey(
          events.filter(({ time }) => starts(time).includes(start)),
          totalOf,
        ).map(({ key, value }) => (emit === 'onChange' ? { key, entry: start, value } : { key, value })),
      ),
  }
}

function lookup(topic: TableTopic, by: 'key' | 'ref'): Kind {
  return {
    reads: ['input', topic],
    build({ name, join: kind, movesTable, input, table, global, keyOf, event, row }) {
      const key = (data: Data): Data => keyOf(factOf(event, data).ref)
      if (movesTable && topic !== GLOBAL) {
        const changes = table(topic)
          .map((data) => factOf(row, data).seq)
          .changes()
        const moved = changes.repartition(`${name}-rows`).toTable(`${name}-table`)
        const meet = (left: Data, right: number | null) => ({ value: pair(seqOf(event, left), right) })
        return by === 'key' ? input().join(name, moved, { kind }, meet) : input().join(name, moved, { kind, key }, meet)
      }
      const merge = (left: Data, right: Data | null) => ({ value: pair(seqOf(event, left), seqOf(row, right)) })
      if (by === 'key') return input().join(name, table(topic), { kind }, merge)
      return input().join(name, topic === GLOBAL ? global(topic) : table(topic), { kind, key }, merge)
    },
    model: (events, { rowsAt }, step) =>
      events.map((event) => ({
        key: event.key,
        value: joined(step, event.seq, rowsAt.get(event.seq)?.[topic].get(event[by])),
      })),
  }
}

function tableJoin(by: 'key' | 'ref'): Kind {
  return {
    reads: ['users', 'teams'],
    build({ name, join: kind, table, keyOf, row }) {
      const merge = (left: Data, right: Data | null): string => pair(seqOf(row, left), seqOf(row, right))
      if (by === 'key') return entries(table('users').join(name, table('teams'), { kind }, merge))
      const key = (data: Data): Data => keyOf(factOf(row, data).ref)
      return entries(table('users').join(name, table('teams'), { kind, key }, merge))
    },
    model: (_, { users, teams }, step) =>
      Array.from(users, ([key, user]) => ({ key, entry: 0, value: joined(step, user.seq, teams.get(user[by])) })),
  }
}

function rowsOf(topic: TableTopic): Kind {
  return {
    reads: [topic],
    build: ({ table, row }) => entries(table(topic).map((data) => `${seqOf(row, data)}`)),
    model: (_, history) => Array.from(history[topic], ([key, { seq }]) => ({ key, entry: 0, value: `${seq}` })),
  }
}

const floor = (time: number, sizeMs: number): number => time - (time % sizeMs)
const tumbling = (time: number): number[] => [floor(time, 2 * MINUTE_MS)]

const KINDS = {
  copy: {
    reads: ['input'],
    build: ({ input, event }) => input().map((data) => ({ value: `${seqOf(event, data)}` })),
    model: (events) => events.map(({ key, seq }) => ({ key, value: `${seq}` })),
  },
  aggregate: {
    reads: ['input'],
    build: ({ name, input, event }) => entries(input().aggregate(name, totals(event)).map(totalText)),
    model: (events) => byKey(events, totalOf),
  },
  process: {
    reads: ['input'],
    build(parts) {
      const { name, prefix, input, event, state: codec } = parts
      const accounts = input().process(name, {
        state: { account: codec.format },
        *onRecord(data, { state }) {
          const [{ seq, amount }, before] = [factOf(event, data), state.account.get()]
          const [n = 0, total = 0, order = 0] = before === undefined ? [] : codec.read(before)
          const account = codec.write([n + 1, total + amount, digest(parts, order, seq)], before)
          state.account.set(account)
          yield account
        },
      })
      accounts.to(`${prefix}.accounts`, codec.format)
      return accounts.map((account) => ({ entry: 0, value: codec.read(account).join(' ') }))
    },
    model: (events, _, step) =>
      byKey(events, (own) => {
        const order = own.reduce((before, { seq }) => digest(step, before, seq), 0)
        return [own.length, own.reduce((all, { amount }) => all + amount, 0), order].join(' ')
      }),
  },
  'distinct and exact sum': {
    reads: ['input'],
    build: ({ name, input, event }) =>
      entries(
        input()
          .flatMap((data) => [factOf(event, data), factOf(event, data)])
          .distinct(name, ({ seq }) => 2n ** 62n + BigInt(seq), { within: '1s', late: '400d' })
          .aggregate(`${name}-totals`, { n: count(), total: decimalSum(({ amount }) => `${amount}e-2`) })
          .map(({ n, total }) => totalText({ n, total: Number(decimal.multiply(total, 100)) })),
      ),
    model: (events) => byKey(events, totalOf),
  },
  'tumbling window': windowed({ tumbling: '2m' }, 'onChange', tumbling),
  'hopping window': windowed({ hopping: '2m', every: '1m' }, 'onChange', (time) =>
    [0, MINUTE_MS].map((back) => floor(time, MINUTE_MS) - back),
  ),
  'final window': windowed({ tumbling: '2m', late: '1h' }, 'onClose', tumbling),
  'session window': windowed({ session: '30m', late: '1h' }, 'onClose', () => [0]),
  'stream-table join': lookup('users', 'key'),
  'stream-table join by option key': lookup('teams', 'ref'),
  'global table join': lookup(GLOBAL, 'ref'),
  'stream-stream join': {
    reads: ['orders', 'returns'],
    build: ({ name, stream, event }) =>
      stream('orders').join(name, stream('returns'), { within: '1h', late: '1h' }, (left, right) => ({
        value: pair(seqOf(event, left), seqOf(event, right)),
      })),
    model: (_, { orders, returns }) =>
      orders.flatMap(({ key, seq }) =>
        returns.filter((other) => other.key === key).map((other) => ({ key, value: pair(seq, other.seq) })),
      ),
  },
  'aggregate-table join': {
    reads: ['input', 'users'],
    build: ({ name, join: kind, input, table, event, row }) =>
      entries(
        input()
          .aggregate(`${name}-totals`, totals(event))
          .join(name, table('users'), { kind }, (left, right) => pair(totalText(left), seqOf(row, right))),
      ),
    model: (events, { users }, step) => byKey(events, (own, key) => joined(step, totalOf(own), users.get(key))),
  },
  'first table': rowsOf('users'),
  'second table': rowsOf('teams'),
  'table-table join': tableJoin('key'),
  'foreign-key join': tableJoin('ref'),
  groupBy: {
    reads: ['users'],
    build: ({ name, table, key, keyOf, row }) =>
      entries(
        table('users')
          .groupBy((data) => keyOf(factOf(row, data).ref), { key: key.format })
          .aggregate(name, totals(row))
          .filter(({ n, total }) => n !== 0 || total !== 0)
          .map(totalText),
      ),
    model: (_, { users }) =>
      byKey(
        Array.from(users.values(), (user) => ({ ...user, key: user.ref })),
        totalOf,
      ),
  },
} satisfies Record<string, Kind>

function kindOf({ kind }: Step): Kind {
  return KINDS[kind]
}

/** The options select variants without a random draw, which would change what the recorded seeds test. */
export function drawSteps(
  random: Random,
  { movesTable, hasDistinct }: Pick<Step, 'movesTable'> & { readonly hasDistinct: boolean },
): Step[] {
  const usual = (Object.keys(KINDS) as Step['kind'][]).filter((kind) => kind !== 'distinct and exact sum')
  // Steps with plain state are the most common in applications.
  const kinds = [...usual, 'aggregate', 'process', 'process'] as const
  const drawn: Step['kind'][] = Array.from({ length: random.pick([1, 1, 2, 2, 3]) }, () => random.pick(kinds))
  if (hasDistinct) drawn[0] = 'distinct and exact sum'
  // The result of a lookup depends on how far its table has been read, which the table's own results show.
  if (drawn.includes('stream-table join')) drawn.push('first table')
  if (drawn.includes('stream-table join by option key')) drawn.push('second table')
  return drawn.map((kind, at) => ({
    kind,
    name: `step${at + 1}`,
    streams: random.pick([['orders'], ['orders'], ['returns'], STREAMS] as const),
    via: random.pick(['its key', 'its key', 'its key', 'keyBy', 'repartition'] as const),
    join: random.pick(['inner', 'left'] as const),
    movesTable,
  }))
}

export function topicsOf(step: Step): Topic[] {
  return kindOf(step).reads.flatMap((topic) => (topic === 'input' ? step.streams : topic))
}

/**
 * Returns the table of a stream-table join whose records must see the rows of their own time. A second step with a
 * stream and a table could make a task read its own repartition topic, for which it cannot wait.
 */
export function findLookedUp(steps: readonly Step[]): TableTopic | undefined {
  const tablesOf = (step: Step) => TABLES.filter((topic) => topic !== GLOBAL && topicsOf(step).includes(topic))
  const [join, other] = steps.filter((step) => kindOf(step).reads.includes('input') && tablesOf(step).length > 0)
  return other === undefined && join?.kind.startsWith('stream-table join') === true ? tablesOf(join)[0] : undefined
}

export function isFinal(step: Step): boolean {
  return kindOf(step).isFinal === true
}

export function stepAsText(step: Step): string {
  const { name, kind, via, join } = step
  const moved = step.movesTable && kind.startsWith('stream-table join') ? ', with a repartitioned table' : ''
  const how = kindOf(step).reads.includes('input') ? ` by ${via}${moved}` : ''
  return `${name}: ${kind.includes('join') && kind !== 'stream-stream join' && join === 'left' ? 'left ' : ''}${kind} of ${topicsOf(step).join(' and ')}${how}`
}

export function modelOf(step: Step, history: History): Result[] {
  const events = step.streams.flatMap((topic) => history[topic])
  const keyed = step.via === 'keyBy' ? events.map((event) => ({ ...event, key: event.ref })) : events
  return kindOf(step).model(keyed, history, step)
}

/** Builds an application that writes the results of all steps to the topic `NAME.out`, with the step's name as key. */
export function appOf(name: string, prefix: string, steps: readonly Step[], codecs: Codecs): App {
  const { key, event, row } = codecs
  const app = streams(name)
  const idOf = (data: Data): number => key.read(data)[0] as number
  const keyOf = (id: number): Data => key.write(keyContent(id))
  const rows = { key: key.format, value: row.format }
  const table = once((topic: TableTopic) => app.table(`${prefix}.${topic}`, { ...rows, name: topic }))
  const global = once((topic: TableTopic) => app.globalTable(`${prefix}.${topic}`, rows))
  const at = (_: Data, headers: readonly RecordHeader[]): number =>
    Number(text.decode(headers.find((header) => header.key === TIME_HEADER)?.value ?? new Uint8Array()))
  const stream = once(
    (topic: StreamTopic) =>
      app.stream(`${prefix}.${topic}`, { key: key.format, value: event.format, at }) as Stream<Data, Data>,
  )
  for (const step of steps) {
    const input = (): Stream<Data, Data> => {
      const merged = step.streams.map(stream).reduce((all, other) => all.merge(other))
      if (step.via === 'keyBy') return merged.keyBy((data) => keyOf(factOf(event, data).ref), { key: key.format })
      return step.via === 'repartition' ? merged.repartition(`${step.name}-input`) : merged
    }
    kindOf(step)
      .build({ ...step, ...codecs, prefix, input, stream, table, global, keyOf })
      .map((result, record): Result => ({ ...result, key: idOf(record.key) }))
      // With `keyBy`, one task would read each input.
      .to(`${name}.out`, undefined, { key: { encode: () => text.encode(step.name), decode: () => keyOf(0) } })
  }
  return app
}

function once<A, R>(create: (argument: A) => R): (argument: A) => R {
  const created = new Map<A, R>()
  return (argument) => {
    if (!created.has(argument)) created.set(argument, create(argument))
    return created.get(argument) as R
  }
}
