import { encodeBatch, setBaseOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { WHOLE_LOG, type Cursor, OwnedPartition } from '../../src/consumer/cursor.ts'
import { type DispatchMode, Scheduler, type Task } from '../../src/consumer/scheduler.ts'
import { BatchPace } from '../../src/group/handling/batch-pace.ts'
import { BatchReader } from '../../src/records/batch-reader.ts'

const PREFETCH_BYTES = 100_000

function schedulerOf(
  order: DispatchMode['order'],
  partitions: number,
): { scheduler: Scheduler; cursors: readonly Cursor[] } {
  const scheduler = new Scheduler(PREFETCH_BYTES, () => undefined)
  scheduler.mode = { records: 1, order }
  const range = { ...WHOLE_LOG, topicId: 'id', unresolvedStart: null }
  const cursors = Array.from(
    { length: partitions },
    (_, partition) => new OwnedPartition({ topic: 'orders', partition }, range, scheduler.budget).cursor,
  )
  return { scheduler, cursors }
}

function cursorOf({ budget }: Scheduler, topic: string): Cursor {
  return new OwnedPartition({ topic, partition: 99 }, { ...WHOLE_LOG, topicId: 'id', unresolvedStart: null }, budget)
    .cursor
}

/** Adds batches of about 1 kB, whose ten records have the same key. */
function fill(scheduler: Scheduler, cursor: Cursor, batches: number): void {
  const { topic, partition, queue } = cursor
  const record = { timestamp: 7, key: Buffer.from('key'), value: Buffer.alloc(85) }
  for (let at = 0; at < batches; at++) {
    const from = queue.fetched.offset
    const batch = encodeBatch(Array.from({ length: 10 }, () => record))
    setBaseOffset(batch, 0, from)
    const range = { topic, partition, from, below: Number.POSITIVE_INFINITY, aborted: [] }
    queue.add(new BatchReader(batch, range), { offset: from + 10, epoch: 0 })
  }
  scheduler.onRecords(cursor)
}

function takeAll(scheduler: Scheduler, nowMs: number): readonly Task[] {
  const tasks: Task[] = []
  for (let task = scheduler.take(nowMs); task !== null; task = scheduler.take(nowMs)) tasks.push(task)
  return tasks
}

describe('the scheduler', () => {
  it('does not retry a failed record after its partition has moved to another position', () => {
    const { scheduler, cursors } = schedulerOf('partition', 1)
    const [cursor] = cursors as [Cursor]
    fill(scheduler, cursor, 1)
    const task = scheduler.take(0) as Task
    cursor.owner.replaceCursor({ start: { offset: 100, epoch: -1 } })
    scheduler.end(task, 0)
    expect(scheduler.take(0)).toBeNull()
  })

  it('gives no extra turns to a partition whose handler always seeks', () => {
    const { scheduler, cursors } = schedulerOf('partition', 2)
    const [{ owner }, other] = cursors as [Cursor, Cursor]
    for (const cursor of cursors) fill(scheduler, cursor, 1)
    for (let turn = 0; turn < 10; turn++) {
      const task = scheduler.take(0) as Task
      task.cursor.queue.done(task.entry)
      if (task.cursor !== other) {
        owner.replaceCursor({ start: { offset: 0, epoch: -1 } })
        fill(scheduler, owner.cursor, 1)
      }
      scheduler.end(task, null, { now: () => 50 })
    }
    expect(other.queue.handled).toBe(5)
  })

  it('has nothing due while records wait for a program that is busy elsewhere', () => {
    const { scheduler, cursors } = schedulerOf('loop', 1)
    expect(scheduler.take(0)).toBeNull()
    fill(scheduler, cursors[0] as Cursor, 1)
    expect(scheduler.review(cursors, 0)).toBe(Number.POSITIVE_INFINITY)
  })

  it('frees memory for a partition while others are handled slowly and handlers are idle', () => {
    const { scheduler, cursors } = schedulerOf('partition', 5)
    const [empty, ...slow] = cursors as [Cursor, ...Cursor[]]
    for (const cursor of slow) fill(scheduler, cursor, 24)
    const fetchedAt: number[] = []
    for (let nowMs = 0; nowMs <= 3_000; nowMs += 500) {
      const tasks = takeAll(scheduler, nowMs)
      scheduler.review(cursors, nowMs)
      if (scheduler.plan(cursors, cursors).cursors.includes(empty)) fetchedAt.push(nowMs)
      for (const task of tasks) {
        task.cursor.queue.done(task.entry)
        scheduler.end(task, null)
      }
    }
    expect(fetchedAt[0]).toBe(2_000)
    expect(slow.filter(({ queue }) => queue.hasMore)).toHaveLength(3)
  })

  it('goes on with a partition while the records of failing keys wait in several others', () => {
    const { scheduler, cursors } = schedulerOf('key', 4)
    const [healthy, ...failing] = cursors as [Cursor, ...Cursor[]]
    for (const cursor of failing) {
      fill(scheduler, cursor, 45)
      for (const task of takeAll(scheduler, 0)) scheduler.end(task, 600_000)
    }
    expect(takeAll(scheduler, 0)).toEqual([])
    for (const nowMs of [0, 5_000]) scheduler.review(cursors, nowMs)
    expect(scheduler.plan(cursors, cursors).cursors).toContain(healthy)
    fill(scheduler, healthy, 1)
    expect(scheduler.take(5_000)?.cursor).toBe(healthy)
  })
})

describe.each(['loop', 'partition'] as const)('a live topic beside a backlog, in %s order', (order) => {
  function backlog(): { scheduler: Scheduler; all: readonly Cursor[]; live: Cursor } {
    const { scheduler, cursors } = schedulerOf(order, 8)
    const live = cursorOf(scheduler, 'payments')
    for (const cursor of cursors.slice(2)) fill(scheduler, cursor, 15)
    return { scheduler, all: [...cursors, live], live }
  }

  it('is fetched from a reserve that the empty partitions of the backlog do not get', () => {
    const { scheduler, all, live } = backlog()
    const dueMs = scheduler.review(all, 0)
    expect(dueMs).toBe(50)
    scheduler.review(all, dueMs)
    expect(scheduler.plan(all, all).cursors.map(({ topic }) => topic)).toEqual([live.topic])
  })

  it.each([
    [10, 5],
    [1, 9],
  ])('gets half of the time: at %i ms against 10 ms, %i of ten turns', (liveMs, turns) => {
    const { scheduler, live } = backlog()
    fill(scheduler, live, 1)
    for (let turn = 0; turn < 10; turn++) {
      const task = scheduler.take(0) as Task
      task.cursor.queue.done(task.entry)
      scheduler.end(task, null, { now: () => (task.cursor === live ? liveMs : 10) })
      scheduler.endTurn()
    }
    expect(live.queue.handled).toBe(turns)
  })
})

describe.each(['orders', 'payments'])('a quick partition of %s beside slow ones of orders', (topic) => {
  it('gets one batch per turn if that takes all its records', () => {
    const { scheduler, cursors } = schedulerOf('loop', 1)
    scheduler.mode = { records: 20, order: 'loop' }
    const quick = cursorOf(scheduler, topic)
    fill(scheduler, cursors[0] as Cursor, 20)
    for (let turn = 0; turn < 10; turn++) {
      if (quick.queue.isEmpty) fill(scheduler, quick, 1)
      const task = scheduler.take(0) as Task
      task.cursor.queue.done(task.entry)
      scheduler.end(task, null, { now: () => (task.cursor === quick ? 20 : 500) })
    }
    expect(quick.queue.handled).toBe(50)
  })

  it.each([
    { concurrency: 1, slow: 1, atLeast: 180 },
    { concurrency: 2, slow: 3, atLeast: 180 },
    { concurrency: 4, slow: 7, atLeast: topic === 'orders' ? 180 : 390 },
  ])('gets its share of $concurrency slots beside $slow', ({ concurrency, slow, atLeast }) => {
    const { scheduler, cursors } = schedulerOf('partition', slow)
    const quick = cursorOf(scheduler, topic)
    fill(scheduler, quick, 40)
    for (const cursor of cursors) fill(scheduler, cursor, 3)
    const running = new Set<Task>()
    for (let nowMs = 0; nowMs < 2_000; nowMs += 5) {
      for (const task of running) {
        if (task.cursor !== quick && nowMs - task.startedMs < 100) continue
        running.delete(task)
        task.cursor.queue.done(task.entry)
        scheduler.end(task, null, { now: () => nowMs })
      }
      while (running.size < concurrency) running.add(scheduler.take(nowMs) as Task)
    }
    expect(quick.queue.handled).toBeGreaterThanOrEqual(atLeast)
    for (const { queue } of cursors) expect(queue.handled).toBeGreaterThanOrEqual(5)
  })
})

it('gives a topic its share of the reserve while slow batches hold the memory, and reports those as blocked', () => {
  const { scheduler, cursors } = schedulerOf('partition', 24)
  scheduler.mode = { records: 10_000, order: 'partition' }
  for (const cursor of cursors) fill(scheduler, cursor, cursor.partition === 0 ? 43 : 1)
  const waiting = cursors.length - takeAll(scheduler, 0).length
  expect(waiting).toBeGreaterThan(0)
  const live = cursorOf(scheduler, 'payments')
  const all = [...cursors, live]
  fill(scheduler, live, 4)
  expect(takeAll(scheduler, 0).map(({ entry }) => entry.count)).toEqual([40])
  for (const nowMs of [0, 50]) scheduler.review(all, nowMs)
  expect(scheduler.plan(all, all).cursors.map(({ topic }) => topic)).toEqual(['payments'])
  expect(scheduler.blockedPartitions).toBe(waiting + 1)
})

it('sums the memory of a topic once per task, however many of its partitions wait for memory', () => {
  const { scheduler, cursors } = schedulerOf('partition', 200)
  for (const cursor of cursors) fill(scheduler, cursor, 1)
  takeAll(scheduler, 0)
  scheduler.review(cursors, 0)
  let reads = 0
  for (const { queue } of cursors.filter((cursor) => cursor.queue.openBytes === 0))
    Object.defineProperty(queue, 'openBytes', { get: () => 0 * reads++ })
  expect(scheduler.take(0)).toBeNull()
  expect(scheduler.blockedPartitions).toBeGreaterThan(100)
  expect(reads).toBeLessThan(cursors.length)
})

describe('the pace of batches', () => {
  it.each([
    { order: 'partition', other: 'orders', callMs: 0, recordMs: 25, expected: [300] },
    { order: 'partition', other: 'payments', callMs: 0, recordMs: 25, expected: [10, 20, 20, 20] },
    { order: 'loop', other: 'payments', callMs: 0, recordMs: 100, expected: [10, 20, 10, 10] },
    { order: 'loop', other: 'orders', callMs: 6_000, recordMs: 0, expected: [10, 20, 80, 190] },
    { order: 'partition', other: 'payments', callMs: 6_000, recordMs: 0, expected: [10, 20, 80, 190] },
  ] as const)('in $order order beside $other, at $callMs ms per call and $recordMs per record', (given) => {
    const { scheduler, cursors } = schedulerOf(given.order, 1)
    let nowMs = 0
    const pace = new BatchPace({ now: () => nowMs }, scheduler)
    scheduler.mode = { records: 10_000, order: given.order, targetRecords: pace.targetRecords }
    fill(scheduler, cursors[0] as Cursor, 30)
    scheduler.review([...cursors, cursorOf(scheduler, given.other)], nowMs)
    for (const count of given.expected) {
      const task = scheduler.take(nowMs) as Task
      expect(task.entry.count).toBe(count)
      nowMs += given.callMs + count * given.recordMs
      pace.onHandled(task)
      task.cursor.queue.done(task.entry)
      scheduler.end(task, null)
    }
  })
})
