import { BUDGETS } from '@millrace/base'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { QuerySlots } from '../../src/pages/query/query-slots.ts'

/** Occupies every slot with a task that ends only when the test says so. */
function fullSlots() {
  const slots = new QuerySlots()
  const stopping = new AbortController()
  const exit = Promise.withResolvers<void>()
  for (let at = 0; at < BUDGETS.parallelQueries; at++) void slots.run(stopping.signal, () => exit.promise)
  return { slots, stopping, exit }
}

test('a stopped query keeps its slot until its process has ended', async () => {
  const { slots, stopping, exit } = fullSlots()
  const task = vi.fn(async () => 'rows')
  const next = slots.run(new AbortController().signal, task)
  stopping.abort()
  await setImmediate()
  expect(task).not.toHaveBeenCalled()
  exit.resolve()
  expect(await next).toBe('rows')
})

test('a query that is stopped while it waits fails at once, and never runs', async () => {
  const { slots, exit } = fullSlots()
  const task = vi.fn(async () => 'rows')
  const stopping = new AbortController()
  const waiting = slots.run(stopping.signal, task)
  stopping.abort(new Error('stopped'))
  await expect(waiting).rejects.toThrow('stopped')
  await expect(slots.run(stopping.signal, task)).rejects.toThrow('stopped')
  exit.resolve()
  await setImmediate()
  expect(task).not.toHaveBeenCalled()
})
