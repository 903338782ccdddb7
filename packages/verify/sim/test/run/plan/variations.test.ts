import { topicNameProblem } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { seedSequence } from '../../../src/run/seeds/seed-range.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { missedPaths, newSummary } from '../../../src/run/report.ts'
import { scenarioOfMixed } from '../../../src/run/plan/variations.ts'

const seeds = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

describe('the plans of scenarios', () => {
  it('have only legal topic names, and some that differ only in case', () => {
    const plans = seeds(60).map((seed) => drawPlan(seed, 'odd-names').clients.topics.map(({ name }) => name))
    expect(plans.flat().filter((name) => topicNameProblem(name) !== null)).toEqual([])
    expect(plans.some((names) => names.includes('journal') && names.includes('JOURNAL'))).toBe(true)
  })

  it('have every lasting fault within 32 seeds, and in the mixed ones', () => {
    const faultOf = (seed: number): string => {
      const { lasting } = drawPlan(seed, 'lasting-fault')
      return `${lasting?.kind} ${lasting?.isActive}`
    }
    const mixed = seeds(300).filter((seed) => scenarioOfMixed(seed) === 'lasting-fault')
    expect([new Set(seeds(32).map(faultOf)).size, new Set(mixed.map(faultOf)).size]).toEqual([32, 32])
  })

  it('can be selected by their description', () => {
    const options = { first: 0, count: 2, seconds: null, jobs: 1, scenario: 'lasting-fault' } as const
    const { seed } = seedSequence({ ...options, with: 'lasting frozen of a broker' })
    expect([seed(), seed(), seed()]).toEqual([3, 35, null])
  })
})

it('a probe is missed if no run has taken its path', () => {
  const summary = newSummary()
  summary.paths.set('taken', 1).set('not taken', 0)
  expect(missedPaths(summary)).toEqual(['not taken'])
})
