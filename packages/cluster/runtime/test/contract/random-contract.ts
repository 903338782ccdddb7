import assert from 'node:assert/strict'
import type { Random } from '@millrace/base'
import { contractCases } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

export interface RandomEnv extends ContractEnv {
  readonly random: Random
}

/**
 * The tests that every implementation of {@link Random} must pass. A good generator fails them less than once in a
 * billion runs.
 */
export function randomContract(make: () => Promise<RandomEnv>): ContractCase[] {
  return contractCases(make, CASES)
}

const CASES: Readonly<Record<string, (env: RandomEnv) => Promise<void>>> = {
  'numbers fill all 32 bits': async ({ random }) => {
    const counts = Array.from({ length: 32 }, () => 0)
    for (let draw = 0; draw < 4000; draw++) {
      const word = random.uint32()
      assert.ok(Number.isInteger(word) && word >= 0 && word < 2 ** 32)
      for (let bit = 0; bit < 32; bit++) if ((word >>> bit) & 1) counts[bit] = (counts[bit] as number) + 1
    }
    for (const count of counts) assert.ok(count > 1750 && count < 2250, `a bit was set ${count} times of 4000`)
  },
  'below(n) returns every integer from 0 to n - 1': async ({ random }) => {
    const counts = Array.from({ length: 6 }, () => 0)
    for (let draw = 0; draw < 6000; draw++) {
      const value = random.below(6)
      counts[value] = (counts[value] as number) + 1
    }
    for (const count of counts) assert.ok(count > 750 && count < 1250, `a face came ${count} times of 6000`)
    assert.equal(random.below(1), 0)
  },
  'below(n) accepts n above 32 bits': async ({ random }) => {
    let largest = 0
    for (let draw = 0; draw < 100; draw++) {
      const value = random.below(2 ** 45)
      assert.ok(Number.isSafeInteger(value) && value >= 0 && value < 2 ** 45)
      largest = Math.max(largest, value)
    }
    assert.ok(largest > 2 ** 33)
  },
  'below(n) requires a positive integer': async ({ random }) => {
    for (const n of [0, -1, 1.5, Number.NaN]) assert.throws(() => random.below(n), { name: 'BrokenInvariant' })
  },
  'fill sets all bytes': async ({ random }) => {
    for (const size of [0, 1, 3, 16, 1001]) {
      const seen = new Set<number>()
      for (let time = 0; time < 8; time++) {
        const into = new Uint8Array(size)
        random.fill(into)
        if (size > 0) seen.add(into[size - 1] as number)
      }
      assert.ok(size === 0 || seen.size > 1, `the last of ${size} bytes is always the same`)
    }
  },
  'all forks differ, also those with the same label': async ({ random }) => {
    const sources = [random, random.fork('a'), random.fork('b'), random.fork('a')]
    const draws = sources.map((source) => Array.from({ length: 4 }, () => source.uint32()).join(' '))
    assert.equal(new Set(draws).size, 4)
  },
}
