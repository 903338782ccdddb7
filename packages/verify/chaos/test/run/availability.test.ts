import { describe, expect, test } from 'vitest'
import { measureAvailability, timeToRecoverMs, type Write } from '../../src/run/availability.ts'
import { checkRecovery } from '../../src/run/verdict.ts'
import type { FaultRecord } from '../../src/types.ts'

const S = 1_000_000
const RUN = { startedUs: 0, endedUs: 100 * S }
const FAULT: FaultRecord = {
  kind: 'slow-disk',
  detail: 'node 1',
  startedUs: 10 * S,
  endedUs: 50 * S,
  majority: true,
  succeeded: 500,
}

function write(from: number, to: number, outcome: Write['outcome'] = 'ok'): Write {
  return { invokedUs: from * S, endedUs: to * S, outcome }
}

describe('the time to recover', () => {
  test.each<[string, Write[], number]>([
    ['is zero if all writes meet the goal', [write(10, 10.25)], 0],
    ['starts with the fault', [write(9, 12)], 2_000],
    ['ignores writes before and after the fault', [write(1, 9), write(50, 60)], 0],
    ['spans the good phases of a flapping link', [write(10, 14), write(15, 15.1), write(18, 22)], 12_000],
    ['is not extended by a late outlier', [write(10, 13), write(40, 40.5)], 3_000],
    ['is that of a longer relapse', [write(10, 11), write(30, 38)], 8_000],
    ['counts writes that fail quickly', [write(10, 10, 'fail'), write(14, 14, 'info')], 4_000],
  ])('%s', (_, writes, expectedMs) => {
    expect(timeToRecoverMs(writes, FAULT)).toBe(expectedMs)
  })

  test('continues after the fault, until the next one begins', () => {
    const writes = [write(49, 52), write(52, 60), write(61, 70)]
    expect(timeToRecoverMs(writes, FAULT)).toBe(21_000)
    expect(timeToRecoverMs(writes, FAULT, { faults: [FAULT, { startedUs: 61 * S, endedUs: 70 * S }] })).toBe(11_000)
  })
})

test('a write that hangs shows in the latency of every second of its flight', () => {
  const { maxMs, medianMs } = measureAvailability([write(1, 3.5), write(2, 2.125), write(2, 2.125)], RUN, 250)
  expect(maxMs).toEqual([null, 2_500, 2_500, 2_500])
  expect(medianMs).toEqual([null, 2_500, 125, 2_500])
})

describe('a limit on the time to recover', () => {
  const availability = measureAvailability([write(10, 18)], RUN, 250)
  const fault = { ...FAULT, recoveryMs: 8_000 }

  test('names the fault that exceeds it', () => {
    expect(checkRecovery([fault], availability, 8_000)).toEqual([])
    expect(checkRecovery([fault], availability, 5_000).map(({ message }) => message)).toEqual([
      expect.stringContaining('for 8 s during slow-disk (node 1)'),
    ])
  })

  test('applies to faults that the user injects', () => {
    expect(checkRecovery([], availability, 5_000)).toMatchObject([{ invariant: 'slow-recovery' }])
  })

  test('applies before a fault that a slow period runs into, and after a lost majority', () => {
    const slow = measureAvailability([write(41, 90)], RUN, 250)
    const messages = (...faults: FaultRecord[]) => checkRecovery(faults, slow, 15_000).map(({ message }) => message)
    expect(messages({ ...FAULT, startedUs: 80 * S, endedUs: 99 * S })).toEqual([expect.stringContaining('for 39 s')])
    expect(messages({ ...FAULT, majority: false })).toEqual([expect.stringContaining('for 40 s')])
    expect(messages({ ...FAULT, kind: 'outage', endedUs: 80 * S, majority: false })).toEqual([])
  })

  test('does not apply without a majority, or while all links are slow', () => {
    expect(checkRecovery([{ ...fault, majority: false }], availability, 5_000)).toEqual([])
    expect(checkRecovery([fault, { ...fault, kind: 'slow-links' }], availability, 5_000)).toEqual([])
  })
})
