import { json, text } from '@millrace/client'
import { type Aggregate, count, type StepError, type Stream, streams, sum, testDriver } from '@millrace/streams'
import { expect, it, onTestFinished } from 'vitest'
import { NO_LIMITS } from '../../src/task/topic-limits.ts'

// Checks that the state stays correct after a record has failed.

function numbers(app: ReturnType<typeof streams>, topic: string): Stream<string, number> {
  return app.stream(topic, { value: json<number>() }) as Stream<string, number>
}

function refuse(what: string): never {
  throw new Error(what)
}

const limited = {
  start: () => 0,
  add: (total: number, value: number) => (total + value > 200 ? refuse('too much') : total + value),
  remove: (total: number, value: number) => total - value,
}

const neverNegative = {
  ...limited,
  remove: (total: number, value: number) => (value > total ? refuse('too little') : total - value),
}

it.each([
  { why: 'add and remove refuse it beside the others', total: neverNegative, bad: 190 },
  { why: 'sum refuses it', total: sum((value: number) => value), bad: '110' },
  { why: 'only add refuses it', total: limited, bad: 500 },
  { why: 'add refuses it beside the others', total: limited, bad: 190 },
  { why: 'it cannot be encoded', total: sum((value: number) => value), bad: 'bigint' },
])('a value of a table counts as missing in its group if $why', ({ total, bad }) => {
  const app = streams('bank')
  app
    .table('accounts', { value: json() })
    .map((value) => (value === 'bigint' ? 1n : value) as number)
    .groupBy(() => 'all')
    .aggregate('totals', { n: count(), total })
  const failed: unknown[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  driver.topic('accounts').send({ key: 'bob', value: 50 })
  const totals = [100, bad, 120, bad, null].map((value) => {
    driver.topic('accounts').send({ key: 'ada', value })
    driver.restart()
    return driver.store('totals').get('all')
  })
  const without = { n: 1, total: 50 }
  expect(totals).toEqual([{ n: 2, total: 150 }, without, { n: 2, total: 170 }, without, without])
  expect(failed).toHaveLength(2)
})

/** A count whose `result` function throws when the count is 2. */
const notTwo: Aggregate<number, number, number> = { ...count(), result: (n) => (n === 2 ? refuse('two') : n) }

it('an aggregate goes on after a result that has failed', () => {
  const app = streams('counts')
  numbers(app, 'in').aggregate('counts', { n: notTwo }).to('out')
  const driver = testDriver(app, { onError: () => undefined })
  for (const value of [1, 1, 1]) driver.topic('in').send({ key: 'a', value })
  expect(driver.topic('out').readValues()).toEqual([{ n: 1 }, { n: 3 }])
})

it.each([{ hopping: '2s', every: '1s' }, { sliding: '1s' }] as const)(
  'a failing result does not affect other windows: %j',
  (window) => {
    const results = (n: Aggregate<number, number, number>): { n: number }[] => {
      const app = streams('counts')
      numbers(app, 'in')
        .window({ ...window, late: '1m' })
        .aggregate('counts', { n }, { emit: 'onChange' })
        .to('out')
      const driver = testDriver(app, { onError: () => undefined })
      for (const ms of [1500, 900, 1200, 100])
        driver.topic('in').send({ key: 'a', value: 1, timestamp: driver.now + ms })
      return driver.topic('out').readValues() as { n: number }[]
    }
    expect(results(notTwo)).toEqual(results(count()).filter(({ n }) => n !== 2))
  },
)

it('a failing join pair does not affect the other pairs of its records', () => {
  const app = streams('pairs')
  numbers(app, 'left')
    .join('pairs', numbers(app, 'right'), { within: '1m' }, (a, b) => (b === 1 ? refuse('one') : a + b))
    .to('out')
  const driver = testDriver(app, { onError: () => undefined })
  for (const value of [1, 2]) driver.topic('right').send({ key: 'a', value })
  driver.topic('left').send({ key: 'a', value: 10 })
  driver.topic('right').send({ key: 'a', value: 3 })
  expect(driver.topic('out').readValues()).toEqual([12, 13])
})

it('the previous value is kept if a value mutated in place cannot be stored', () => {
  const app = streams('ids')
  // Use a Map, which can be mutated in place because the test driver does not freeze a Map's entries.
  const format = json<[number, unknown][]>()
  const ids = {
    encode: (map: Map<number, unknown>) => format.encode([...map]),
    decode: (bytes: Uint8Array) => new Map(format.decode(bytes)),
  }
  numbers(app, 'in')
    .flatMap((id) => [id, -id, 2 * id])
    .process('ids', {
      state: { ids },
      onRecord: (id, { state }) => state.ids.set((state.ids.get() ?? new Map()).set(id, id < 0 ? Number.NaN : id)),
    })
  const driver = testDriver(app, { onError: () => undefined })
  driver.topic('in').send({ key: 'a', value: 1 })
  expect([...(driver.store<Map<number, unknown>>('ids-ids').get('a')?.keys() ?? [])]).toEqual([1, 2])
})

it('timer times are rounded up, and a timer that endlessly resets itself fails with its key', () => {
  const app = streams('retries')
  numbers(app, 'in')
    .process('retry', {
      onRecord: (delay, { timers, timestamp }) => timers.set('again', timestamp + delay),
      onTimer: (name, { key, timers, timestamp }) => (key === 'stuck' ? timers.set(name, timestamp) : [key]),
    })
    .to('out')
  const failed: StepError[] = []
  const driver = testDriver(app, { now: 1000, onError: (error) => failed.push(error) })
  driver.topic('in').send({ key: 'stuck', value: 1 })
  driver.topic('in').send({ key: 'a', value: 1.5 })
  driver.advance('1m')
  expect(driver.topic('out').read()).toMatchObject([{ key: 'a', timestamp: 1002 }])
  expect(failed).toMatchObject([{ step: 'retry', input: null, record: { key: 'stuck', timestamp: 1001 } }])
})

it('a function that catches the error of a later step does not keep the task from stopping', () => {
  const app = streams('careless')
  const { outputs } = numbers(app, 'in').process('catching', {
    outputs: { side: json<number>() },
    onRecord(value, context) {
      try {
        context.outputs.side(value)
      } catch {
        // The user function swallows the downstream error as if it were its own.
      }
    },
  })
  outputs.side.map(() => refuse('broken'))
  expect(() => testDriver(app).topic('in').send({ key: 'a', value: 1 })).toThrow('broken')
})

it('a record fails if its format returns something other than bytes, or a function throws a non-Error', () => {
  const app = streams('odd')
  const input = numbers(app, 'in')
  input.to('out', { encode: () => undefined as never, decode: () => 0 })
  input.map(() => {
    throw Object.create(null)
  })
  const failed: string[] = []
  testDriver(app, { onError: ({ step }) => failed.push(step) })
    .topic('in')
    .send({ value: 1 })
  expect(failed).toEqual(['write out', 'map 1'])
})

it.each([
  { why: 'its answer is too large', id: 'large' },
  { why: 'its key cannot be encoded', id: 42 },
])('a foreign-key join drops the old match if $why', ({ id }) => {
  const app = streams('orders')
  const [orders, users] = [app.table('orders', { value: json() }), app.table('users', { value: text })]
  orders.join('named', users, { key: (user) => user as string }, (_, name) => name.length)
  const failed: unknown[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  const { maxBytes } = NO_LIMITS
  onTestFinished(() => void Object.assign(NO_LIMITS, { maxBytes }))
  Object.assign(NO_LIMITS, { maxBytes: 1000 })
  driver.topic('users').send({ key: 'small', value: 'ada' })
  driver.topic('users').send({ key: 'large', value: 'x'.repeat(800) })
  const results = ['small', id, 'small'].map((value) => {
    driver.topic('orders').send({ key: 'a', value })
    return driver.store('named').get('a')
  })
  expect(results).toEqual([3, undefined, 3])
  expect(failed).toHaveLength(1)
})

it('a failing timer or expiry is not blamed on the next record', () => {
  const app = streams('blame')
  const input = numbers(app, 'in')
  input.process('alarm', {
    onRecord: (_, { timers, timestamp }) => timers.set('ring', timestamp + 1000),
    onTimer: () => refuse('broken'),
  })
  input
    .toTable('latest', { ttl: '1s' })
    .changes()
    .map((value) => value ?? refuse('gone'))
  const failed: StepError[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  for (const ms of [-9000, -1000]) driver.topic('in').send({ key: 'a', value: 1, timestamp: driver.now + ms })
  expect(failed).toMatchObject([
    { step: 'map 1', input: null },
    { step: 'alarm', input: null },
  ])
})

it('a timestamp in nanoseconds does not hang hopping windows', () => {
  const app = streams('nanoseconds')
  numbers(app, 'in').window({ hopping: '1s', every: '100ms' }).aggregate('counts', { n: count() }, { emit: 'onClose' })
  const failed: StepError[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  driver.topic('in').send({ key: 'a', value: 1, timestamp: driver.now * 1e6 })
  driver.topic('in').send({ key: 'b', value: 1 })
  expect(failed).toMatchObject([{ step: 'counts', input: { offset: 0 } }])
  expect(driver.store('counts').get('b')).toEqual({ n: 1 })
})

it.each(['onChange', 'onClose'] as const)('a failing merge does not affect other sliding windows: %s', (emit) => {
  const results = (n: Aggregate<number, number, number>): { n: number }[] => {
    const app = streams('counts')
    numbers(app, 'in').window({ sliding: '1s', late: '1m' }).aggregate('counts', { n }, { emit }).to('out')
    const driver = testDriver(app, { now: 10_000, onError: () => undefined })
    for (const ms of [100, 200, 1150, 2100, 300])
      driver.topic('in').send({ key: 'a', value: 1, timestamp: 10_000 + ms })
    driver.advance('1h')
    return driver.topic('out').readValues() as { n: number }[]
  }
  const upToTwo = { ...count<number>(), merge: (a: number, b: number) => (a + b > 2 ? refuse('three') : a + b) }
  expect(results(upToTwo)).toEqual(results(count()).filter(({ n }) => n <= 2))
})

it('a value that cannot be stored because it was changed after it was set is an error of its record', () => {
  const app = streams('ids')
  const format = json<[number, unknown][]>()
  const ids = {
    encode: (map: Map<number, unknown>) => format.encode([...map]),
    decode: (bytes: Uint8Array) => new Map(format.decode(bytes)),
  }
  numbers(app, 'in').process('ids', {
    state: { ids },
    onRecord(id, { state }) {
      const map = state.ids.get() ?? new Map<number, unknown>()
      state.ids.set(map)
      map.set(id, id < 0 ? Number.NaN : id)
    },
  })
  const failed: StepError[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  for (const value of [1, -1, 2]) driver.topic('in').send({ key: 'a', value })
  expect([...(driver.store<Map<number, unknown>>('ids-ids').get('a')?.keys() ?? [])]).toEqual([1, 2])
  expect(failed).toMatchObject([{ step: 'ids', input: { offset: 1 } }])
})
