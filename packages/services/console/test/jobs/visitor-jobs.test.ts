import type { Client } from '@millrace/client'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { type Job, VisitorJobs } from '../../src/pages/jobs/visitor-jobs.ts'
import { Visitor } from '../../src/visitors/visitor.ts'

class Work implements Job {
  isRunning = true

  stop(): void {
    this.isRunning = false
  }
}

const LIMITS = { maxPerVisitor: 3, maxKept: 5, maxRunning: 2, stoppedAfterMs: 10, keptMs: 100 }
const [ann, bob] = ['ann', 'bob'].map((name) => new Visitor({ name, client: {} as Client, mayChange: true })) as [
  Visitor,
  Visitor,
]

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a job stops when nobody looks, and is forgotten later', () => {
  const jobs = new VisitorJobs<Work>(LIMITS)
  const work = new Work()
  jobs.add(ann, 'a', work)
  for (let times = 0; times < 5; times++) {
    vi.advanceTimersByTime(9)
    expect(jobs.touch(ann, 'a')?.isRunning).toBe(true)
  }
  vi.advanceTimersByTime(10)
  expect(work.isRunning).toBe(false)
  expect(jobs.touch(ann, 'a')).toBe(work)
  vi.advanceTimersByTime(110)
  expect(jobs.touch(ann, 'a')).toBeNull()
})

test('without login, all users share one job limit', () => {
  const jobs = new VisitorJobs<Work>(LIMITS)
  const everybody = new Visitor({ name: null, client: {} as Client, mayChange: true })
  jobs.add(everybody, 'a', new Work())
  expect(jobs.canStart(everybody)).toBe(true)
  jobs.add(everybody, 'b', new Work())
  expect(jobs.canStart(everybody)).toBe(false)
})

test('people only see their own jobs', () => {
  const jobs = new VisitorJobs<Work>(LIMITS)
  jobs.add(ann, 'a', new Work())
  expect(jobs.touch(bob, 'a')).toBeNull()
  expect(jobs.allOf(bob)).toEqual([])
  expect(jobs.allOf(ann)).toHaveLength(1)
})

test('the oldest jobs of a user, and of all users, are evicted for new ones', () => {
  const jobs = new VisitorJobs<Work>(LIMITS)
  const first = new Work()
  jobs.add(ann, '0', first)
  for (const name of ['1', '2', '3']) jobs.add(ann, name, new Work())
  expect(first.isRunning).toBe(false)
  expect(jobs.allOf(ann).map(([name]) => name)).toEqual(['3', '2', '1'])
  for (const name of ['4', '5', '6']) jobs.add(bob, name, new Work())
  expect(jobs.allOf(ann).map(([name]) => name)).toEqual(['3', '2'])
})

test('the number of running jobs is limited', () => {
  const jobs = new VisitorJobs<Work>(LIMITS)
  const work = new Work()
  jobs.add(ann, 'a', work)
  // The last slot is reserved for other users, even if Ann logs in a second time.
  const again = new Visitor({ name: 'ann', client: {} as Client, mayChange: true })
  expect([jobs.canStart(ann), jobs.canStart(again), jobs.canStart(bob)]).toEqual([false, false, true])
  jobs.add(bob, 'b', new Work())
  expect(jobs.canStart(bob)).toBe(false)
  work.stop()
  expect(jobs.canStart(ann)).toBe(true)
})
