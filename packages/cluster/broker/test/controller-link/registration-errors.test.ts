import type { Clock } from '@millrace/base'
import { expect, it } from 'vitest'
import { MetadataDivergence } from '../../src/controller-link/registration-errors.ts'

it('a broker that a restored controller refuses stops only if no other one accepts it within a session timeout', () => {
  let nowUs = 0
  const fatal = (_code: string, cause: unknown): never => {
    throw cause
  }
  const divergence = new MetadataDivergence({ clock: { monotonicUs: () => nowUs } as Clock, fatal }, 9000)
  divergence.refused()
  divergence.accepted()
  nowUs += 60_000_000
  divergence.refused()
  nowUs += 8_000_000
  divergence.refused()
  nowUs += 1_000_000
  expect(() => divergence.refused()).toThrow('has metadata that the controllers lack')
})
