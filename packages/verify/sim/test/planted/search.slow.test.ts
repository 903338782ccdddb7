import { describe, expect, it } from 'vitest'
import { bug as plant } from '../../src/planted/bug.ts'
import { PLANTED_BUGS } from '../../src/planted/bugs.ts'
import { createMutants } from '../../src/planted/mutant.ts'
import { type Finding, searchPlanted } from '../../src/planted/search.ts'

describe('planted bugs', () => {
  it('count as broken rather than found if the patched code throws', async () => {
    const patches = PLANTED_BUGS.find(({ name }) => name === 'a vote is answered before it is on disk')?.patches ?? []
    const bugs = createMutants(patches.map(({ file, find }) => plant('stale', [file, find, `${find}.length.length`])))
    const options = { first: 1, maxSeeds: 5, jobs: 1, knownSeeds: {}, onFinding: () => {}, progress: () => {} }
    expect(await searchPlanted({ ...options, bugs })).toMatchObject([
      { invariant: null, seeds: 1, broken: "TypeError: Cannot read properties of undefined (reading 'length')" },
    ])
  })

  it('are found by a seed that violates nothing without them', async () => {
    const only = 'acks=all is answered when the leader has written'
    const bugs = createMutants(PLANTED_BUGS.filter(({ name }) => name === only))
    const first = 36
    const told: Finding[] = []
    const onFinding = (finding: Finding): void => void told.push(finding)
    const findings = await searchPlanted({
      first,
      maxSeeds: 5,
      jobs: 1,
      bugs,
      knownSeeds: {},
      onFinding,
      progress: () => {},
    })
    expect(findings).toEqual(told)
    expect(findings.map(({ bug, invariant }) => [bug, invariant])).toEqual([[only, 'AckedIsCommitted']])
    expect(findings[0]?.seed).toBe(first - 1 + (findings[0]?.seeds ?? 0))
  })
})
