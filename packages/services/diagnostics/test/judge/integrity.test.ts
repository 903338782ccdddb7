import type { BrokerIntegrity } from '@millrace/client'
import { expect, it } from 'vitest'
import { diagnoseIntegrity } from '../../src/judge/integrity.ts'

const DAY_MS = 86_400_000
const SEGMENT = { topic: 'orders', partition: 3, offset: 7, below: 9 }
const WELL: BrokerIntegrity = {
  broker: 2,
  intervalMs: 7 * DAY_MS,
  oldestCheckAgeMs: 8 * DAY_MS,
  repairedSegments: 0,
  repaired: [],
  damagedSegments: 0,
  damaged: [],
}

it.each<[string, Partial<BrokerIntegrity>, readonly string[]]>([
  ['a slightly late check', {}, []],
  ['a check that is two intervals old', { oldestCheckAgeMs: 15 * DAY_MS }, ['scrub-overdue warning']],
  ['an old check while scrubbing is off', { oldestCheckAgeMs: 15 * DAY_MS, intervalMs: 0 }, []],
  ['a recent repair', { repaired: [{ ...SEGMENT, ageMs: 1000 }] }, ['segment-repaired warning']],
  ['an old repair', { repaired: [{ ...SEGMENT, ageMs: 2 * DAY_MS }] }, []],
  ['two damaged segments of a topic', { damaged: [SEGMENT, SEGMENT] }, ['segment-damaged problem']],
])('%s gives the right findings', (_, changes, expected) => {
  expect(diagnoseIntegrity({ ...WELL, ...changes }).map(({ kind, severity }) => `${kind} ${severity}`)).toEqual(
    expected,
  )
})

it('a finding that names a topic has it in its subject', () => {
  expect(diagnoseIntegrity({ ...WELL, damaged: [SEGMENT] })).toMatchObject([
    { subject: { name: '2', topic: 'orders' } },
  ])
})
