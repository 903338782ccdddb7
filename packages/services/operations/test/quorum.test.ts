import { expect, it } from 'vitest'
import { stopAdvice, quorumWithout } from '../src/index.ts'

const votes = (...silent: readonly number[]) => ({ activeId: 1, voters: [1, 2, 3], silent })

it('a drained node may stop unless the majority of the voters depends on it', () => {
  for (const known of [null, votes(3)]) expect(stopAdvice(known, 3)).toEqual({ mayStop: true, warning: null })
  expect(stopAdvice({ ...votes(), behind: [2] }, 3).mayStop).toBe(false)
  expect(stopAdvice(votes(2), 4)).toEqual({ mayStop: true, warning: null })
  expect(stopAdvice(votes(), 3)).toEqual({ mayStop: true, warning: expect.stringContaining('remove its vote') })
  expect(stopAdvice(votes(2), 3)).toEqual({ mayStop: false, warning: expect.stringContaining('Do not stop node 3') })
})

it('a voter may be removed only if the others have a majority', () => {
  expect(quorumWithout(votes(), 4)).toBeNull()
  expect(quorumWithout(votes(3), 3)).toMatchObject({ voters: [1, 2], silent: [] })
  expect(() => quorumWithout(votes(2), 3)).toThrow('too many do not respond: 2')
  expect(() => quorumWithout({ ...votes(), behind: [2] }, 3)).toThrow('too many do not keep up: 2')
  expect(() => quorumWithout({ ...votes(), voters: [1] }, 1)).toThrow('the only controller')
})
