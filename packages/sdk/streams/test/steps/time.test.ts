import { json } from '@millrace/client'
import { count, type Stream, streams, testDriver, type TestDriver, type WindowResult } from '@millrace/streams'
import { expect, it } from 'vitest'
import type { SubTopology } from '../../src/graph/topology.ts'
import { Task } from '../../src/task/task.ts'
import type { TaskHost } from '../../src/task/task-options.ts'
import { START } from './events.ts'

type Count = WindowResult<string, { n: number }>

const MINUTE = 60_000

/** Counts the records of one or two topics per minute, with a grace period of 20 s. */
function counting(topics: string | string[] = 'in', options = {}): ReturnType<typeof streams> {
  const app = streams('counting', { idle: '30s', ...options })
  const input = app.stream(topics, { value: json<number>() }) as Stream<string, number>
  input.window({ tumbling: '1m', late: '20s' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  return app
}

function send(driver: TestDriver, time: number, topic = 'in'): void {
  driver.topic(topic).send({ key: 'a', value: 1, timestamp: START + time })
}

function counts(driver: TestDriver): number[] {
  return driver
    .topic<Count>('out')
    .readValues()
    .map((result) => result?.n ?? 0)
}

it('the clock closes a window on an idle topic after its end, the grace period and the idle timeout', () => {
  const driver = testDriver(counting())
  driver.advance('5s')
  send(driver, 5000)
  driver.advance(MINUTE + 20_000 + 30_000 - 5000 - 1)
  expect(counts(driver)).toEqual([])
  driver.advance(1)
  expect(counts(driver)).toEqual([1])
})

it('a silent topic does not hold back another one for longer than the idle time', () => {
  const driver = testDriver(counting(['in', 'quiet']))
  send(driver, 0, 'quiet')
  send(driver, 0)
  send(driver, 10 * MINUTE)
  expect(counts(driver)).toEqual([])
  driver.advance('29s')
  send(driver, 11 * MINUTE)
  expect(counts(driver)).toEqual([])
  driver.advance('1s')
  expect(counts(driver)).toEqual([2])
})

it('old records after a pause are not late, although event time went on in between', () => {
  const driver = testDriver(counting())
  const yearAgo = -365 * 24 * 60 * MINUTE
  send(driver, yearAgo)
  driver.advance('1m')
  send(driver, yearAgo + MINUTE - 1)
  driver.advance('1h')
  expect(counts(driver)).toEqual([2])
  expect(driver.counters('counts')).toEqual({})
})

it('windows survive a restart, and those that were due meanwhile close at once', () => {
  const app = counting()
  const driver = testDriver(app)
  send(driver, 0)
  driver.restart()
  send(driver, 1000)
  driver.restart()
  send(driver, 2 * MINUTE)
  expect(counts(driver)).toEqual([2])
  driver.restart()
  driver.advance('1h')
  expect(counts(driver)).toEqual([1])
})

it('a sub-topology that reads a repartition topic waits for its slowest upstream task', () => {
  const app = streams('counting')
  const input = app.stream('in', { value: json<number>() }).keyBy(() => 'all')
  input.window({ tumbling: '1m' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app, { partitions: 3 })
  const sendTo = (partition: number, time: number): void =>
    driver.topic('in').send({ value: 1, timestamp: START + time, partition })
  sendTo(0, 0)
  sendTo(1, 0)
  sendTo(0, 5 * MINUTE)
  sendTo(0, 6 * MINUTE)
  expect(counts(driver)).toEqual([])
  // Partition 1 lags behind, but none of its records counts as late.
  sendTo(1, 30_000)
  sendTo(1, 4 * MINUTE)
  expect(counts(driver)).toEqual([3])
  driver.advance('1h')
  expect(counts(driver)).toEqual([1, 1, 1])
  expect(driver.counters('counts')).toEqual({})
})

it('an application without records writes nothing', () => {
  const app = streams('quiet')
  const input = app.stream('in', { value: json<number>() }).keyBy(() => 'all')
  input.window({ tumbling: '1m' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  for (let second = 0; second < 10; second++) send(driver, second * 1000)
  driver.advance('1d')
  expect(counts(driver)).toEqual([10])
  // Allow ten records, one marker after each, and an initial and a final marker.
  expect(driver.topic('quiet-counts-repartition').read().length).toBeLessThanOrEqual(10 + 10 + 2)
})

it('a window closes after the windows that feed it', () => {
  const app = streams('chain')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  const seconds = input.window({ tumbling: '1s' }).aggregate('seconds', { n: count() }, { emit: 'onClose' })
  seconds.window({ tumbling: '1m' }).aggregate('minutes', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  for (let second = 0; second < 60; second++) send(driver, second * 1000)
  send(driver, 10 * MINUTE)
  expect(counts(driver)).toEqual([60])
  expect(driver.counters('minutes')).toEqual({})
})

it('event time can be the time of arrival', () => {
  const app = streams('arrival')
  const input = app.stream('in', { value: json<number>(), at: 'arrival' }) as Stream<string, number>
  input.window({ tumbling: '1m' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  send(driver, -MINUTE)
  driver.advance('1m')
  send(driver, -MINUTE)
  driver.advance('2m')
  expect(
    driver
      .topic<Count>('out')
      .readValues()
      .map((result) => result?.start),
  ).toEqual([START, START + MINUTE])
})

it('a task with a backlog of old records sleeps when it has processed them', () => {
  const subTopology = counting().topology().parts[0] as SubTopology
  const host: TaskHost = {
    read: () => undefined,
    keys: () => [],
    global: () => {
      throw new Error('there is no global table')
    },
    send: () => {},
    failed: (error) => {
      throw error
    },
  }
  const task = new Task({
    application: 'counting',
    subTopology,
    partition: 0,
    host,
    now: START,
    idleMs: 30_000,
    cacheBytes: 1 << 20,
    writers: {},
  })
  for (let index = 0; index < 1000; index++) {
    const timestamp = START - 60 * MINUTE + index * 1000
    task.process({
      topic: 'in',
      partition: 0,
      offset: index,
      key: Buffer.from(`${index}`),
      value: Buffer.from('1'),
      timestamp,
      headers: [],
    })
  }
  let wakes = 0
  for (let now = task.wakeAt(); now < START + 24 * 60 * MINUTE; now = task.wakeAt()) {
    task.advance(now)
    wakes++
  }
  expect(wakes).toBeLessThan(10)
  expect(task.wakeAt()).toBe(Infinity)
})

const CLOSING = { tumbling: { tumbling: '1m' }, session: { session: '1m' }, sliding: { sliding: '1m' } } as const

it.each(Object.keys(CLOSING) as (keyof typeof CLOSING)[])(
  '%s: a window that the clock has closed stays closed, also after a restart',
  (kind) => {
    const app = streams('counting', { idle: '30s' })
    const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
    const counted = input.filter((value, { key }) => key !== 'b' || value > 0)
    counted.window(CLOSING[kind]).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
    const driver = testDriver(app)
    send(driver, 0)
    driver.advance('5d')
    const closed = counts(driver)
    expect(closed.length).toBeGreaterThan(0)
    driver.restart()
    send(driver, 0)
    driver.advance('1h')
    expect(counts(driver)).toEqual([])
    expect(driver.counters('counts')).toEqual({ late: 1 })
    // Other keys are not late, and no state remains once the watermark has passed.
    driver.topic('in').send({ key: 'b', value: 1, timestamp: START })
    driver.advance('2d')
    expect(counts(driver)).toEqual(closed)
    driver.topic('in').send({ key: 'b', value: 0 })
    expect(driver.store('counts').entries()).toEqual([])
    expect(driver.store('counts-timers').entries()).toMatchObject([{ key: { key: 'watermark' } }])
  },
)

it('a window that emits on change keeps updating after a pause', () => {
  const app = streams('counting', { idle: '30s' })
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input.window({ tumbling: '1m' }).aggregate('counts', { n: count() }, { emit: 'onChange' }).to('out')
  const driver = testDriver(app)
  send(driver, 0)
  driver.advance('1h')
  send(driver, 1000)
  expect(counts(driver)).toEqual([1, 2])
})

it('a record that the clock has emitted as unmatched is not joined later', () => {
  const app = streams('shop')
  const [orders, payments] = ['orders', 'payments'].map(
    (topic) => app.stream(topic, { value: json<number>() }) as Stream<string, number>,
  ) as [Stream<string, number>, Stream<string, number>]
  orders.join('paid', payments, { within: '15m', kind: 'left' }, (order, paid) => [order, paid]).to('out')
  const driver = testDriver(app)
  send(driver, 0, 'orders')
  driver.advance('20m')
  driver.restart()
  send(driver, MINUTE, 'payments')
  // Unlike the first order, this order has not been emitted as unmatched, so it joins with the payment.
  send(driver, 2 * MINUTE, 'orders')
  expect(driver.topic('out').readValues()).toEqual([
    [1, null],
    [1, 1],
  ])
})

it('the last window of a quiet topic closes, although the application restarts again and again', () => {
  const app = streams('counting')
  const input = app.stream('in', { value: json<number>() }).keyBy(() => 'all')
  input.window({ tumbling: '1h' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  send(driver, 0)
  for (let restarts = 0; restarts < 4; restarts++) {
    driver.advance('20m')
    driver.restart()
  }
  expect(counts(driver)).toEqual([1])
})

it('one record that is a year ahead makes no other one late', () => {
  const driver = testDriver(counting())
  send(driver, 0)
  send(driver, 365 * 24 * 60 * MINUTE)
  driver.restart()
  send(driver, 1000)
  send(driver, 5 * MINUTE)
  expect(counts(driver)).toEqual([2])
  expect(driver.counters('counts')).toEqual({})
})

it('results of a window are not late for the next one on a quiet topic', () => {
  const app = streams('chain')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  const other = app.stream('other', { value: json<number>() }) as Stream<string, number>
  const first = input.window({ session: '1m' }).aggregate('first', { n: count() }, { emit: 'onClose' })
  const both = first.map(({ n }) => n).merge(other)
  const second = both.window({ tumbling: '10s' }).aggregate('second', { n: count() }, { emit: 'onClose' })
  const third = second.keyBy(() => 'all').window({ tumbling: '10s' })
  third.aggregate('third', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  send(driver, 0, 'other')
  for (let at = 0; at < 5; at++) {
    driver.topic('in').send({ key: 'a', value: 1 })
    driver.advance('5m')
  }
  for (const step of ['first', 'second', 'third']) expect(driver.counters(step)).toEqual({})
  expect(counts(driver)).toEqual([1, 1, 1, 1, 1])
})

it('keeps event times before 1970 behind keyBy', () => {
  const app = streams('births')
  const births = app.stream('births', { value: json<string>(), at: (date) => new Date(date) }).keyBy(() => 'all')
  births.window({ tumbling: '1d' }).aggregate('by-day', { n: count() }, { emit: 'onChange' }).to('out')
  const driver = testDriver(app)
  const headers = [{ key: 'from', value: Buffer.from('archive') }]
  for (const value of ['1950-06-01', '1960-06-01']) driver.topic('births').send({ value, timestamp: 0, headers })
  const out = driver.topic<Count>('out').read()
  expect(out.map(({ value }) => value?.start)).toEqual([Date.UTC(1950, 5, 1), Date.UTC(1960, 5, 1)])
  expect(out.map((record) => record.headers)).toEqual([headers, headers])
})

it('an out-of-order record counts only in the sliding windows that are open', () => {
  const app = streams('logins')
  const input = app.stream('in', { value: json<number>() })
  input.window({ sliding: '10s' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app, { now: START + MINUTE })
  for (const time of [0, 11_000]) send(driver, time)
  expect(counts(driver)).toEqual([1])
  send(driver, 5000)
  expect(counts(driver)).toEqual([])
  driver.advance('1m')
  expect(counts(driver)).toEqual([2, 1])
})

it('a busy input waits for the results that an idle one delays for hours', () => {
  const app = streams('chain')
  const read = (topic: string) => app.stream(topic, { value: json<number>() }) as Stream<string, number>
  const delayed = read('in')
    .window({ tumbling: '1m', late: '5h' })
    .aggregate('first', { n: count() }, { emit: 'onClose' })
  const both = delayed
    .map(({ n }) => n)
    .repartition('delayed')
    .merge(read('busy'))
  both.window({ tumbling: '1m' }).aggregate('second', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  send(driver, 0)
  driver.advance('10m')
  send(driver, 10 * MINUTE, 'busy')
  driver.advance('6h')
  expect(counts(driver)).toEqual([1, 1])
})

it('counts a nightly batch behind keyBy', () => {
  const app = streams('counting')
  const input = app.stream('in', { value: json<number>() }).keyBy(() => 'all')
  input.window({ tumbling: '1h' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  send(driver, 0)
  driver.advance('1d')
  for (const minutes of [61, 62, 63]) send(driver, minutes * MINUTE)
  driver.advance('1d')
  expect(counts(driver)).toEqual([1, 3])
})

it('the clock closes a window behind keyBy after a record that leaves its task idle', () => {
  const app = streams('counting')
  const input = app.stream('in', { value: json<number>() }).keyBy(() => 'all')
  input.window({ tumbling: '1h' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  send(driver, 0)
  driver.advance('1m')
  send(driver, 365 * 24 * 60 * MINUTE)
  driver.advance('1h')
  expect(counts(driver)).toEqual([1])
})
