import { describe, expect, it } from 'vitest'
import { checkHistory } from '../src/check-history.ts'
import type { Operation } from '../src/operation.ts'

const BASE = { invokedUs: 100, endedUs: 200, topic: 'topic', partition: 0 }

function send(value: string, offset: number, sequence: number, more: Partial<Operation> = {}): Operation {
  return {
    ...BASE,
    client: 'client-1',
    kind: 'send',
    outcome: 'info',
    values: [{ value, offset: -1 }],
    acks: -1,
    copies: 1,
    connection: -1,
    numbered: { producerId: 7, epoch: 0, sequence },
    ...(offset < 0 ? {} : { outcome: 'ok', values: [{ value, offset }] }),
    ...more,
  }
}

function finalPoll(...names: readonly string[]): Operation {
  const values = names.map((value, offset) => ({ value, offset }))
  const kind = { client: 'client-final', kind: 'poll', outcome: 'ok', from: 0, final: true } as const
  return { ...BASE, ...kind, invokedUs: 300, endedUs: 400, values }
}

function init(producerId: number): Operation {
  const numbered = { producerId, epoch: 0, sequence: 0 }
  const kind = { client: 'client-1', kind: 'init-producer', outcome: 'ok' } as const
  return { ...BASE, ...kind, topic: '', partition: -1, values: [], numbered }
}

function broken(...history: readonly Operation[]): string[] {
  return [...new Set(checkHistory(history).map(({ invariant }) => invariant))]
}

describe('the data of an idempotent producer', () => {
  it('is in the log in the order of the sequence numbers, without a gap', () => {
    expect(broken(send('a', 0, 0), send('b', -1, 1), send('c', 2, 2), finalPoll('a', 'b', 'c'))).toEqual([])
    expect(broken(send('a', -1, 0), send('b', -1, 1), finalPoll('b', 'a'))).toContain('producer-order')
    expect(broken(send('a', -1, 0), send('b', -1, 1), finalPoll('b'))).toEqual(['producer-gap'])
  })

  it('may lack batches that the producer gave up before it changed its epoch', () => {
    const next = send('b', 0, 0, { numbered: { producerId: 7, epoch: 1, sequence: 0 } })
    expect(broken(send('a', -1, 5), next, finalPoll('b'))).toEqual([])
  })

  it('is not in the log twice', () => {
    expect(broken(send('a', 0, 0), finalPoll('a', 'a'))).toContain('duplicate')
  })

  it('may be written again, and out of order, after it was deleted', () => {
    const deletion: Operation = {
      ...BASE,
      client: 'admin',
      kind: 'admin',
      outcome: 'ok',
      values: [],
      asked: 'delete-records',
      from: 1,
    }
    expect(broken(send('a', 0, 0), deletion, finalPoll('a', 'a'))).toEqual([])
  })
})

describe('a producer id', () => {
  it('is assigned to one producer only', () => {
    expect(broken(init(1), init(2))).toEqual([])
    expect(broken(init(1), init(1))).toEqual(['producer-id-given-twice'])
  })
})
