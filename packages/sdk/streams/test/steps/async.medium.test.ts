import { queryObjects } from 'node:v8'
import { json } from '@millrace/client'
import { count, type Stream, streams, testDriver } from '@millrace/streams'
import { expect, it, vi } from 'vitest'

/** Returns fake asynchronous calls that the test completes manually. */
function calls(): {
  readonly begin: (value: number) => Promise<string>
  readonly open: Map<number, (error?: Error) => void>
  max: number
} {
  const open = new Map<number, (error?: Error) => void>()
  const state = {
    open,
    max: 0,
    begin: (value: number) =>
      new Promise<string>((resolve, reject) => {
        open.set(value, (error) => {
          open.delete(value)
          if (error === undefined) resolve(`${value}!`)
          else reject(error)
        })
        state.max = Math.max(state.max, open.size)
      }),
  }
  return state
}

const turn = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve))

it.each([
  { ordered: true, results: ['0!', '1!', '2!', '3!'] },
  { ordered: false, results: ['2!', '1!', '0!', '3!'] },
])('results are emitted in input order or in completion order: ordered $ordered', async ({ ordered, results }) => {
  const tracker = calls()
  const { begin, open } = tracker
  const app = streams('calls')
  app.stream('in', { value: json<number>() }).mapAsync(begin, { concurrency: 3, ordered }).to('out')
  const driver = testDriver(app)
  for (const value of [0, 1, 2, 3]) driver.topic('in').send({ value })
  expect([...open.keys()]).toEqual([0, 1, 2])
  for (const value of [2, 1, 0]) {
    open.get(value)?.()
    await turn()
  }
  open.get(3)?.()
  await driver.settled()
  expect(driver.topic('out').readValues()).toEqual(results)
  expect(tracker.max).toBe(3)
})

it('event time waits for the results, so that none is late for a window', async () => {
  const { begin, open } = calls()
  const app = streams('calls')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input.mapAsync(begin).window({ tumbling: '1s' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const driver = testDriver(app)
  for (const value of [0, 1, 2]) driver.topic('in').send({ key: 'a', value, timestamp: driver.now + value * 1000 })
  expect(driver.topic('out').readValues()).toEqual([])
  for (const end of open.values()) end()
  await driver.settled()
  expect(driver.topic('out').readValues()).toHaveLength(2)
  expect(driver.counters('counts')).toEqual({})
})

it('a failed call is reported as an error of its record', async () => {
  const { begin, open } = calls()
  const app = streams('calls')
  app.stream('in', { value: json<number>() }).mapAsync(begin).to('out')
  const errors: unknown[] = []
  const driver = testDriver(app, {
    onError: ({ step, record, input, cause }) => errors.push([step, record?.value, input?.offset, cause]),
  })
  for (const value of [0, 1]) driver.topic('in').send({ value })
  const failure = new Error('service is down')
  open.get(0)?.()
  open.get(1)?.(failure)
  await driver.settled()
  expect(errors).toEqual([['mapAsync 1', 1, 1, failure]])
  expect(driver.topic('out').readValues()).toEqual(['0!'])
})

it('without onError, a failed call stops the application', async () => {
  const app = streams('calls')
  app
    .stream('in', { value: json<number>() })
    .mapAsync(() => Promise.reject(new Error('service is down')))
    .to('out')
  const driver = testDriver(app)
  driver.topic('in').send({ value: 1 })
  await expect(driver.settled()).rejects.toThrow('step mapAsync 1, topic in partition 0 offset 0: service is down')
})

it('a task that has ended begins no more calls', async () => {
  const { begin, open } = calls()
  const app = streams('calls')
  app.stream('in', { value: json<number>() }).mapAsync(begin, { concurrency: 1 }).to('out')
  const driver = testDriver(app)
  for (const value of [0, 1]) driver.topic('in').send({ value })
  driver.restart()
  open.get(0)?.()
  await turn()
  expect([...open.keys()]).toEqual([])
  expect(driver.topic('out').readValues()).toEqual([])
})

it('a call that takes too long has failed', async () => {
  const app = streams('calls')
  app
    .stream('in', { value: json<number>() })
    .mapAsync(() => new Promise(() => {}), { timeout: '5s' })
    .to('out')
  const driver = testDriver(app)
  driver.topic('in').send({ value: 1 })
  driver.advance('5s')
  await expect(driver.settled()).rejects.toThrow('no result after 5000 ms')
})

it('a model gets batches, which are full or have waited long enough', async () => {
  const batches: number[][] = []
  const model = (values: readonly number[]): number[] => {
    batches.push([...values])
    return values.map((value) => value * 10)
  }
  const app = streams('model')
  app
    .stream('in', { value: json<number>() })
    .predict(model, { maxBatch: 3, maxWait: '1s' }, (value, score) => ({ value, score }))
    .to('out')
  const driver = testDriver(app)
  for (const value of [1, 2, 3, 4]) driver.topic('in').send({ value })
  expect(batches).toEqual([[1, 2, 3]])
  driver.advance('1s')
  expect(batches).toEqual([[1, 2, 3], [4]])
  driver.topic('in').send({ value: 5 })
  await driver.settled()
  expect(batches).toEqual([[1, 2, 3], [4], [5]])
  expect(driver.topic('out').readValues()).toEqual([1, 2, 3, 4, 5].map((value) => ({ value, score: value * 10 })))
})

it('a record that the model cannot take does not fail the others of its batch', async () => {
  const model = (values: readonly number[]): number[] => {
    if (values.includes(2)) throw new Error('2 is not allowed')
    return [...values]
  }
  const app = streams('model')
  app.stream('in', { value: json<number>() }).predict(model, { maxBatch: 3 }).to('out')
  const failed: unknown[] = []
  const driver = testDriver(app, { onError: ({ record }) => failed.push(record?.value) })
  for (const value of [1, 2, 3]) driver.topic('in').send({ value })
  await driver.settled()
  expect(failed).toEqual([2])
  expect(driver.topic('out').readValues()).toEqual([1, 3])
})

it('a model with a concurrency of 1 still gets one call at a time after a batch fails', async () => {
  const [running, max] = [new Set<object>(), { calls: 0 }]
  const model = async (values: readonly number[]): Promise<readonly number[]> => {
    running.add(values)
    max.calls = Math.max(max.calls, running.size)
    await Promise.resolve()
    running.delete(values)
    if (values.includes(3)) throw new Error('bad value')
    return values
  }
  const app = streams('scores')
  app.stream('in', { value: json<number>() }).predict(model, { maxBatch: 16, concurrency: 1 }).to('out')
  const driver = testDriver(app, { onError: () => undefined })
  for (let value = 0; value < 16; value++) driver.topic('in').send({ value })
  await driver.settled()
  expect(driver.topic('out').read()).toHaveLength(15)
  expect(max.calls).toBe(1)
})

it('a timeout keeps no record after its call has completed', async () => {
  class Order {
    readonly total = 1
  }
  const app = streams('scores')
  const orders = app.stream('in', { value: json<number>() }).map(() => new Order())
  orders.mapAsync(({ total }) => Promise.resolve(total), { timeout: '10m' }).to('out')
  const driver = testDriver(app)
  for (let value = 0; value < 100; value++) driver.topic('in').send({ value })
  await driver.settled()
  // Node warns that `queryObjects` is experimental.
  using _warnings = vi.spyOn(process, 'emitWarning').mockReturnValue()
  expect(queryObjects(Order, { format: 'count' })).toBeLessThan(20)
  expect(driver.topic('out').read()).toHaveLength(100)
})
