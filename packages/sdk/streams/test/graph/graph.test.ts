import { json } from '@millrace/client'
import {
  type App,
  compareTopologies,
  count,
  differenceAsText,
  type Duration,
  type Stream,
  streams,
} from '@millrace/streams'
import { expect, it } from 'vitest'
import { copartitionGroups } from '../../src/graph/topology.ts'

interface Order {
  readonly user: string
  readonly total: number
}

function revenue({
  name = 'revenue',
  step = 'hourly',
  size = '1h',
  late = '10m',
}: { name?: string; step?: string; size?: Duration; late?: Duration } = {}): App {
  const app = streams(name)
  const big = app.stream('orders', { value: json<Order>() }).filter((order) => order.total > 0)
  big
    .keyBy((order) => order.user)
    .window({ tumbling: size, late })
    .aggregate(step, { n: count() }, { emit: 'onClose' })
    .to('revenue-per-hour')
  return app
}

it('describes an application as text', () => {
  expect(revenue().describe()).toBe(`revenue

part 0
  read orders
  filter 1                          ← read orders
  keyBy 1                           ← filter 1
  write revenue-hourly-repartition  ← keyBy 1

part 1
  read revenue-hourly-repartition
  hourly                           ← read revenue-hourly-repartition  aggregate, tumbling 1h, late 10m, emit onClose, aggregates n
  write revenue-per-hour           ← hourly

internal topics
  revenue-hourly-repartition
  revenue-hourly-changelog
  revenue-hourly-timers-changelog
`)
})

it('draws a picture with all topics and steps', () => {
  const picture = revenue().describe('svg')
  for (const name of ['orders', 'filter 1', 'revenue-hourly-repartition', 'hourly', 'revenue-per-hour'])
    expect(picture).toContain(`>${name}<`)
  expect(picture.match(/<path d="M\d+ [^>]+marker-end/g)).toHaveLength(5)
  expect(picture).not.toMatch(/NaN|undefined/)
})

it('reports which steps would lose their state', () => {
  const before = revenue().describe('json')
  const difference = (after: App): string =>
    differenceAsText(compareTopologies(JSON.parse(JSON.stringify(before)) as typeof before, after.describe('json')))
  expect(difference(revenue())).toBe('')
  expect(difference(revenue({ late: '1h' }))).toBe('hourly keeps its state and has different settings')
  expect(difference(revenue({ size: '2h' }))).toBe('hourly loses its state: tumbling was 1h and is 2h now')
  expect(difference(revenue({ name: 'income' }))).toBe('hourly loses its state: the application was named revenue')
  expect(difference(revenue({ step: 'per-hour' }))).toBe(
    'hourly loses its state: the step no longer exists\nper-hour is new and starts without state',
  )
})

it('sub-topologies are connected only by topics, and only one of them reads each topic', () => {
  const app = streams('parts')
  const a = app.stream('a', { value: json<number>() }) as Stream<string, number>
  app.stream('b').to('c')
  app.stream('a').to('d')
  const table = app.table('users', { value: json<number>() })
  a.join('with-user', table, {}, (x, y) => x + y).to('e')
  const { parts } = app.topology()
  expect(parts.map(({ sources }) => sources.map(({ topic }) => topic))).toEqual([['a', 'a', 'users'], ['b']])
  expect(parts.map(copartitionGroups)).toEqual([[['a', 'users']], []])
})

it.each([
  [
    'a step without a name',
    (app: App) => (app.stream('a') as Stream<string, Uint8Array>).aggregate('', { n: count() }),
    'must be a string',
  ],
  [
    'two steps with one name',
    (app: App) => [1, 2].map(() => (app.stream('a') as Stream<string, Uint8Array>).aggregate('n', { n: count() })),
    'two steps are named n',
  ],
  [
    'windows that leave records out',
    (app: App) => app.stream('a').window({ hopping: '1m', every: '2m' }).aggregate('n', {}, { emit: 'onClose' }),
    'would skip records',
  ],
  [
    'a missing choice of emit',
    (app: App) =>
      app
        .stream('a')
        .window({ tumbling: '1m' })
        .aggregate('n', {}, {} as never),
    "emit must be 'onChange' or 'onClose'",
  ],
  [
    'an unknown unit',
    (app: App) =>
      app
        .stream('a')
        .window({ tumbling: '1 hour' as '1h' })
        .aggregate('n', {}, { emit: 'onClose' }),
    'must be a duration, not "1 hour"',
  ],
  [
    'two kinds of window',
    (app: App) =>
      app
        .stream('a')
        .window({ tumbling: '1m', session: '1m' } as never)
        .aggregate('n', {}, { emit: 'onClose' }),
    'exactly one type, not tumbling and session',
  ],
  [
    'a taken name for an aggregate',
    (app: App) => app.stream('a').window({ tumbling: '1m' }).aggregate('n', { start: count() }, { emit: 'onClose' }),
    'cannot be named start',
  ],
  [
    'a store that two steps would share',
    (app: App) => {
      const input = app.stream('a') as Stream<string, Uint8Array>
      input.aggregate('a-left', { n: count() })
      return input.join('a', input, { within: '1m' }, (l) => l)
    },
    'step a needs the state store a-left, which belongs to another step',
  ],
  ['a branch named rest', (app: App) => app.stream('a').branch({ rest: () => true }), 'cannot be named rest'],
])('refuses %s, and suggests a fix', (_, declare, message) => {
  expect(() => declare(streams('wrong'))).toThrow(
    expect.objectContaining({
      message: expect.stringContaining(message) as string,
      fix: expect.stringMatching(/\.$/) as string,
    }),
  )
})
