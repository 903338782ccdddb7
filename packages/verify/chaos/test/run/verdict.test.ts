import { describe, expect, test } from 'vitest'
import { type Operation, Violation } from '@millrace/history-checker'
import { summarizeFaults } from '../../src/run/summary.ts'
import { checkProgress, conclude, withFault } from '../../src/run/verdict.ts'
import type { FaultRecord } from '../../src/types.ts'

const S = 1_000_000

function fault(more: Partial<FaultRecord>): FaultRecord {
  return { kind: 'kill', detail: 'node 1', startedUs: 0, endedUs: 20 * S, majority: true, succeeded: 5_000, ...more }
}

function sent(atUs: number): Operation {
  const operation = { client: 'w1', kind: 'send', topic: 'writes', partition: 0, acks: -1, outcome: 'ok' } as const
  return { ...operation, invokedUs: atUs, endedUs: atUs + 1, values: [{ value: `w1:${atUs}`, offset: atUs / S }] }
}

describe('clients that stall', () => {
  test('violate a rule if a majority of the nodes works, and the fault lasts long enough', () => {
    const faults = [
      fault({ succeeded: 99, kind: 'pause' }),
      fault({ succeeded: 100 }),
      fault({ succeeded: 0, majority: false }),
      fault({ succeeded: 0, endedUs: 5 * S }),
    ]
    expect(checkProgress(faults).map(({ invariant, message }) => [invariant, message])).toEqual([
      [
        'no-progress',
        'no-progress: only 99 operations succeeded during pause (node 1), from 0.0 to 20.0 s, although a majority was available',
      ],
    ])
  })

  test('are summarised by kind, with the longest time without a write', () => {
    const history = [1, 2, 3, 9, 10, 31, 32].map((second) => sent(second * S))
    const faults = [
      fault({}),
      fault({ startedUs: 30 * S, endedUs: 36 * S }),
      fault({ kind: 'pause', startedUs: 3 * S, endedUs: 8 * S }),
    ]
    const [kill, pause] = summarizeFaults({ faults, history })
    expect(kill).toMatchObject({ kind: 'kill', times: 2, seconds: 26, operations: 10_000 })
    expect(kill?.longestStopMs).toBeCloseTo(10_000, -1)
    expect(pause?.longestStopMs).toBeCloseTo(5_000, -1)
  })
})

test('a loss is attributed to the next observed fault after the write, and other violations to the last one before', () => {
  const faults = (['kill', 'pause', 'power-cut'] as const).map((kind, at) =>
    fault({ kind, startedUs: at * 10 * S, endedUs: (at * 10 + 2) * S, observed: kind === 'pause' ? null : 'seen' }),
  )
  const faultOf = (invariant: string) => withFault(new Violation(invariant, 'text', [sent(5 * S)]), faults).fault
  expect(faultOf('lost-write')).toBe('power-cut (node 1) at 0:20')
  expect(faultOf('duplicate')).toBe('kill (node 1) at 0:00')
})

test.each([
  ['passed', {}],
  ['inconclusive', { faults: [] }],
  ['inconclusive', { faults: [fault({ observed: null })] }],
  ['inconclusive', { reasons: ['The run was interrupted.'] }],
  ['failed', { violations: [new Violation('lost-write', 'a')], faults: [], reasons: ['The run was interrupted.'] }],
  ['failed', { violations: [new Violation('no-progress', 'a')] }],
  ['inconclusive', { violations: [new Violation('no-progress', 'a')], failedCommand: 'docker unpause m1 failed' }],
])('the verdict is %s for %j', (verdict, run) => {
  const faults = [fault({ observed: null }), fault({ observed: 'broker 1 was unreachable' })]
  expect(conclude({ violations: [], reasons: [], failedCommand: null, faults, ...run }).verdict).toBe(verdict)
})
