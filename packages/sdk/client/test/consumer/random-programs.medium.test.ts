import { expect, inject, it } from 'vitest'
import type { OwnedPartition } from '../../src/consumer/cursor.ts'
import type { DispatchMode } from '../../src/consumer/scheduler.ts'
import { type Running, SchedulerModel } from './scheduler-model.ts'

type Below = (count: number) => number

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 15 * inject('depth') }, (_, at) => FIRST + at)
const STEPS = 300
const MANNERS: readonly DispatchMode[] = [
  { order: 'loop', records: 1 },
  { order: 'loop', records: Number.POSITIVE_INFINITY },
  { order: 'partition', records: 1 },
  { order: 'partition', records: 7 },
  { order: 'key', records: 1 },
]

function seeded(seed: number): Below {
  let state = Math.imul(seed, 0x9e3779b1)
  return (count) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((state / 2 ** 32) * count)
  }
}

function step(model: SchedulerModel, below: Below): void {
  const owner = model.owners[below(model.owners.length)] as OwnedPartition
  const task = model.running[below(model.running.length)]
  const choice = below(100)
  if (choice < 36) model.take()
  else if (choice < 41 && task !== undefined) model.end(task, model.nowMs + below(500))
  else if (choice < 62 && task !== undefined) model.advance(task)
  else if (choice < 65 && task !== undefined) model.seekToOwn(task)
  else if (choice < 74) model.ask()
  else if (choice < 84) model.answer()
  else if (choice < 90) model.nowMs += below(1_500)
  else if (choice < 94) owner.isPaused = below(3) === 0
  else if (choice < 95) owner.cursor.queue.trim()
  else if (choice < 97) model.seek(task?.cursor.owner ?? owner)
  else if (choice < 99 && owner.state === 'reading') owner.state = 'draining'
  else if (below(2) === 0) model.replace(owner, 'lost')
  // Fetch right away, so that a new cursor often has records while the old cursor's tasks still run.
  if (choice >= 95 && below(2) === 0) model.fetch()
  for (const candidate of model.owners)
    if (candidate.state === 'draining' && model.scheduler.isDrained(candidate)) model.replace(candidate, 'released')
}

/**
 * Runs the model without further disruptions until these partitions are fully read. `ends` decides each task's outcome.
 */
function readAll(model: SchedulerModel, owners: readonly OwnedPartition[], ends: (task: Running) => void): void {
  for (let round = 0; !owners.every((owner) => model.isRead(owner)); round++) {
    if (round > 1_000) throw new Error('a healthy partition makes no progress')
    // Limit the tasks per round, because a record that always fails can be redelivered immediately.
    for (let left = 8; left > 0 && model.take(); left--) ends(model.running.at(-1) as Running)
    model.fetch()
    model.check()
    model.nowMs += 500
  }
}

/**
 * Checks that one stuck partition does not starve the others. That partition first fills the prefetch memory. Then the
 * handler for one of its records keeps failing or hangs, while the other partitions are read to the end.
 */
function readBesideStuckRecord(model: SchedulerModel, way: 'fails' | 'hangs'): void {
  const [sick, ...healthy] = model.owners
  for (const owner of model.owners) owner.replaceCursor({ start: { offset: 0, epoch: -1 } })
  for (const owner of healthy) owner.isPaused = true
  for (let left = 3; left > 0; left--) model.fetch()
  for (const owner of healthy) owner.isPaused = false
  let stuck: Running['entry'] | null = null
  readAll(model, healthy, (task) => {
    if (task.cursor.owner === sick) stuck ??= task.entry
    if (task.entry !== stuck) model.end(task)
    else if (way === 'fails') model.end(task, model.nowMs + 1_000)
  })
}

function run(mode: DispatchMode, below: Below): void {
  const prefetchBytes = [1, 2_000, 8_000, 16_000, 1_000_000][below(5)] as number
  const model = new SchedulerModel({ mode, partitions: 1 + below(4), prefetchBytes }, below)
  const endAll = (): void => {
    while (model.running[0] !== undefined) model.end(model.running[0])
  }
  for (let left = STEPS; left > 0; left--) {
    step(model, below)
    model.check()
  }
  endAll()
  for (const owner of model.owners) {
    owner.isPaused = false
    if (owner.state === 'draining') model.replace(owner, 'lost')
  }
  // Test a stuck record only if enough memory remains for the other partitions. A stuck task never frees its memory.
  // With per-key ordering, it can hold on to a whole batch.
  const hasCapacity = prefetchBytes >= 8_000 || (mode.order === 'partition' && mode.records === 1)
  if (hasCapacity) readBesideStuckRecord(model, mode.order === 'loop' || below(2) === 0 ? 'fails' : 'hangs')
  endAll()
  readAll(model, model.owners, (task) => model.end(task))
  expect(model.scheduler.budget).toEqual({ bytes: 0, openBytes: 0, entryBytes: 0 })
}

it.each(MANNERS)('random programs get each record once, in order, within the memory: $order, $records', (mode) => {
  for (const seed of SEEDS) expect(() => run(mode, seeded(seed)), `MILLRACE_SEED=${seed}`).not.toThrow()
})
