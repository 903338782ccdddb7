import { setImmediate as nextTurn } from 'node:timers/promises'
import { json, text } from '@millrace/client'
import { type App, count, type Duration, type Stream, streams, sum } from '@millrace/streams'
import { describe, expect, it } from 'vitest'
import { Worker } from './worker.ts'

function totals(): App {
  const app = streams('totals')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input.aggregate('totals', { n: count(), total: sum((value) => value) }).to('out')
  return app
}

it('a commit has each changed key once, readable for other programs', () => {
  const worker = new Worker(totals())
  for (let value = 1; value <= 100; value++) worker.process('ada', value, value)
  worker.process('bob', 1, 5)
  const read = worker
    .commit()
    .changes.map(({ store, key, value, timestamp }) => [
      store,
      text.decode(key),
      json().decode(value ?? new Uint8Array()),
      timestamp,
    ])
  expect(read).toEqual([
    ['totals', 'ada', { n: 100, total: 5050 }, 100],
    ['totals', 'bob', { n: 1, total: 1 }, 5],
  ])
  expect(worker.task.commit().changes).toEqual([])
})

it('what was not committed leaves nothing behind', () => {
  const worker = new Worker(totals())
  worker.process('ada', 1)
  worker.commit()
  worker.process('ada', 10)
  worker.start()
  worker.process('ada', 2)
  expect(worker.results.at(-1)).toEqual({ n: 2, total: 3 })
})

it('counts a million increments of one key as a million', () => {
  const worker = new Worker(totals())
  for (let commit = 0; commit < 10; commit++) {
    for (let index = 0; index < 1000; index++) worker.process('ada', 1000)
    worker.commit()
    if (commit % 3 === 0) worker.start()
  }
  expect(worker.results.at(-1)).toEqual({ n: 10_000, total: 10_000_000 })
})

it('keys that are not in memory are read from the database, and unchanged ones leave the memory', () => {
  const worker = new Worker(totals())
  for (let round = 0; round < 3; round++)
    for (let key = 0; key < 20; key++) {
      worker.process(`user ${key}`, 1)
      if (key % 4 === 0) worker.commit()
    }
  expect(worker.results.slice(-20)).toEqual(Array.from({ length: 20 }, () => ({ n: 3, total: 3 })))
})

it('event time is part of the commit, so that a record that was late stays late', () => {
  const app = streams('windows')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input.window({ tumbling: '1s' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const worker = new Worker(app)
  worker.process('ada', 1, 100_000)
  worker.commit()
  worker.start()
  worker.process('ada', 1, 90_000)
  expect(worker.task.counters()['counts']).toEqual({ late: 1 })
})

const STEPS_THAT_WAIT: Readonly<
  Record<string, (input: Stream<string, number>, late: Duration) => Stream<string, unknown>>
> = {
  tumbling: (input, late) =>
    input.window({ tumbling: '1s', late }).aggregate('step', { n: count() }, { emit: 'onClose' }),
  session: (input, late) =>
    input.window({ session: '1s', late }).aggregate('step', { n: count() }, { emit: 'onClose' }),
  sliding: (input, late) =>
    input.window({ sliding: '1s', late }).aggregate('step', { n: count() }, { emit: 'onClose' }),
  join: (input, late) =>
    input.join(
      'step',
      input.filter((value) => value > 2),
      { within: '1s', late, kind: 'left' },
      (a, b) => [a, b],
    ),
}

it.each(Object.entries(STEPS_THAT_WAIT))(
  '%s: a version with a different `late` emits the results that the previous version left pending',
  (_, step) => {
    const version = (late: Duration): App => {
      const app = streams('versions')
      step(app.stream('in', { value: json<number>() }) as Stream<string, number>, late).to('out')
      return app
    }
    const results = (gracePeriods: readonly number[]): string[] => {
      const worker = new Worker(version(gracePeriods[0] ?? 0))
      for (const [index, late] of gracePeriods.entries()) {
        worker.start(version(late), { step: gracePeriods.slice(0, index + 1) })
        for (const time of [0, 400, 1700]) worker.process('ada', index, 100_000 + 2000 * index + time)
        worker.commit()
      }
      worker.process('ada', 0, 900_000)
      return worker.results.map((result) => JSON.stringify(result)).sort()
    }
    const expected = results([10_000, 10_000, 10_000])
    expect(expected.length).toBeGreaterThan(2)
    for (const gracePeriods of [
      [10_000, 25_000, 12_000],
      [10_000, 3000, 0],
    ])
      expect(results(gracePeriods)).toEqual(expected)
  },
)

it.each(Object.entries(STEPS_THAT_WAIT))(
  '%s: records replayed after a crash never replace a result with a smaller one',
  (_, step) => {
    const app = streams('repeats')
    step(app.stream('in', { value: json<number>() }) as Stream<string, number>, 0).to('out')
    const worker = new Worker(app)
    worker.mayRepeat = true
    worker.start()
    const processAll = (records: readonly (readonly [value: number, time: number])[]): void => {
      for (const [value, time] of records) worker.process('ada', value, time)
    }
    processAll([
      [3, 100_000],
      [1, 100_100],
    ])
    worker.commit()
    const repeated = [
      [2, 100_200],
      [3, 110_000],
      [3, 120_000],
    ] as const
    processAll(repeated)
    worker.commit({ hasOffsets: false })
    const results = worker.results.map((result) => JSON.stringify(result))
    expect(results.length).toBeGreaterThan(1)
    worker.start()
    processAll(repeated)
    for (const result of worker.results) expect(results).toContain(JSON.stringify(result))
    // The state that was kept for replayed records is deleted once later records arrive.
    worker.commit()
    processAll([[3, 900_000]])
    worker.commit()
    worker.process('ada', 3, 900_001)
    const closed = worker.commit().changes.filter(({ value }) => value === null)
    expect(closed.length).toBeGreaterThan(0)
  },
)

describe.each(['tumbling', 'session', 'sliding'])('%s: a final result stays final', (kind) => {
  const version = (late: Duration, topics = ['in']): App => {
    const app = streams('versions')
    STEPS_THAT_WAIT[kind]?.(app.stream(topics, { value: json<number>() }) as Stream<string, number>, late).to('out')
    return app
  }
  const changes: Record<string, (worker: Worker) => void> = {
    'with a longer `late`': (worker) => worker.start(version('1m'), { step: [0, 60_000] }),
    'with another input': (worker) => worker.start(version(0, ['more', 'in'])),
  }
  if (kind !== 'session')
    changes['with a longer `late`, in the state of an earlier release'] = (worker) => {
      worker.clear('step-timers', 'watermark')
      worker.start(version('1m'), { step: [0, 60_000] })
    }
  it.each(Object.entries(changes))('%s', (_, change) => {
    const worker = new Worker(version(0))
    for (const time of [100_000, 110_000]) worker.process('ada', 1, time)
    expect(worker.results).toHaveLength(1)
    worker.commit()
    change(worker)
    worker.process('ada', 1, 100_000)
    expect(worker.task.counters()['step']).toEqual({ late: 1 })
  })
})

it.each([{}, { ttl: '1h' }] as const)('a new `ttl` applies to a key from its next record on: %o before', (before) => {
  const version = (options: { readonly ttl?: Duration }): App => {
    const app = streams('visits')
    app.stream('in', { value: json<number>() }).aggregate('counts', { n: count() }, options).to('out')
    return app
  }
  const worker = new Worker(version(before))
  worker.process('ada', 1, 0)
  worker.commit()
  worker.start(version({ ttl: '1m' }))
  worker.process('ada', 1, 1000)
  worker.process('bob', 1, 62_000)
  expect(worker.results).toEqual([{ n: 1 }, { n: 2 }, { n: 1 }, null])
})

it('refuses to commit while a row is in an asynchronous step', async () => {
  const app = streams('calls')
  app
    .stream('in', { value: json<number>() })
    .mapAsync((value) => Promise.resolve(value))
    .to('out')
  const worker = new Worker(app)
  worker.process('ada', 1)
  expect(worker.task.pending.count).toBe(1)
  expect(() => worker.task.commit()).toThrow('1 rows in asynchronous steps')
  await worker.task.pending.settled()
  expect(worker.commit().changes).toEqual([])
  expect(worker.results).toEqual([1])
})

it('formats that load something first keep the order of the records', async () => {
  const loaded = new Set<number>()
  const loading = {
    ...json<number>(),
    prepareEncode: (value: number) =>
      loaded.has(value)
        ? undefined
        : new Promise<void>((resolve) => void setTimeout(() => resolve(void loaded.add(value)), 5 - value)),
  }
  const app = streams('formats')
  app.stream('in', { value: json<number>() }).to('out', loading)
  const worker = new Worker(app)
  for (const value of [1, 2, 1, 3]) worker.process('ada', value)
  expect(worker.sent).toEqual([])
  await worker.task.pending.settled()
  expect(worker.results).toEqual([1, 2, 1, 3])
})

it('due timers pause when a call takes too long, and downstream steps wait for them', () => {
  const app = streams('turns')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  const first = input.window({ tumbling: '1s' }).aggregate('first', { n: count() }, { emit: 'onClose' })
  const second = first.map(({ n }) => n).window({ tumbling: '1s' })
  second.aggregate('second', { total: sum((n) => n) }, { emit: 'onClose' }).to('out')
  const worker = new Worker(app)
  for (let key = 0; key < 10; key++) worker.process(`${key}`, 1, 1000)
  worker.timersAtOnce = 3
  worker.process('other', 1, 60_000)
  expect(worker.task.hasDue).toBe(true)
  expect(worker.results).toEqual([])
  let calls = 1
  for (; worker.task.hasDue; calls++) {
    worker.timersAtOnce = 3
    worker.commit()
    worker.task.advance(calls)
  }
  expect(calls).toBeGreaterThan(4)
  expect(worker.results).toHaveLength(10)
  expect(worker.task.counters()['second']).toEqual({})
})

it('a record that waits for a timer goes on after a worker of an earlier version has had the task', () => {
  const app = streams('sessions')
  const input = app.stream(['in', 'slow'], { value: json<string>() }) as Stream<string, string>
  input
    .process('watch', {
      onRecord: (value, { timers, timestamp }) => {
        timers.set('over', timestamp + 1000)
        return [value]
      },
      onTimer: (name) => [name],
    })
    .to('out')
  const worker = new Worker(app)
  worker.process('b', 'slow', 0, 'slow')
  worker.process('a', 'first', 100)
  worker.process('a', 'second', 5000)
  expect(worker.results).toEqual(['slow', 'first'])
  worker.commit()
  // Simulate a run of an earlier release, which fires all timers but ignores the records that the step has buffered.
  for (const store of ['watch-timers', 'watch-timer-times']) worker.clear(store)
  worker.start()
  for (const now of [0, 0, 11_000, 30_000]) worker.task.advance(now)
  expect(worker.results).toEqual(['second', 'over'])
})

it('a call without a timeout fails when commits have waited an hour for it', async () => {
  const app = streams('calls')
  app
    .stream('in', { value: json<number>() })
    .mapAsync(() => new Promise(() => {}))
    .to('out')
  const worker = new Worker(app)
  worker.process('a', 1)
  let failure: unknown = null
  const settled = worker.task.pending.settled().catch((error: unknown) => void (failure = error))
  worker.task.advance(86_400_000)
  worker.task.pending.waited(3_599_999)
  await nextTurn()
  expect(failure).toBeNull()
  worker.task.pending.waited(1)
  await settled
  expect(failure).toMatchObject({ input: { offset: 0 }, message: expect.stringContaining('`timeout`') as string })
})
