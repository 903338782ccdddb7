import { expect, test } from 'vitest'
import { ScheduleMemory } from '../src/scheduler/schedule-memory.ts'

test('batches that are in flight together are each charged', () => {
  const claimed: number[] = []
  const ledgers = {
    track: () => {},
    budgetBytes: () => 1e9,
    admit: (_: string, { bytes }: { bytes: number }) => claimed.push(bytes) > 0,
  }
  const replicas = { find: () => ({ latestOffset: () => ({ offset: 5000 }) }) }
  const clock = { monotonicUs: () => 0, wallMs: () => 0 }
  const memory = new ScheduleMemory({ world: { clock }, ledgers, replicas } as never, new Map(), () => undefined)
  const schedule = { target: 'orders', size: 5000, position: 5000, isLoaded: true } as never
  for (const records of [100, 100, 50]) memory.admit(schedule, { principal: '', clientId: '', address: '' }, records)
  expect(claimed).toEqual([4000, 4000, 2000])
})
