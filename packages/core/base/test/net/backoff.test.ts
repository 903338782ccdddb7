import { expect, it } from 'vitest'
import { exponentialBackoff, jitteredBackoff } from '../../src/index.ts'

const RULES = { first: 100, max: 1_000 }

it('the backoff doubles up to the maximum', () => {
  expect([0, 1, 2, 3, 4, 5_000].map((failures) => exponentialBackoff(RULES, failures))).toEqual([
    100, 200, 400, 800, 1_000, 1_000,
  ])
})

it('a first backoff of zero stays zero after any number of failures', () => {
  expect([0, 1, 5_000].map((failures) => exponentialBackoff({ ...RULES, first: 0 }, failures))).toEqual([0, 0, 0])
})

it('each backoff has jitter', () => {
  expect([0, 0.5, 1].map((random) => Math.round(jitteredBackoff(RULES, 1, () => random)))).toEqual([160, 200, 240])
  expect([0, 0.5, 1].map((random) => jitteredBackoff({ ...RULES, jitter: 1 }, 1, () => random))).toEqual([
    100, 200, 300,
  ])
})
