import { expect, it } from 'vitest'
import { DemotionPolicy, type PolicyBroker, type Situation } from '../../src/health/policy.ts'
import type { SlownessCause } from '../../src/health/report.ts'

/** A policy whose changes take effect at once. Brokers 1 and 1001 share a machine. */
class Scenario {
  readonly policy = new DemotionPolicy()
  delayMs = 400
  hasSmallDelay = false
  cause: SlownessCause | null = null
  witnesses: readonly number[] = []
  brokers: readonly PolicyBroker[] = [1, 1001, 2, 3].map((id) => ({
    id,
    machine: String(id % 1000),
    demotion: null,
    forbidden: null,
  }))

  set(ids: readonly number[], change: Partial<PolicyBroker>): void {
    this.brokers = this.brokers.map((broker) => (ids.includes(broker.id) ? { ...broker, ...change } : broker))
  }

  situation(slow: readonly number[], absent: readonly number[] = []): Situation {
    const verdicts = this.brokers
      .filter(({ id }) => !absent.includes(id))
      .map(({ id }) => {
        const suspect = slow.includes(id)
        return {
          id,
          suspect,
          cause: this.cause,
          delayMs: suspect ? this.delayMs : 0,
          peerDelayMs: 0,
          witnesses: this.witnesses,
          isWell: !suspect && !this.hasSmallDelay,
          isTolerable: !suspect,
        }
      })
    return { brokers: this.brokers, verdicts, overloaded: slow.length > 1, wallMs: 0 }
  }

  /** Lets time pass, and returns the changes. */
  pass(seconds: number, slow: readonly number[] = [], absent: readonly number[] = []): readonly string[] {
    return Array.from({ length: seconds * 2 }).flatMap(() => {
      const change = this.policy.step(this.situation(slow, absent), 500)
      if (change === null) return []
      this.set(change.brokerIds, { demotion: change.demotion })
      return `${change.reason} ${change.brokerIds.join()}`
    })
  }

  obstacle(slow: readonly number[]): string | null {
    return this.policy.obstacle(this.brokers.find(({ id }) => id === slow[0]) as PolicyBroker, this.situation(slow))
  }
}

it('a machine is demoted as a whole and readmitted in stages, which take twice as long after a relapse', () => {
  const scenario = new Scenario()
  expect(scenario.pass(600, [1])).toEqual(['sick 1,1001'])
  expect(scenario.pass(60)).toEqual(['recovering 1,1001', 'recovered 1,1001'])
  expect(scenario.pass(1, [1001])).toEqual(['sick 1,1001'])
  expect(scenario.pass(59)).toEqual([])
  expect(scenario.pass(3_661)).toEqual(['recovering 1,1001', 'recovered 1,1001', 'forgotten 1,1001'])
})

it('a suspicion that ends before all brokers have reported demotes nobody', () => {
  const scenario = new Scenario()
  expect([...scenario.pass(0.5, [2]), ...scenario.pass(60, [2, 3])]).toEqual([])
  expect(scenario.obstacle([2, 3])).toBe('overloaded')
})

it.each([[[1, 1001]], [[1001]]])('a machine is not readmitted while brokers %j keep being fenced', (absent) => {
  const scenario = new Scenario()
  scenario.pass(1, [1001])
  for (let flap = 0; flap < 5; flap++) expect([...scenario.pass(20), ...scenario.pass(2, [], absent)]).toEqual([])
})

it('a machine is readmitted although one of its brokers never returns', () => {
  const scenario = new Scenario()
  scenario.pass(1, [1001])
  expect(scenario.pass(600, [], [1, 1001])).toEqual([])
  expect(scenario.pass(65, [], [1001])).toEqual(['recovering 1,1001', 'recovered 1,1001'])
})

it('a delay that is too small for a demotion postpones the readmission, but does not prevent it', () => {
  const scenario = new Scenario()
  scenario.pass(1, [2])
  scenario.hasSmallDelay = true
  expect(scenario.pass(290)).toEqual([])
  expect(scenario.pass(320)).toEqual(['recovering 2', 'recovered 2'])
})

it('a demotion that only moved the delay is undone, and the next one waits', () => {
  const scenario = new Scenario()
  scenario.pass(1, [2])
  expect(scenario.obstacle([3])).toBe('limit')
  expect(scenario.pass(61, [3])).toEqual(['recovering 2', 'unhelpful 2'])
  expect(scenario.obstacle([3])).toBe('backoff')
  expect(scenario.pass(290, [3])).toEqual([])
  expect(scenario.pass(20, [3])).toEqual(['sick 3'])
})

it.each([
  ['on probation', []],
  ['demoted and dead', [2]],
])('a machine that is %s makes room for one that falls sick later', (_, absent) => {
  const scenario = new Scenario()
  scenario.pass(1, [2])
  scenario.pass(40, [], absent)
  expect(scenario.pass(2, [3], absent)).toEqual(['displaced 2', 'sick 3'])
})

it('a demotion follows a fault that moves on soon, but not back again', () => {
  const scenario = new Scenario()
  scenario.pass(8, [2])
  expect(scenario.pass(8, [3])).toEqual(['displaced 2', 'sick 3'])
  expect(scenario.pass(61, [2])).toEqual(['recovering 3', 'unhelpful 3'])
})

it.each([
  ['network', [1, 2], 20],
  ['network', [1, 1001, 2], 20],
  ['unknown', [1, 2], 20],
  ['network', [2, 3], 0],
  ['disk', [1, 2], 0],
] as const)('after a %s fault of broker 2, witnesses %j displace it in %i s', (cause, witnesses, seconds) => {
  const scenario = new Scenario()
  scenario.cause = cause
  scenario.pass(8, [2])
  scenario.witnesses = witnesses
  expect(scenario.pass(seconds, [3])).toEqual([])
  expect(scenario.pass(2, [3])).toEqual(['displaced 2', 'sick 3'])
})

it('a small delay that no other broker has seen must outlast a burst of I/O', () => {
  const scenario = new Scenario()
  scenario.delayMs = 180
  expect([...scenario.pass(4, [2]), ...scenario.pass(1)]).toEqual([])
  expect(scenario.pass(6, [2])).toEqual(['sick 2'])
})

it('the setting lifts an automatic demotion, and nothing lifts a manual one', () => {
  const scenario = new Scenario()
  scenario.pass(1, [2])
  scenario.set([2], { forbidden: 'exempt' })
  expect(scenario.pass(10, [2])).toEqual(['forbidden 2'])
  scenario.set([2], { demotion: { stage: 'demoted', cause: 'manual', sinceMs: 0, probationMs: 0 } })
  expect(scenario.pass(200, [3])).toEqual([])
})
