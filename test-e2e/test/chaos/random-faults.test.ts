import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, it } from 'vitest'
import { randomFaults } from '../../src/harness/trial/schedules.ts'

const SESSION_MS = 6_000

function firstFaults(seed: string) {
  const schedule = randomFaults(new Draw(new SeededRandom(seed)), { workers: 3, sessionMs: SESSION_MS })
  return Array.from({ length: 7 }, () => schedule.next().value.faults)
}

it('random faults are the same for the same seed, and differ between seeds', () => {
  expect(firstFaults('7')).toEqual(firstFaults('7'))
  expect(firstFaults('8')).not.toEqual(firstFaults('7'))
})

it('random faults hit workers and brokers alone and together, and pause workers for longer than their session', () => {
  const steps = firstFaults('7')
  const kinds = steps.map((faults) =>
    faults.map(({ kind, workers = [], nodes }) => `${kind} ${workers.length}/${nodes.length}`).join(),
  )
  expect(kinds.toSorted()).toEqual([
    'kill 0/1',
    'kill 1/0',
    'kill 1/0,kill 0/1',
    'kill 1/0,kill 0/2',
    'kill 3/0',
    'pause 1/0',
    'pause 1/0,kill 0/1',
  ])
  expect(steps.flat().filter(({ kind, forMs }) => kind === 'pause' && forMs <= SESSION_MS)).toEqual([])
})
