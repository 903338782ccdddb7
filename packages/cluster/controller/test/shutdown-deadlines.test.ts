import type { World } from '@millrace/base'
import type { BrokerImage } from '@millrace/metadata'
import { expect, test } from 'vitest'
import { ShutdownDeadlines } from '../src/shutdown-deadlines.ts'

test('each shutdown waits for a third of its timeout, and then goes on with a warning', () => {
  let nowUs = 0
  let warnings = 0
  const world = { clock: { monotonicUs: () => nowUs }, log: { warn: () => warnings++ } } as unknown as World
  const deadlines = new ShutdownDeadlines(world, new Map())
  const mayWait = (seconds: number, epoch: number): boolean => {
    nowUs = seconds * 1_000_000
    return deadlines.mayWait({ id: 1, epoch, awaitsIsrReplacement: true, shuttingDown: false } as BrokerImage)
  }
  expect([mayWait(100, 1), mayWait(109, 1), mayWait(111, 1), mayWait(200, 2)]).toEqual([true, true, false, true])
  expect(warnings).toBe(1)
})
