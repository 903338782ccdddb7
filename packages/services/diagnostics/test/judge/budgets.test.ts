import type { StateCreator, StateReport } from '@millrace/base'
import { expect, it } from 'vitest'
import type { Finding } from '../../src/finding.ts'
import { diagnoseBudgets } from '../../src/judge/budgets.ts'

const IDLE: StateReport = {
  kind: 'groups',
  budgetBytes: 100e6,
  softLimitBytes: 40e6,
  usedBytes: 5e6,
  count: 0,
  rejected: 0,
  fullInMs: null,
  top: [],
  unloadedPartitions: [],
}
const CHECKOUT: StateCreator = {
  principal: 'User:shop',
  clientId: 'checkout',
  address: '10.0.0.7',
  names: 'cart-*',
  created: 5_000,
  perSecond: 600,
}

const diagnose = (...brokers: readonly Partial<StateReport>[]): readonly Finding[] =>
  diagnoseBudgets(brokers.map((report, at) => ({ broker: at + 1, budgets: [{ ...IDLE, ...report }] })))

it('a flood is reported once, with its rate on all brokers, a forecast and a command', () => {
  const flooded = { fullInMs: 1_200_000, top: [CHECKOUT] }
  expect(diagnose(flooded, { ...flooded, usedBytes: 6e6 })).toMatchObject([
    {
      severity: 'warning',
      message:
        'Broker 2 has used 6 % of its 100 MB for groups, and this budget is full in 20 min. The top creator is client checkout (user shop) at 10.0.0.7, which asks for 1,200 new groups a second and has created 10,000.',
      fix: expect.stringContaining("millrace group prune 'cart-*' --idle-for 1h --dry-run"),
    },
  ])
})

it('a short burst, a deployment of many clients and steady turnover are not reported', () => {
  expect(diagnose({ usedBytes: 1e5, fullInMs: 60_000, top: [CHECKOUT] })).toEqual([])
  expect(diagnose({ fullInMs: 60_000, top: [{ ...CHECKOUT, created: 3, perSecond: 1 }] })).toEqual([])
  expect(diagnose({ top: [CHECKOUT] })).toEqual([])
})

it('a slow leak is reported before the soft limit, also if another broker has inherited its state', () => {
  const [finding] = diagnose({ usedBytes: 33e6 }, { top: [{ ...CHECKOUT, perSecond: 0.01 }] })
  expect(finding?.message).toMatch(/^Broker 1 has used 33 %.* checkout .* has created 5,000 groups\.$/)
})

it('one flood does not hide another', () => {
  const top = [
    CHECKOUT,
    { ...CHECKOUT, clientId: 'mailer', perSecond: 200 },
    { ...CHECKOUT, clientId: 'shy', perSecond: 1 },
  ]
  expect(diagnose({ usedBytes: 42e6, top })[0]?.message).toMatch(
    /followed by client mailer \(user shop\) at 10.0.0.7\.$/,
  )
})

it('the advice never suggests deleting all groups', () => {
  expect(diagnose({ usedBytes: 42e6, top: [{ ...CHECKOUT, names: '*' }] })[0]?.fix).toContain('prune PATTERN ')
})

it('a full budget and a partition that does not fit are problems', () => {
  const unloadedPartitions = [{ topic: '__consumer_offsets', partition: 7, neededBytes: 80e6 }]
  expect(diagnose({ usedBytes: 120e6, unloadedPartitions })).toMatchObject([
    { severity: 'problem', message: expect.stringMatching(/__consumer_offsets-7.* 80 MB/) },
    { severity: 'problem', message: expect.stringMatching(/from any client\.$/) },
  ])
})

it('older brokers, and kinds that only newer brokers know, are skipped', () => {
  expect(diagnoseBudgets([{ broker: 1 }])).toEqual([])
  expect(diagnose({ kind: 'future' as 'groups', usedBytes: 99e6 })).toEqual([])
})
