import { describe, expect, it } from 'vitest'
import { SeedSearch } from '../../src/planted/seed-search.ts'
import { deadReport } from '../../src/run/seeds/jobs.ts'
import type { RunReport } from '../../src/run/report.ts'

const bug = { name: 'a bug', patches: [], edits: [], lines: ['a.ts:3:'] }

function ran(seed: number, invariant: string | null, detail = ''): RunReport {
  const violation = invariant === null ? null : { invariant, detail, atUs: 0, event: 0 }
  return { ...deadReport(seed, ''), realMs: 10, violation }
}

describe('the search for a bug', () => {
  it('gives the seeds in order, and ends after the last one', () => {
    const search = new SeedSearch(bug, { first: 5, max: 2 })
    expect([search.take(), search.take(), search.take()]).toEqual([5, 6, null])
    search.ran(ran(5, null))
    expect(search.idle).toBe(false)
    search.ran(ran(6, null))
    expect([search.idle, search.hasNext, search.lowest, search.realMs]).toEqual([true, false, null, 20])
  })

  it('stops after a violation and reports the lowest failing seed, whichever process finished first', () => {
    const search = new SeedSearch(bug, { first: 1, max: 100 })
    search.take()
    search.take()
    search.ran(ran(2, 'StrongIsr'))
    expect([search.take(), search.idle]).toEqual([null, false])
    search.ran(ran(1, 'lost-write'))
    expect(search.lowest).toEqual({ seed: 1, invariant: 'lost-write' })
    expect(search.countTo(1)).toBe(1)
  })

  it("yields and counts only the seeds whose plan matches the bug's filter", () => {
    const frozen = { ...bug, scenario: 'lasting-fault', with: 'lasting frozen of a broker' } as const
    const search = new SeedSearch(frozen, { first: 1, max: 2 })
    expect([search.take(), search.take(), search.take(), search.countTo(35)]).toEqual([3, 35, null, 2])
  })

  it('continues if the seed also fails without the bug', () => {
    const search = new SeedSearch(bug, { first: 1, max: 100 })
    search.ran(ran(search.take() as number, 'liveness'))
    search.drop(1)
    expect([search.lowest, search.take()]).toEqual([null, 2])
  })

  it('tries the known seed first and alone, and then the others', () => {
    const search = new SeedSearch(bug, { first: 1, max: 3, known: 2 })
    expect([search.take(), search.take(), search.countTo(2)]).toEqual([2, null, 2])
    search.ran(ran(2, null))
    expect([search.take(), search.take(), search.take()]).toEqual([1, 3, null])
  })

  it.each([4, 8])('ignores the known seed %i, which is out of range', (known) => {
    expect(new SeedSearch(bug, { first: 5, max: 3, known }).take()).toBe(5)
  })

  it.each([
    ['ReferenceError: end is not defined', true],
    ['TypeError: log.cut is not a function', true],
    ['TypeError: Cannot read properties of undefined\n    at f (/a.ts:3:9)', true],
    ['TypeError: Cannot read properties of undefined\n    at g (/a.ts:30:9)\n    at f (/a.ts:3:9)', false],
  ])('distinguishes an outdated patch from the effect of the bug: %j', (detail, isStale) => {
    const search = new SeedSearch(bug, { first: 1, max: 100 })
    search.ran(ran(search.take() as number, 'uncaught', detail))
    expect([search.broken !== null, search.lowest === null, search.take()]).toEqual([isStale, isStale, null])
  })

  it('does not count a run that died or hung as found', () => {
    const search = new SeedSearch(bug, { first: 1, max: 100 })
    search.ran(deadReport(search.take() as number, 'the process ended (1)'))
    expect([search.lowest, search.take()]).toEqual([null, 2])
  })
})
