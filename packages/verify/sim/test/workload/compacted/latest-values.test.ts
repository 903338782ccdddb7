import { describe, expect, it } from 'vitest'
import { type FoundValue, LatestValues } from '../../../src/workload/compacted/latest-values.ts'

function found(value: string, offset = 0): ReadonlyMap<string, FoundValue> {
  return new Map([['k', { value, offset }]])
}

function written(...values: (string | null)[]): LatestValues {
  const latest = new LatestValues()
  values.forEach((value, offset) => latest.written([{ key: 'k', value }], offset))
  return latest
}

describe('the last value of a key', () => {
  it('is the one that was acknowledged last', () => {
    const latest = written('old', 'new')
    expect(latest.problem(found('new', 1))).toBe(null)
    expect(latest.problem(found('old'))).toContain('the last value of k is old')
    expect(latest.problem(new Map())).toContain('the last value of k is missing')
  })

  it('may come from a write with an unknown outcome, unless its transaction was aborted', () => {
    const latest = written('old')
    const records = [{ key: 'k', value: 'perhaps' }]
    latest.sent(records)
    expect(latest.problem(found('perhaps', 1))).toBe(null)
    expect(latest.problem(found('old'))).toBe(null)
    latest.dropped(records)
    expect(latest.problem(found('perhaps', 1))).not.toBe(null)
  })

  it('stays deleted', () => {
    const latest = written('old', null)
    expect(latest.problem(new Map())).toBe(null)
    expect(latest.problem(found('old'))).not.toBe(null)
  })

  it('may outlive its tombstone only in the read during which that was compacted', () => {
    const latest = written('old', null)
    expect(latest.problem(found('old'), { from: 1, below: 2 })).toBe(null)
    expect(latest.problem(found('old'), { from: 0, below: 1 })).not.toBe(null)
    expect(latest.problem(found('old'), { from: 2, below: 3 })).not.toBe(null)
    expect(written('old', 'new').problem(found('old'), { from: 1, below: 2 })).not.toBe(null)
  })

  it('may be gone where records were deleted, but no older one comes back', () => {
    const latest = written('old', 'new')
    latest.deletable = 2
    expect(latest.problem(new Map())).toBe(null)
    expect(latest.problem(found('old'))).not.toBe(null)
  })
})
