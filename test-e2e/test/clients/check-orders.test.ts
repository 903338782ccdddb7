import { describe, expect, it } from 'vitest'
import { checkOrders, type Handling, type History } from '../../src/faults/orders/check-orders.ts'

const GOOD = { lost: [], committedEarly: [], outOfOrder: [], handledTooLate: [] }

/**
 * Returns an entry saying that order `number` of customer `a` was handled in 1 ms. The order is at offset `number` of
 * partition 0.
 */
function handling(number: number, startedMs: number, rest: Partial<Handling> = {}): Handling {
  const position = { partition: 0, offset: number, appendedMs: 0, assignment: 'worker-1/1' }
  return { customer: 'a', number, startedMs, endedMs: startedMs + 1, ...position, ...rest }
}

function check(handlings: History['handlings'], commits: readonly (readonly [number, number])[] = []) {
  const acknowledged = [0, 1, 2].map((number) => ({ customer: 'a', number }))
  const seen = commits.map(([atMs, offset]) => ({ atMs, offset }))
  return checkOrders({ acknowledged, handlings, commits: new Map([[0, seen]]) })
}

describe('the check of handled orders', () => {
  it('accepts orders that were handled once, in order, before their commit', () => {
    const verdict = check(
      [[handling(0, 10), handling(1, 20), handling(2, 30)]],
      [
        [25, 2],
        [40, 3],
      ],
    )
    expect(verdict).toEqual({ acknowledged: 3, handled: 3, repeated: 0, longestPauseMs: 10, ...GOOD })
  })

  it('accepts that another worker repeats uncommitted orders after a kill', () => {
    const killed = [handling(0, 10), handling(1, 20)]
    const next = [1, 2].map((number) => handling(number, 30 + number, { assignment: 'worker-2/1' }))
    expect(
      check(
        [killed, next],
        [
          [15, 1],
          [40, 3],
        ],
      ),
    ).toMatchObject({ repeated: 1, ...GOOD })
  })

  it('finds an acknowledged order that nobody handled', () => {
    expect(check([[handling(0, 10), handling(2, 30)]])).toMatchObject({ ...GOOD, lost: ['a#1'] })
  })

  it('finds an order that was committed before it was handled, or was never handled', () => {
    const verdict = check([[handling(0, 10), handling(1, 20)]], [[15, 3]])
    expect(verdict.committedEarly).toEqual(['0:1, 6 ms', '0:2, never handled'])
  })

  it('finds an order that was begun before the previous one was handled by another worker', () => {
    const other = [handling(1, 25, { assignment: 'worker-2/1' }), handling(2, 30, { assignment: 'worker-2/1' })]
    expect(check([[handling(0, 10, { endedMs: 26 })], other])).toMatchObject({ ...GOOD, outOfOrder: ['a#1'] })
  })

  it('finds a worker that goes back without a new assignment', () => {
    const verdict = check([[handling(0, 10), handling(1, 20), handling(0, 30), handling(2, 40)]])
    expect(verdict).toMatchObject({ ...GOOD, outOfOrder: ['a#0 at 0:0 by worker-1/1'] })
  })

  it('finds wrong order among repeated orders', () => {
    const first = [handling(0, 10), handling(1, 20), handling(2, 30)]
    const again = [handling(2, 40, { assignment: 'worker-2/1' }), handling(1, 50, { assignment: 'worker-2/1' })]
    expect(check([first, again])).toMatchObject({ ...GOOD, outOfOrder: ['a#1 at 0:1 by worker-2/1'] })
  })

  it('finds an order that was handled again after its commit', () => {
    const late = [handling(1, 50, { assignment: 'worker-2/1' })]
    const verdict = check([[handling(0, 10), handling(1, 20), handling(2, 30)], late], [[40, 3]])
    expect(verdict).toMatchObject({ ...GOOD, handledTooLate: ['a#1 at 0:1 by worker-2/1'] })
  })

  it('requires no ordering across customers', () => {
    const other = handling(0, 12, { customer: 'b', offset: 3, endedMs: 13 })
    const slow = handling(0, 10, { endedMs: 15 })
    expect(check([[other, slow, handling(1, 20), handling(2, 30)]])).toMatchObject(GOOD)
  })
})
