import { json } from '@millrace/client'
import { type App, collect, count, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { type ReadPage, WorkerStore } from '../../src/run/state/worker-store.ts'
import type { StoreSpec } from '../../src/task/store.ts'
import { Worker } from './worker.ts'

const START = 100_000
const END = 3_500_000

function application(add: (input: Stream<string, unknown>) => Stream<string, unknown>): App {
  const app = streams('busy')
  add(app.stream('in', { value: json() }) as Stream<string, unknown>).to('out')
  return app
}

const SESSIONS = application((input) =>
  input.window({ session: 10, late: 10_000 }).aggregate('step', { n: count() }, { emit: 'onClose' }),
)

/** Gives the key `a` a session every 20 ms, so that a record between two merges them. */
function withSessions(length: number): Worker {
  const worker = new Worker(SESSIONS)
  for (let at = 0; at < length; at++) worker.process('a', 1, START + 20 * at)
  worker.commit()
  return worker
}

/** Merges the sessions from one index to another. */
function merge(worker: Worker, from: number, to: number): void {
  for (let at = from; at < to; at++) worker.process('a', 1, START + 20 * at + 10)
}

function storedParts({ database }: Worker): string[] {
  return [...database.keys()].filter((key) => key.startsWith('step-parts '))
}

/** Queries the sessions of the key `a`, and calls `afterRead` after each read of the database. */
function query({ database }: Worker, afterRead = (): void => undefined): Promise<unknown> {
  const spec = SESSIONS.topology().parts[0]?.stores[0] as StoreSpec
  const read: ReadPage = ({ gt, gte, lte, limit }, store = 'step') => {
    const entries = [...database]
      .filter(([key]) => key.startsWith(`${store} `))
      .map(([key, { value }]) => ({ key: Buffer.from(key.slice(store.length + 1), 'latin1'), value }))
      .filter(({ key }) => (gt ? key.compare(gt) > 0 : key.compare(gte ?? key) >= 0) && key.compare(lte ?? key) <= 0)
    afterRead()
    return Promise.resolve(entries.sort((a, b) => a.key.compare(b.key)).slice(0, limit))
  }
  const partitions = { changelog: '', of: () => Promise.resolve(read), all: () => Promise.resolve([read]) }
  return new WorkerStore(spec, partitions).get('a')
}

it('a query shows a committed state if the tree becomes a leaf while it is read', async () => {
  const worker = withSessions(40)
  const before = await query(worker)
  merge(worker, 0, 39)
  const during = await query(worker, () => void worker.commit())
  expect([before, await query(worker)]).toContainEqual(during)
})

const CHANGES: Readonly<Record<string, (worker: Worker) => void>> = {
  'merges sessions': (worker) => merge(worker, 3, 30),
  'shrinks the tree to a leaf': (worker) => merge(worker, 0, 16),
  'shrinks the tree to a leaf and splits that again': (worker) => {
    merge(worker, 0, 16)
    for (let at = 20; at < 36; at++) worker.process('a', 1, START + 20 * at)
  },
}

it.each(Object.entries(CHANGES))(
  'a partly written commit that %s leaves a whole tree and no more',
  async (_, change) => {
    const crashed = (written: number): [worker: Worker, total: number] => {
      const worker = withSessions(17)
      change(worker)
      return [worker, worker.commit({ hasOffsets: false, written }).changes.length]
    }
    const [whole, total] = crashed(Infinity)
    const states = [await query(withSessions(17)), await query(whole)]
    for (let written = 0; written < total; written++) {
      const [worker] = crashed(written)
      expect(states).toContainEqual(await query(worker))
      worker.start()
      worker.process('b', 0, END)
      worker.commit()
      expect(storedParts(worker)).toEqual([])
    }
  },
)

it('a start deletes the parts that a crash has left behind', () => {
  const worker = withSessions(400)
  const parts = storedParts(worker)
  merge(worker, 100, 300)
  const { changes } = worker.commit({ hasOffsets: false, written: 1 })
  expect(changes.length).toBeGreaterThan(1)
  worker.database.set(`step-parts gone${'\0'.repeat(12)}`, { value: json().encode([]), timestamp: START })
  worker.start().advance(0)
  worker.commit()
  expect(storedParts(worker)).toEqual(parts)
})

it.each([0, 1, 2])('sessions continue with a warning if their changelog has lost the part %d', async (lost) => {
  const worker = withSessions(30)
  worker.database.delete(storedParts(worker).sort()[lost] as string)
  const left = (await query(worker)) as object[]
  worker.start()
  worker.timersAtOnce = 1000
  worker.process('b', 0, END)
  worker.commit()
  expect(worker.task.hasDue).toBe(false)
  expect(left.length).toBeGreaterThan(10)
  expect(worker.results).toEqual(left.map((session) => ({ key: 'a', ...session })))
  expect(worker.warnings).toContainEqual(expect.stringContaining('step-parts'))
  expect(storedParts(worker)).toEqual([])
})

it('a sliding window keeps a part that is too large to become the root', () => {
  const app = application((input) =>
    input.window({ sliding: 100 }).aggregate('step', { all: collect() }, { emit: 'onClose' }),
  )
  const worker = new Worker(app)
  for (let at = 0; at < 17; at++) worker.process('a', at < 16 ? '' : 'x'.repeat(5000), START + at + (at < 8 ? 0 : 50))
  worker.commit()
  const accepts = (maxBytes: number): boolean => {
    worker.maxBytes = maxBytes
    const task = worker.start()
    const at = { key: 'a', start: START + 58, part: 2 }
    try {
      task.store('step-parts').set(at, task.store('step-parts').get(at), START)
      return true
    } catch {
      return false
    }
  }
  let maxBytes = 5000
  while (!accepts(maxBytes)) maxBytes += 4
  worker.start()
  worker.process('b', 0, END)
  worker.commit()
  expect(worker.results.at(-1)).toMatchObject({ start: START + 66, all: ['x'.repeat(5000)] })
  expect(storedParts(worker)).toEqual([])
})

it('an as-of join drops old versions to make room for a new one', () => {
  const app = application((input) => {
    const [versions, lookups] = [input.filter((value) => value !== 0), input.filter((value) => value === 0)]
    return lookups.asOf('step', versions, { keep: 1000 }, (_, version) => version)
  })
  const worker = new Worker(app)
  worker.maxBytes = 10_000
  worker.start()
  const version = (at: number): string => `${at}`.repeat(3000)
  for (let at = 0; at < 3; at++) worker.process('a', version(at), START + at)
  worker.process('b', 1, END)
  worker.process('a', version(3), END)
  worker.process('a', 0, END)
  expect(worker.results).toEqual([version(3)])
})
