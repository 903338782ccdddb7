import { json } from '@millrace/client'
import { count, type Stream, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

/** Builds an application that counts each key's records, and reports keys that have been silent for a minute. */
function watching(): ReturnType<typeof streams> {
  const app = streams('watching')
  const input = app.stream('in', { value: json<string>() }) as Stream<string, string>
  const watched = input.process('watch', {
    state: { n: json<number>() },
    outputs: { commands: json<string>() },
    *onRecord(value, { state, timers, timestamp, outputs }) {
      if (value === 'stop') {
        timers.clear('silent')
        return
      }
      if (value.startsWith('!')) outputs.commands(value)
      state.n.set((state.n.get() ?? 0) + 1)
      timers.set('silent', timestamp + 60_000)
      yield `${value} ${state.n.get()}`
    },
    onTimer: (name, { key, state }) => [`${key} is ${name} after ${state.n.get()}`],
  })
  watched.to('out')
  watched.outputs.commands.to('commands')
  return app
}

it('state and timers belong to the key, and a timer moves when it is set again', () => {
  const driver = testDriver(watching())
  const send = (key: string, value: string, timestamp: number): void =>
    driver.topic('in').send({ key, value, timestamp: driver.now + timestamp })
  send('a', 'one', 0)
  send('b', '!go', 1000)
  send('a', 'two', 30_000)
  send('c', 'hello', 61_500)
  expect(driver.topic('out').readValues()).toEqual(['one 1', '!go 1', 'two 2', 'hello 1', 'b is silent after 1'])
  send('c', 'stop', 62_000)
  driver.advance('1h')
  expect(driver.topic('out').readValues()).toEqual(['a is silent after 2'])
  expect(driver.topic('commands').readValues()).toEqual(['!go'])
})

it('timers survive a restart, and fire once', () => {
  const driver = testDriver(watching())
  driver.topic('in').send({ key: 'a', value: 'one' })
  driver.restart()
  driver.advance('10m')
  driver.restart()
  driver.advance('10m')
  expect(driver.topic('out').readValues()).toEqual(['one 1', 'a is silent after 1'])
})

it('a timer that is set again for a time at which it has fired already fires again', () => {
  const app = streams('deadlines')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input
    .process('watch', {
      onRecord: (deadline, { timers }) => timers.set('over', deadline),
      onTimer: (name, { timestamp }) => [`${name} at ${timestamp}`],
    })
    .to('out')
  const driver = testDriver(app)
  for (const timestamp of [100, 200, 300]) driver.topic('in').send({ key: 'a', value: 5, timestamp })
  expect(driver.topic('out').readValues()).toEqual(['over at 5', 'over at 5', 'over at 5'])
})

it('timers of the wall clock fire without records, at their time', () => {
  const app = streams('clock')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input
    .process('every', {
      onRecord: (_, { timers }) => timers.set('tick', Date.UTC(2026, 0, 1) + 5000, { clock: 'wall' }),
      *onTimer(name, { timers, timestamp }) {
        if (timestamp < Date.UTC(2026, 0, 1) + 20_000) timers.set(name, timestamp + 5000, { clock: 'wall' })
        yield timestamp - Date.UTC(2026, 0, 1)
      },
    })
    .to('out')
  const driver = testDriver(app)
  driver.topic('in').send({ key: 'a', value: 1, timestamp: 0 })
  driver.advance('12s')
  expect(driver.topic('out').readValues()).toEqual([5000, 10_000])
  driver.restart()
  driver.advance('1h')
  expect(driver.topic('out').readValues()).toEqual([15_000, 20_000])
})

it('state with a time to live ends that long after its last change', () => {
  const app = streams('expiring')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input
    .process('last', {
      state: { last: { format: json<number>(), ttl: '1m' } },
      onRecord(value, { state }) {
        const before = state.last.get() ?? null
        if (value > 0) state.last.set(value)
        return [before]
      },
    })
    .to('out')
  const driver = testDriver(app)
  for (const [second, value] of [
    [0, 1],
    [30, 2],
    [80, 0],
    [91, 0],
  ] as const)
    driver.topic('in').send({ key: 'a', value, timestamp: driver.now + second * 1000 })
  driver.topic('in').send({ key: 'a', value: 0, timestamp: driver.now + 92_000 })
  expect(driver.topic('out').readValues()).toEqual([null, 1, 2, 2, null])
  expect(driver.store('last-last').entries()).toEqual([])
})

it('a key of a table with a time to live is deleted that long after its last change, once', () => {
  const app = streams('expiring')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input.aggregate('counts', { n: count() }, { ttl: '1m' }).to('out')
  const driver = testDriver(app)
  const send = (key: string, second: number): void =>
    driver.topic('in').send({ key, value: 1, timestamp: driver.now + second * 1000 })
  for (const second of [0, 50, 100]) send('a', second)
  driver.restart()
  send('b', 161)
  send('a', 162)
  expect(
    driver
      .topic('out')
      .read()
      .map(({ key, value }) => [key, value]),
  ).toEqual([
    ['a', { n: 1 }],
    ['a', { n: 2 }],
    ['a', { n: 3 }],
    ['b', { n: 1 }],
    ['a', null],
    ['a', { n: 1 }],
  ])
})

it('a timer that was due before a record of its key fires first, as it would have without a backlog', () => {
  const app = streams('visits')
  const pages = app.stream('pages', { value: json<string>() }) as Stream<string, string>
  pages
    .process('visit', {
      state: { pages: json<number>() },
      onRecord(_, { state, timers, timestamp }) {
        state.pages.set((state.pages.get() ?? 0) + 1)
        timers.set('end', timestamp + 60_000)
      },
      onTimer(_, { state }) {
        const result = [state.pages.get() ?? 0]
        state.pages.delete()
        return result
      },
    })
    .to('visits')
  const driver = testDriver(app)
  for (const minute of [0, 0.5, 5, 9])
    driver.topic('pages').send({ key: 'ada', value: '/', timestamp: driver.now + minute * 60_000 })
  expect(driver.topic('visits').readValues()).toEqual([2, 1])
})

it.each([true, false])(
  'state with a TTL of one day is gone after five days, with another key in between: %s',
  (hasOther) => {
    const app = streams('visits')
    const visits = app.stream('visits', { value: json<number>() }) as Stream<string, number>
    visits.aggregate('counts', { n: count() }, { ttl: '1d' }).to('counts')
    visits
      .process('pairs', {
        state: { last: { format: json<number>(), ttl: '1d' } },
        onRecord(value, { state: { last } }) {
          const before = last.get() ?? null
          last.set(value)
          return [before]
        },
      })
      .to('before')
    const driver = testDriver(app)
    const send = (key: string, day: number): void =>
      driver.topic('visits').send({ key, value: day, timestamp: driver.now + (day - 5) * 86_400_000 })
    send('ada', 0)
    if (hasOther) send('bob', 3)
    send('ada', 5)
    const ofAda = (topic: string): unknown[] =>
      driver
        .topic(topic)
        .read()
        .flatMap(({ key, value }) => (key === 'ada' ? [value] : []))
    expect(ofAda('before')).toEqual([null, null])
    expect(ofAda('counts')).toEqual([{ n: 1 }, null, { n: 1 }])
  },
)

it('a timer that is moved with each record is stored once', () => {
  const app = streams('devices')
  const signals = app.stream('signals', { value: json<number>() }) as Stream<string, number>
  signals
    .process('silence', {
      onRecord: (_, { timers, timestamp }) => timers.set('silent', timestamp + 86_400_000),
      onTimer: (_, { key }) => [key],
    })
    .to('silent')
  const driver = testDriver(app)
  for (let value = 0; value < 200; value++) {
    driver.advance('2s')
    driver.topic('signals').send({ key: 'door', value })
  }
  expect(driver.store('silence-timers').entries().length).toBeLessThan(10)
  driver.restart()
  driver.advance('2d')
  expect(driver.topic('silent').readValues()).toEqual(['door'])
})

it('a record that is a year ahead neither expires its key nor keeps it alive', () => {
  const app = streams('visits')
  app.stream('in', { value: json<number>() }).aggregate('counts', { n: count() }, { ttl: '30d' }).to('out')
  const driver = testDriver(app)
  for (const days of [0, 365])
    driver.topic('in').send({ key: 'a', value: 1, timestamp: driver.now + days * 86_400_000 })
  driver.advance('29d')
  expect(driver.topic('out').readValues()).toEqual([{ n: 1 }, { n: 2 }])
  driver.advance('2d')
  expect(driver.topic('out').readValues()).toEqual([null])
  expect(driver.store('counts-expiry-times').entries()).toEqual([])
})
