import { json } from '@millrace/client'
import { compareTopologies, type DistinctOptions, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

const START = Date.UTC(2026, 0, 1)

function deduplicating(options: DistinctOptions) {
  const app = streams('events')
  const unique = app.stream('in', { value: json<{ id: bigint }>() }).distinct('once', ({ id }) => id, options)
  unique.to('out')
  unique.late.to('late')
  return app
}

function setUp(options: DistinctOptions = { within: '10s' }) {
  const errors: string[] = []
  const onError = (error: Error): void => void errors.push(error.message)
  const driver = testDriver(deduplicating(options), { now: START + 3_600_000, onError })
  const send = (id: unknown, second = 0, key: string | null = 'a'): void =>
    driver.topic('in').send({ key, value: { id }, timestamp: START + 1000 * second })
  const read = (topic: string): string[] =>
    driver
      .topic<{ id: string }, string>(topic)
      .read()
      .map(({ key, value, timestamp }) => `${key} ${value?.id} ${(timestamp - START) / 1000}`)
  return { driver, errors, send, read }
}

it('passes each 64-bit ID of a key once, also after a restart', () => {
  const { driver, send, read } = setUp()
  const ids = Array.from({ length: 20 }, (_, at) => 2n ** 62n + BigInt(at))
  for (const id of ids) send(id)
  driver.restart()
  for (const id of ids) for (const form of [id, String(id)]) send(form, 1)
  expect(read('out')).toEqual(ids.map((id) => `a ${id} 0`))
  expect(driver.counters('once')).toEqual({ duplicate: 40 })
  // Together, these keys and IDs have the same characters.
  send('bc', 1, 'a')
  send('c', 1, 'ab')
  send('c', 1, 'a')
  expect(read('out')).toHaveLength(3)
})

it('compares the event times in both directions, and a duplicate does not extend the period', () => {
  const { send, read } = setUp({ within: '10s', late: '1m' })
  for (const second of [20, 30, 10, 31, 9, 0, 41, 42]) send(1, second)
  expect(read('out')).toEqual(['a 1 20', 'a 1 31', 'a 1 9', 'a 1 42'])
})

it('remembers an ID as long as a twin could pass, and takes older records for late', () => {
  const { send, read } = setUp()
  send('x', 0)
  send('clock', 20)
  send('x', 10)
  send('x', 0)
  send('y', 9)
  send('z', 10)
  send('clock', 40)
  send('x', 0)
  expect(read('out')).toEqual(['a x 0', 'a clock 20', 'a z 10', 'a clock 40'])
  expect(read('late')).toEqual(['a y 9', 'a x 0'])
})

it('keeps its IDs while the input is idle, and only those of its period while it is not', () => {
  const { driver, send, read } = setUp()
  for (let second = 0; second < 100; second++) send(second, second)
  driver.advance('30d')
  send(99, 99)
  expect(read('out')).toHaveLength(100)
  expect(driver.store('once').entries()).toHaveLength(21)
  expect(driver.store('once-timers').entries().length).toBeLessThan(25)
})

it.each([
  [undefined, 'not a value of the type undefined'],
  [null, 'not a value of the type null'],
  ['', 'not ""'],
  [{}, 'not a value of the type object'],
  ['\uD800', 'a well-formed text'],
  [0.5, 'the ID 0.5 is not an exact integer'],
  [1e30, 'is not an exact integer'],
])('a record fails for an ID that does not tell events apart (%#)', (id, message) => {
  const { errors, send, read } = setUp()
  send(id)
  expect(errors).toEqual([expect.stringContaining(message)])
  expect(read('out')).toEqual([])
})

it('needs a key, and passes tombstones, which are never late', () => {
  const { driver, errors, send, read } = setUp()
  send(1, 0, null)
  expect(errors).toEqual([expect.stringContaining('has no key')])
  driver.topic('in').send({ key: 'a', value: null, timestamp: START })
  expect([read('out'), read('late')]).toEqual([['a undefined 0'], []])
})

it('keeps its state for another grace period, but not for another period', () => {
  const lost = (options: DistinctOptions): unknown =>
    compareTopologies(deduplicating({ within: '1h' }).describe('json'), deduplicating(options).describe('json'))
      .losesState
  expect(lost({ within: '1h', late: '1d' })).toEqual([])
  expect(lost({ within: '2h' })).toMatchObject([{ step: 'once' }])
  expect(() => deduplicating({} as DistinctOptions)).toThrow('within must be a duration')
})
