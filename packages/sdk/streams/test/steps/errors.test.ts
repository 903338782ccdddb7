import { json, text } from '@millrace/client'
import { collect, count, StepError, type Stream, streams, type Table, testDriver } from '@millrace/streams'
import { expect, it, onTestFinished } from 'vitest'
import { NO_LIMITS } from '../../src/task/topic-limits.ts'

function failing(): ReturnType<typeof streams> {
  const app = streams('failing')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input
    .aggregate('counts', { n: count() })
    .map(({ n }) => {
      if (n === 2) throw new RangeError('two is not allowed')
      return n
    })
    .to('out')
  return app
}

it('an error names the step, the record and where it was read', () => {
  const driver = testDriver(failing())
  driver.topic('in').send({ key: 'a', value: 1 })
  expect(() => driver.topic('in').send({ key: 'a', value: 1 })).toThrow(
    expect.objectContaining({
      message: 'step map 1, topic in partition 0 offset 1: two is not allowed',
      step: 'map 1',
      record: expect.objectContaining({ key: 'a' }) as object,
      input: expect.objectContaining({ offset: 1 }) as object,
    }),
  )
})

it('a skipped record does not stop the steps before the one that failed, and the next record continues', () => {
  const errors: StepError[] = []
  const driver = testDriver(failing(), { onError: (error) => errors.push(error) })
  for (let index = 0; index < 3; index++) driver.topic('in').send({ key: 'a', value: 1 })
  expect(errors.map(({ step }) => step)).toEqual(['map 1'])
  expect(driver.topic('out').readValues()).toEqual([1, 3])
})

it('a record that cannot be decoded is the error of its source', () => {
  const app = streams('undecodable')
  app.stream('in', { value: { ...json<number>(), encode: () => Buffer.from('{') } }).to('out')
  const errors: StepError[] = []
  const driver = testDriver(app, { onError: (error) => errors.push(error) })
  driver.topic('in').send({ value: 1 })
  expect(errors).toMatchObject([{ step: 'read in', record: null, input: { topic: 'in', offset: 0 } }])
})

it('keyed steps fail for a record without a key, and count those without a value', () => {
  const app = streams('missing')
  const input = app.stream('in', { value: json<number>() }).map((value) => (value === 2 ? null : value))
  input.aggregate('counts', { n: count() })
  input.window({ tumbling: '1m' }).aggregate('windows', { n: count() }, { emit: 'onClose' })
  input.toTable('latest')
  input.process('seen', { onRecord: () => undefined })
  const failed: StepError[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  driver.topic('in').send({ value: 1 })
  expect(failed.map(({ step }) => step)).toEqual(['counts', 'windows', 'latest', 'seen'])
  expect(failed[0]?.message).toContain('the record has no key')
  driver.topic('in').send({ key: 'a', value: null })
  driver.topic('in').send({ key: 'a', value: 2 })
  driver.topic('in').send({ key: 'a', value: 1 })
  for (const step of ['counts', 'windows']) expect(driver.counters(step)).toEqual({ withoutValue: 2 })
  expect(driver.store('counts').entries()).toEqual([{ key: 'a', value: { n: 1 } }])
})

it.each(['table', 'globalTable'] as const)('a record without a key fails in an inner join with a %s', (kind) => {
  const app = streams('missing')
  const plans = app[kind]('plans', { value: text }) as Table<string, string>
  app.stream('in', { value: text }).join('planned', plans, {}, (_, plan) => plan)
  expect(() => testDriver(app).topic('in').send({ value: 'a' })).toThrow('the record has no key')
})

it.each(['inner', 'left'] as const)('a record fails in a join (%s) if a function fails for its row', (kind) => {
  let isBroken = false
  const app = streams('billing')
  const prices = app.table('plans', { value: json<number>() }).map((cents) => {
    if (isBroken) throw new TypeError('no such tier')
    return cents
  })
  app
    .stream('usage', { value: json<number>() })
    .join('priced', prices, { kind }, (_, cents) => cents ?? 0)
    .to('out')
  const failed: StepError[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  driver.topic('plans').send({ key: 'acme', value: 2 })
  for (isBroken of [true, false]) driver.topic('usage').send({ key: 'acme', value: 1 })
  expect(failed).toMatchObject([{ step: 'priced', message: expect.stringContaining('no such tier') as string }])
  expect(driver.topic('out').readValues()).toEqual([2])
})

it('a record without a key passes a keyed step with keyBy or filter before it', () => {
  const app = streams('missing')
  const input = app.stream('in', { value: text })
  input.keyBy((value) => value).aggregate('all', { n: count() })
  input.filter((_, { key }) => key !== null).aggregate('keyed', { n: count() })
  const driver = testDriver(app)
  driver.topic('in').send({ value: 'a' })
  expect(['all', 'keyed'].map((step) => driver.store(step).entries().length)).toEqual([1, 0])
})

it.each(['table', 'globalTable'] as const)('a record without a key fails in a %s, unless that skips it', (kind) => {
  const app = streams('missing')
  app[kind]('rows', { value: text })
  app[kind]('lenient', { value: text, keyless: 'skip' })
  const driver = testDriver(app)
  driver.topic('lenient').send({ value: 'a' })
  expect(driver.counters('lenient')).toEqual({ withoutKey: 1 })
  expect(() => driver.topic('rows').send({ value: 'a' })).toThrow("set keyless: 'skip'")
})

it('lists the available names when a test uses an unknown one', () => {
  const driver = testDriver(failing())
  expect(() => driver.topic('inn')).toThrow(
    expect.objectContaining({ message: 'the application has no topic inn', fix: 'It has in, out.' }),
  )
  expect(() => driver.store('count')).toThrow(expect.objectContaining({ fix: 'It has counts.' }))
})

it('a function that changes a value of the state fails in a test', () => {
  const app = streams('changing')
  const users = app.table('users', { value: json<{ name: string }>() })
  users
    .map((user) => {
      user.name = user.name.toUpperCase()
      return user
    })
    .to('out')
  const driver = testDriver(app)
  expect(() => driver.topic('users').send({ key: 'a', value: { name: 'ada' } })).toThrow(/read only property 'name'/)
})

it.each([{ tumbling: '1m' }, { session: '1m' }] as const)('a window %j whose state is full has a result', (window) => {
  const { maxBytes } = NO_LIMITS
  Object.assign(NO_LIMITS, { maxBytes: 400 })
  onTestFinished(() => void Object.assign(NO_LIMITS, { maxBytes }))
  const app = streams('full')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input
    .window(window as { session: '1m' })
    .aggregate('lists', { all: collect<number>() }, { emit: 'onClose' })
    .map(({ all }) => all.length)
    .to('out')
  let failed = 0
  const driver = testDriver(app, { onError: () => failed++ })
  for (let index = 0; index < 150; index++) driver.topic('in').send({ key: 'a', value: 1 })
  const taken = 150 - failed
  expect(taken).toBeLessThan(150)
  driver.advance('1h')
  driver.topic('in').send({ key: 'a', value: 1 })
  driver.advance('1h')
  expect(driver.topic('out').readValues()).toEqual([taken, 1])
})
