import { json } from '@millrace/client'
import { avg, count, max, min, type Stream, type StepError, streams, sum, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

// The results of user functions are validated immediately, so that an error is attributed to the right record.

interface Sale {
  readonly amount?: unknown
}

it('sum ignores missing values, and fails a record whose value is not a number', () => {
  const app = streams('sales')
  const sales = app.stream('sales', { value: json<Sale>() }) as Stream<string, Sale>
  const amount = (sale: Sale): number => sale.amount as number
  const aggregates = { n: count(), sum: sum(amount), avg: avg(amount), min: min(amount), max: max(amount) }
  sales.aggregate('totals', aggregates)
  const failed: string[] = []
  const driver = testDriver(app, { onError: ({ message }) => failed.push(message) })
  for (const value of [{ amount: 2 }, {}, { amount: null }, { amount: '7' }, { amount: {} }, { amount: 4 }])
    driver.topic('sales').send({ key: 'a', value })
  expect(driver.store('totals').get('a')).toEqual({ n: 4, sum: 6, avg: 3, min: 2, max: 4 })
  expect(failed).toEqual([
    expect.stringContaining('sum needs a number, not 7'),
    expect.stringContaining('sum needs a number, not an object'),
  ])
})

it('returning a promise from any synchronous function fails the record', () => {
  const later = Promise.reject(new Error('nobody waits for this')) as unknown
  const steps: Readonly<Record<string, (input: Stream<string, number>) => Stream<string, unknown>>> = {
    map: (input) => input.map(() => later),
    filter: (input) => input.filter(() => later as boolean),
    flatMap: (input) => input.flatMap(() => [later]),
    list: (input) => input.flatMap(() => later as unknown[]),
    peek: (input) => input.peek(() => later),
    keyBy: (input) => input.keyBy(() => later as string),
    branch: (input) => input.branch({ some: () => later as boolean }).some,
    join: (input) => input.join('joined', input, { within: '1s' }, () => later),
    process: (input) => input.process('processed', { onRecord: () => later as unknown[] }),
    state: (input) =>
      input.process('stored', {
        state: { last: json() },
        onRecord: (_, { state }) => state.last.set(later),
      }),
  }
  for (const step of Object.values(steps)) {
    const app = streams('promises')
    step(app.stream('in', { value: json<number>() }) as Stream<string, number>).to('out')
    const driver = testDriver(app)
    expect(() => driver.topic('in').send({ key: 'a', value: 1 })).toThrow('is a promise')
  }
})

it('a value that the state cannot hold is an error of its record', () => {
  const app = streams('ids')
  const ids = app.stream('ids', { value: json<string>() }) as Stream<string, string>
  ids.map((id) => (id.length > 15 ? new RegExp(id) : Number(id))).toTable('latest')
  const failed: StepError[] = []
  const driver = testDriver(app, { onError: (error) => failed.push(error) })
  for (const [key, value] of [
    ['a', '1234567890123456789'],
    ['b', '5'],
  ])
    driver.topic('ids').send({ key, value })
  expect(driver.store('latest').entries()).toEqual([{ key: 'b', value: 5 }])
  expect(failed.map(({ step }) => step)).toEqual(['latest'])
})

interface User {
  readonly address: { readonly city: string } | null
}

it('a value of a table that could not be grouped or changed counts as missing', () => {
  for (const isMapped of [true, false]) {
    const app = streams('users')
    const users = app.table('users', { value: json<User>() })
    const city = ({ address }: User): string => (address as { city: string }).city
    if (isMapped)
      users
        .map(city)
        .groupBy((name) => name)
        .aggregate('by-city', { n: count() })
    else users.groupBy(city).aggregate('by-city', { n: count() })
    const failed: unknown[] = []
    const driver = testDriver(app, { onError: (error) => failed.push(error) })
    for (const address of [{ city: 'London' }, null, { city: 'Paris' }, { city: 'Rome' }])
      driver.topic('users').send({ key: 'ada', value: { address } })
    const counts = driver.store<{ n: number }, string>('by-city').entries()
    expect(counts.filter(({ value }) => value.n !== 0)).toEqual([{ key: 'Rome', value: { n: 1 } }])
    expect(failed).toHaveLength(1)
  }
})

it('a failing timer does not affect the other timers of its key', () => {
  const app = streams('orders')
  const orders = app.stream('orders', { value: json<number>() }) as Stream<string, number>
  orders
    .process('deadlines', {
      onRecord(_, { timers, timestamp }) {
        for (const name of ['remind', 'cancel']) timers.set(name, timestamp + 60_000)
      },
      onTimer(name) {
        if (name === 'remind') throw new Error('no address')
        return [name]
      },
    })
    .to('out')
  const driver = testDriver(app, { onError: () => undefined })
  driver.topic('orders').send({ key: 'a', value: 1 })
  driver.advance('1h')
  expect(driver.topic('out').readValues()).toEqual(['cancel'])
})

it('a timer with an invalid time fails its record, and other timers still fire', () => {
  const app = streams('reminders')
  const tasks = app.stream('tasks', { value: json<{ due: number }>() }) as Stream<string, { due: number }>
  tasks
    .process('remind', {
      onRecord: ({ due }, { timers }) => timers.set('due', due + 1000),
      onTimer: (_, { key }) => [key],
    })
    .to('reminders')
  const failed: string[] = []
  const driver = testDriver(app, { onError: ({ message }) => failed.push(message) })
  for (const [key, due] of [
    ['a', driver.now],
    ['without', undefined],
    ['never', 1e300],
    ['b', driver.now],
  ])
    driver.topic('tasks').send({ key, value: { due } })
  driver.advance('1h')
  expect(driver.topic('reminders').readValues()).toEqual(['a', 'b'])
  expect(failed).toEqual([expect.stringContaining('not NaN'), expect.stringContaining('not 1e+300')])
})

it('a step that changes its value in place changes nothing for the other steps', () => {
  const app = streams('prices')
  const prices = app.stream('prices', { value: json<{ price: { euro: number } }>() })
  prices.map((item) => Object.assign(item.price, { euro: 2 * item.price.euro })).to('doubled')
  prices.map(({ price }) => price.euro).to('plain')
  const driver = testDriver(app)
  driver.topic('prices').send({ value: { price: { euro: 5 } } })
  expect(driver.topic('plain').readValues()).toEqual([5])
})

it('min treats Infinity, and max treats -Infinity, as a missing value', () => {
  const app = streams('sales')
  const sales = app.stream('sales', { value: json<{ amount?: number }>() }) as Stream<string, { amount?: number }>
  sales.aggregate('range', {
    min: min(({ amount }) => amount ?? Infinity),
    max: max(({ amount }) => amount ?? -Infinity),
  })
  const driver = testDriver(app)
  for (const value of [{}, { amount: 3 }, {}]) driver.topic('sales').send({ key: 'a', value })
  expect(driver.store('range').get('a')).toEqual({ min: 3, max: 3 })
})

it('a timer can be set to the largest safe integer, and does not fire', () => {
  const app = streams('orders')
  const orders = app.stream('orders', { value: json<number>() }) as Stream<string, number>
  orders
    .process('deadlines', {
      onRecord: (at, { timers }) => timers.set('due', at),
      onTimer: (_, { key }) => [key],
    })
    .to('out')
  const driver = testDriver(app)
  driver.topic('orders').send({ key: 'never', value: Number.MAX_SAFE_INTEGER })
  driver.topic('orders').send({ key: 'soon', value: driver.now + 1_000 })
  driver.restart()
  driver.advance('1h')
  expect(driver.topic('out').readValues()).toEqual(['soon'])
})

it('each of two steps gets a whole value, also one that refers to itself or has a field __proto__', () => {
  const app = streams('trees')
  const trees = app.stream('trees', { value: json<object>() }).map((fields) => {
    const tree = { fields, leaves: [] as { parent: unknown }[] }
    tree.leaves.push({ parent: tree })
    return tree
  })
  for (const topic of ['one', 'other'])
    trees.map((tree) => [tree.leaves[0]?.parent === tree, Object.keys(tree.fields)]).to(topic)
  const driver = testDriver(app)
  driver.topic('trees').send({ value: JSON.parse('{"__proto__":{"a":1}}') as object })
  for (const topic of ['one', 'other']) expect(driver.topic(topic).readValues()).toEqual([[true, ['__proto__']]])
})
