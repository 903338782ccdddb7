import { encodeBatch, setBaseOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { FOLLOWING, type Lease, Ownership } from '../../src/consumer/lease.ts'
import { type DispatchMode, Scheduler, type Task } from '../../src/consumer/scheduler.ts'
import { BatchReader } from '../../src/records/batch-reader.ts'

const PREFETCH_BYTES = 100_000

function schedulerOf(
  order: DispatchMode['order'],
  partitions: number,
): { scheduler: Scheduler; leases: readonly Lease[] } {
  const scheduler = new Scheduler(PREFETCH_BYTES, () => undefined)
  scheduler.mode = { records: 1, order }
  const terms = { ...FOLLOWING, topicId: 'id', search: null }
  const leases = Array.from(
    { length: partitions },
    (_, partition) => new Ownership({ topic: 'orders', partition }, terms, scheduler.budget).lease,
  )
  return { scheduler, leases }
}

/** Adds batches of about 1 kB, whose ten records have the same key. */
function fill(scheduler: Scheduler, lease: Lease, batches: number): void {
  const { topic, partition, queue } = lease
  const record = { timestamp: 7, key: Buffer.from('key'), value: Buffer.alloc(85) }
  for (let at = 0; at < batches; at++) {
    const from = queue.fetched.offset
    const batch = encodeBatch(Array.from({ length: 10 }, () => record))
    setBaseOffset(batch, 0, from)
    const range = { topic, partition, from, below: Number.POSITIVE_INFINITY, aborted: [] }
    queue.add(new BatchReader(batch, range), { offset: from + 10, epoch: 0 })
  }
  scheduler.filled(lease)
}

function takeAll(scheduler: Scheduler, nowMs: number): readonly Task[] {
  const tasks: Task[] = []
  for (let task = scheduler.take(nowMs); task !== null; task = scheduler.take(nowMs)) tasks.push(task)
  return tasks
}

describe('the scheduler', () => {
  it('does not repeat a failed record after its partition has gone on elsewhere', () => {
    const { scheduler, leases } = schedulerOf('partition', 1)
    const [lease] = leases as [Lease]
    fill(scheduler, lease, 1)
    const task = scheduler.take(0) as Task
    lease.owner.renew({ start: { offset: 100, epoch: -1 } })
    scheduler.end(task, 0)
    expect(scheduler.take(0)).toBeNull()
  })

  it('has nothing due while records wait for a program that is busy elsewhere', () => {
    const { scheduler, leases } = schedulerOf('loop', 1)
    expect(scheduler.take(0)).toBeNull()
    fill(scheduler, leases[0] as Lease, 1)
    expect(scheduler.review(leases, 0)).toBe(Number.POSITIVE_INFINITY)
  })

  it('makes room for a partition while others are handled slowly and handlers are idle', () => {
    const { scheduler, leases } = schedulerOf('partition', 5)
    const [empty, ...slow] = leases as [Lease, ...Lease[]]
    for (const lease of slow) fill(scheduler, lease, 24)
    const fetchedAt: number[] = []
    for (let nowMs = 0; nowMs <= 3_000; nowMs += 500) {
      const tasks = takeAll(scheduler, nowMs)
      scheduler.review(leases, nowMs)
      if (scheduler.plan(leases, leases).leases.includes(empty)) fetchedAt.push(nowMs)
      for (const task of tasks) {
        task.lease.queue.done(task.entry)
        scheduler.end(task, null)
      }
    }
    expect(fetchedAt[0]).toBe(2_000)
    expect(slow.filter(({ queue }) => queue.hasMore)).toHaveLength(3)
  })

  it('goes on with a partition while the records of failing keys wait in several others', () => {
    const { scheduler, leases } = schedulerOf('key', 4)
    const [healthy, ...failing] = leases as [Lease, ...Lease[]]
    for (const lease of failing) {
      fill(scheduler, lease, 45)
      for (const task of takeAll(scheduler, 0)) scheduler.end(task, 600_000)
    }
    expect(takeAll(scheduler, 0)).toEqual([])
    for (const nowMs of [0, 5_000]) scheduler.review(leases, nowMs)
    expect(scheduler.plan(leases, leases).leases).toContain(healthy)
    fill(scheduler, healthy, 1)
    expect(scheduler.take(5_000)?.lease).toBe(healthy)
  })
})
