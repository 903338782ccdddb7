import { describe, expect, it } from 'vitest'
import { LIMIT_TABLE, LIMITS, overrideLimits } from '../../src/index.ts'

describe('the internal limits', () => {
  it('are whole numbers that can be made smaller', () => {
    const wrong = Object.entries(LIMIT_TABLE).filter(
      ([, { value, min }]) => !Number.isInteger(value) || !Number.isInteger(min) || min > value,
    )
    expect(wrong).toEqual([])
  })

  it('are overridden until the override is disposed', () => {
    {
      using _outer = overrideLimits({ openFiles: 3, parallelLogs: 2 })
      overrideLimits({ openFiles: 5 })[Symbol.dispose]()
      expect(LIMITS).toMatchObject({ openFiles: 3, parallelLogs: 2 })
    }
    expect(LIMITS.openFiles).toBe(LIMIT_TABLE.openFiles.value)
  })

  it('stay unchanged if an override is below the minimum', () => {
    expect(() => overrideLimits({ parallelLogs: 2, openFiles: 0 })).toThrow('openFiles must be at least 1, not 0')
    expect(LIMITS.parallelLogs).toBe(LIMIT_TABLE.parallelLogs.value)
  })
})
