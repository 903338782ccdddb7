import { json } from '@millrace/client'
import { type Aggregate, type App, collect, count, type Stream, streams, testDriver } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import type { Emit } from '../../src/steps/fixed-windows.ts'
import { randomNumbers } from '../nexmark/events.ts'
import { Worker } from '../task/worker.ts'

const START = 100_000
const END = 3_500_000

function numbers(app: App, topic = 'in'): Stream<string, number> {
  return app.stream(topic, { value: json<number>() }) as Stream<string, number>
}

function sliding<R>(all: Aggregate<number, R>, [sizeMs, late]: readonly [number, number], emit: Emit = 'onClose'): App {
  const app = streams('busy')
  numbers(app).window({ sliding: sizeMs, late }).aggregate('step', { all }, { emit }).to('out')
  return app
}

/** The windows of the key `a`, with the times in each. */
function windowsOf(times: readonly number[], sizeMs: number): { readonly start: number }[] {
  const sorted = times.toSorted((a, b) => a - b)
  const starts = [...new Set(times.flatMap((time) => [time - sizeMs, time + 1]))].sort((a, b) => a - b)
  return starts.flatMap((start) => {
    const all = sorted.filter((time) => time >= start && time <= start + sizeMs)
    return all.length === 0 ? [] : [{ key: 'a', start, end: start + sizeMs, all }]
  })
}

function storedKeys({ database }: Worker): string[] {
  return [...database.keys()].filter((key) => /^step(-parts)? a/.test(key))
}

it.each([1, 2, 3, 4, 5, 6])('sliding windows of a busy key are right across restarts (seed %d)', (seed) => {
  const random = randomNumbers(seed)
  const [sizeMs, lateMs] = [[40, 300, 1500][seed % 3] as number, seed > 3 ? 2000 : 20]
  const times = Array.from({ length: 700 }, (_, at) => START + 3 * at - random(lateMs))
  const worker = new Worker(sliding(collect(), [sizeMs, lateMs]))
  for (const time of times) {
    worker.process('a', time, time)
    if (random(20) > 0) continue
    worker.commit()
    if (random(3) === 0) worker.start()
  }
  worker.process('b', 0, END)
  worker.commit()
  expect(worker.results).toEqual(windowsOf(times, sizeMs))
  expect(storedKeys(worker)).toEqual([])
})

it('the last result on change of each sliding window of a busy key has all its records', () => {
  const random = randomNumbers(7)
  const times = Array.from({ length: 150 }, (_, at) => START + 3 * at - random(100))
  const worker = new Worker(sliding(collect(), [120, 100], 'onChange'))
  for (const time of times) worker.process('a', time, time)
  const last = new Map((worker.results as { start: number }[]).map((result) => [result.start, result]))
  expect([...last.values()].sort((a, b) => a.start - b.start)).toEqual(windowsOf(times, 120))
})

it.each([1, -1])('the work for a record of a sliding window hardly grows with its content (direction %d)', (step) => {
  const costs = (records: number): number[] => {
    let [merges, bytes] = [0, 0]
    const worker = new Worker(sliding({ ...count(), merge: (a: number, b: number) => (merges++, a + b) }, [1e6, 1e6]))
    for (let at = 0; at < records; at++) {
      worker.process('a', 1, START + step * at)
      if (at % 100 === 0) for (const { value } of worker.commit().changes) bytes += value?.length ?? 0
    }
    worker.process('b', 0, END)
    expect(worker.results).toHaveLength(2 * records - 1)
    return [merges / records, bytes / records]
  }
  const [few, many] = [costs(500), costs(5000)]
  for (const [at, cost] of many.entries()) expect(cost).toBeLessThan(2 * (few[at] as number))
})

it('a partly written commit loses no committed record of a sliding window', () => {
  const committed = Array.from({ length: 300 }, (_, at) => START + 2 * at)
  for (let written = 0, total = 1; written <= total; written++) {
    const worker = new Worker(sliding(collect(), [1000, 1000]))
    for (const time of committed) worker.process('a', time, time)
    worker.commit()
    for (let at = 0; at < 30; at++) worker.process('a', -1, START + 101 + 2 * at)
    total = worker.commit({ hasOffsets: false, written }).changes.length
    worker.start()
    worker.timersAtOnce = Infinity
    worker.process('b', 0, END)
    const whole = (worker.results as { end: number; all: number[] }[]).find(({ end }) => end === committed.at(-1))
    expect(whole?.all.filter((time) => time > 0)).toEqual(committed)
  }
})

it('a sliding window continues from a release that stored all instants of a key in one value', () => {
  const times = Array.from({ length: 400 }, (_, at) => START + at)
  const worker = new Worker(sliding(collect(), [500, 0]))
  for (const time of times) worker.process('a', time, time)
  worker.commit()
  const instants = times.map((time) => ({ time, states: { all: [time] } }))
  worker.clear('step-parts')
  worker.database.set('step a', { value: json().encode({ instants, closed: START + 398 }), timestamp: START + 399 })
  worker.start()
  worker.process('a', START + 450, START + 450)
  worker.process('b', 0, END)
  worker.commit()
  expect(worker.results).toEqual(windowsOf([...times, START + 450], 500))
  expect(storedKeys(worker)).toEqual([])
})

it('a query of a sliding window shows the open instants of a busy key', () => {
  const driver = testDriver(sliding(count(), [50, 0]), { now: START + 100 })
  for (let at = 0; at < 100; at++) driver.topic('in').send({ key: 'a', value: 1, timestamp: START + at })
  const open = Array.from({ length: 52 }, (_, at) => ({ time: START + 48 + at, all: 1 }))
  expect(driver.store('step').entries()).toEqual([{ key: 'a', value: open }])
})

it.each([1, 2, 3])('sessions of a busy key are right across restarts (seed %d)', (seed) => {
  const random = randomNumbers(seed)
  const times = Array.from({ length: 600 }, (_, at) => START + 12 * at - random(4000))
  const app = streams('busy')
  numbers(app).window({ session: 10, late: 4000 }).aggregate('step', { n: count() }, { emit: 'onClose' }).to('out')
  const worker = new Worker(app)
  for (const time of times) {
    worker.process('a', time, time)
    if (random(20) > 0) continue
    worker.commit()
    if (random(3) === 0) worker.start()
  }
  worker.process('b', 0, END)
  worker.commit()
  const sessions: { key: string; start: number; end: number; n: number }[] = []
  for (const time of times.toSorted((a, b) => a - b)) {
    const last = sessions.at(-1)
    if (last !== undefined && time <= last.end + 10) Object.assign(last, { end: time, n: last.n + 1 })
    else sessions.push({ key: 'a', start: time, end: time, n: 1 })
  }
  expect(worker.results).toEqual(sessions)
  expect(storedKeys(worker)).toEqual([])
})

it('an as-of join finds each of many versions of a key, and drops the old ones', () => {
  const random = randomNumbers(1)
  const times = Array.from({ length: 600 }, (_, at) => START + 10 * at - random(2000))
  const app = streams('busy')
  const input = numbers(app)
  const [versions, lookups] = [input.filter((value) => value > 0), input.filter((value) => value < 0)]
  lookups.asOf('step', versions, { keep: 3000 }, (_, version) => version).to('out')
  const worker = new Worker(app)
  for (const [at, time] of times.entries()) {
    worker.process('a', time, time)
    worker.process('a', -1, time + 7)
    expect(worker.results).toEqual([Math.max(...times.slice(0, at + 1).filter((other) => other <= time + 7))])
    if (random(20) > 0) continue
    worker.commit()
    worker.start()
  }
  worker.process('b', 1, END - 5000)
  worker.process('a', 1, END - 4000)
  worker.process('b', 1, END)
  worker.process('a', 1, END)
  worker.commit()
  expect(storedKeys(worker)).toEqual(['step a'])
})

const BUSY_STEPS: Readonly<Record<string, (input: Stream<string, number>) => Stream<string, unknown>>> = {
  sessions: (input) => input.window({ session: 1, late: 1e6 }).aggregate('step', { n: count() }, { emit: 'onClose' }),
  'as-of join': (input) => input.asOf('step', input, { keep: 1e6 }, (a, b) => a + b),
  'left join': (input) =>
    input.join(
      'step',
      input.filter(() => false),
      { within: 1e6, kind: 'left' },
      (a) => a,
    ),
}

it.each(Object.entries(BUSY_STEPS))('%s: the state that a record reads and writes hardly grows', (_, step) => {
  const cost = (records: number): number => {
    const app = streams('busy')
    step(numbers(app)).to('out')
    const worker = new Worker(app)
    using reads = vi.spyOn(worker.database, 'get')
    let bytes = 0
    for (let at = 0; at < records; at++) {
      worker.process('a', 1, START + 5 * at)
      if (at % 20 === 0) for (const { value } of worker.commit().changes) bytes += value?.length ?? 0
    }
    worker.commit()
    worker.process('b', 0, END)
    expect(worker.results.length).toBeGreaterThanOrEqual(records - 1)
    for (const { value } of reads.mock.results) bytes += value?.value.length ?? 0
    return bytes / records
  }
  // A tree gains a level. A cost in proportion to the state would be ten times as high.
  expect(cost(4000)).toBeLessThan(3 * cost(400))
})
