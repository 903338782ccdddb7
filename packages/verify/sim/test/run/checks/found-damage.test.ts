import type { Operation } from '@millrace/history-checker'
import { describe, expect, it } from 'vitest'
import { withoutDamage } from '../../../src/run/checks/found-damage.ts'
import { DAMAGED } from '../../../src/workload/values.ts'

function operation(
  kind: 'send' | 'poll',
  partition: number,
  values: readonly (readonly [string, number])[],
): Operation {
  const seen = values.map(([value, offset]) => ({ value, offset }))
  return { client: 'c', kind, invokedUs: 0, endedUs: 1, outcome: 'ok', topic: 't', partition, values: seen }
}

/** Filters damaged data out of the history, and returns the polled values that remain. */
function read(history: readonly Operation[], damage = true): readonly string[] {
  const polls = withoutDamage(history, damage).filter(({ kind }) => kind === 'poll')
  return polls.flatMap(({ values }) => values.map(({ value }) => value))
}

const sent = [
  operation('send', 0, [['a', 3]]),
  operation('send', 1, [['x', 2]]),
  operation('send', 1, [['b', 3]]),
  operation('send', 1, [['c', 4]]),
]

describe('damage that clients found', () => {
  it('is dropped along with the rest of the response, and the next poll counts as a seek', () => {
    const polls = [
      operation('poll', 1, [
        ['x', 2],
        ['a', 3],
        ['c', 4],
      ]),
      operation('poll', 1, [['c', 4]]),
    ]
    const seen = withoutDamage([...sent, ...polls], true).filter(({ kind }) => kind === 'poll')
    expect(seen.map(({ values, moved }) => [values.length, moved])).toEqual([
      [1, false],
      [1, true],
    ])
  })

  it('may be a complete batch of another partition with its original offset', () => {
    expect(
      read([
        ...sent,
        operation('poll', 1, [
          ['x', 2],
          ['a', 3],
        ]),
      ]),
    ).toEqual(['x'])
  })

  it('is never a batch with a wrong CRC, which no broker may serve', () => {
    expect(read([...sent, operation('poll', 1, [[DAMAGED, 3]])])).toEqual([DAMAGED])
  })

  it('is not a value of another partition at another offset', () => {
    expect(read([...sent, operation('poll', 1, [['a', 2]])])).toEqual(['a'])
  })

  it('is not accepted if no disk was damaged', () => {
    expect(
      read(
        [
          ...sent,
          operation('poll', 1, [
            ['x', 2],
            ['a', 3],
          ]),
        ],
        false,
      ),
    ).toEqual(['x', 'a'])
  })
})
