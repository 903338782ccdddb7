// An application that uses every kind of state, and its input. It may use only APIs from the first streams release.
import type * as client from '@millrace/client'
import type * as streams from '@millrace/streams'

/** The streams API of a released or current version. */
export type Library = typeof streams & Pick<typeof client, 'json'>

export type Input = readonly [topic: string, key: string, value: number | string, minute: number]

/** The event time of the first record. It matches the time range in the manual's example queries. */
const START = Date.UTC(2026, 0, 1, 10)

/** How many of the application's processing steps are expected to produce results. */
export const STEPS = 14

export function timeOf([, , , minute]: Input): number {
  return START + minute * 60_000
}

/** The input that the released version processes before the upgrade. */
export const BEFORE: readonly Input[] = [
  ['rates', 'ada', 100, 0],
  ['cities', 'rome', 'Italy', 1],
  ['users', 'ada', 'rome', 2],
  ['prices', 'ada', 7, 3],
  ['refunds', 'ada', 1, 4],
  ['events', 'bob', 4, 5],
  ['events', 'ada', 2, 6],
]

/**
 * The input that is processed after the upgrade. Its results depend on the state that each step saved before the
 * upgrade, but not on how the topics interleave. The last records close all windows and fire all timers.
 */
export const AFTER: readonly Input[] = [
  ['events', 'ada', 6, 7],
  ['refunds', 'bob', 3, 8],
  ['users', 'bob', 'rome', 9],
  ['events', 'zoe', 1, 300],
  ['prices', 'zoe', 1, 400],
  ['refunds', 'zoe', 1, 500],
]

/**
 * Builds the application, with `name` as the prefix of its topics. Every result goes to the topic `NAME-results`,
 * tagged with the step that produced it.
 */
export function everyState(
  { streams: create, json, avg, collect, count, max, sum }: Library,
  name: string,
): streams.App {
  // Use a long idle timeout, so that no window closes early on a slow machine.
  const app = create(name, { idle: '1h' })
  const numbers = (topic: string): streams.Stream<string, number> =>
    app.stream(`${name}-${topic}`, { value: json<number>() }) as streams.Stream<string, number>
  const [events, refunds, prices] = [numbers('events'), numbers('refunds'), numbers('prices')]
  const users = app.table(`${name}-users`, { value: json<string>() })
  const cities = app.table(`${name}-cities`, { value: json<string>() })
  const rates = app.globalTable(`${name}-rates`, { value: json<number>() })
  const write = <V>(step: string, results: streams.Stream<string, V>): void =>
    results.map((value) => ({ step, value })).to(`${name}-results`)
  const own = (value: number): number => value
  const pair = (left: unknown, right: unknown): unknown[] => [left, right]
  const [n, total] = [count<number>(), sum(own)]

  write('totals', events.aggregate('totals', { total }).changes())
  write(
    'others',
    events.aggregate('others', { avg: avg(own), max: max(own), all: collect() }, { ttl: '30d' }).changes(),
  )
  const parities = events.keyBy((value) => (value % 2 === 0 ? 'even' : 'odd'))
  write('parities', parities.aggregate('parities', { n }).changes())
  write('hourly', events.window({ tumbling: '1h', late: '1d' }).aggregate('hourly', { n }, { emit: 'onChange' }))
  const windows = {
    hopping: { hopping: '1h', every: '30m' },
    sliding: { sliding: '30m' },
    session: { session: '30m' },
  } as const
  for (const [step, window] of Object.entries(windows))
    write(step, events.window(window).aggregate(step, { total }, { emit: 'onClose' }))
  write('refunded', events.join('refunded', refunds, { within: '30m' }, pair))
  write('priced', events.asOf('priced', prices, { keep: '1d' }, pair))
  write('located', events.join('located', users, {}, pair))
  write('rated', events.join('rated', rates, { key: () => 'ada' }, pair))
  write('countries', users.join('countries', cities, { key: (city) => city }, pair).changes())
  write(
    'inhabitants',
    users
      .groupBy((city) => city)
      .aggregate('inhabitants', { n: count() })
      .changes(),
  )
  const reminded = events.process('reminded', {
    state: { first: json<number>() },
    onRecord(value, { state, timers, timestamp }) {
      if (state.first.get() !== undefined) return
      state.first.set(value)
      timers.set('remind', timestamp + 3_600_000)
    },
    onTimer: (_, { state }) => [state.first.get()],
  })
  write('reminded', reminded)
  return app
}
