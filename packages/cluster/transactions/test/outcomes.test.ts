import { expect, it } from 'vitest'
import { nextHistory, outcomeInEpoch } from '../src/coordinator/outcomes.ts'
import { NEW_STATE, type TransactionState, TransactionStatus } from '../src/coordinator/transaction-record.ts'

const { Ongoing, PrepareCommit, PrepareAbort, CompleteAbort } = TransactionStatus

function transact(state: TransactionState, producerEpoch: number, outcome: string): TransactionState {
  return [Ongoing, outcome === 'committed' ? PrepareCommit : PrepareAbort].reduce((before, status) => {
    const after = { ...before, status, producerEpoch }
    return { ...after, ...nextHistory(before, after) }
  }, state)
}

it.each([1, 2, 5])('a reported outcome is true of all %i transactions of its epoch', (perEpoch) => {
  const ended: { epoch: number; outcome: string }[] = []
  let state = NEW_STATE
  for (let at = 0; at < 200; at++) {
    const next = { epoch: Math.floor(at / perEpoch), outcome: at % 7 < 2 ? 'aborted' : 'committed' }
    ended.push(next)
    const current = (state = transact(state, next.epoch, next.outcome))
    expect(
      ended.filter(({ epoch, outcome }) => ![outcome, 'forgotten'].includes(outcomeInEpoch(current, epoch))),
    ).toEqual([])
  }
  expect([outcomeInEpoch(state, 0), outcomeInEpoch(state, Math.floor(172 / perEpoch))]).toEqual([
    'forgotten',
    'committed',
  ])
  expect(state.outcomes).toHaveLength(16)
})

it('an epoch in which an older release ended transactions has no known outcome', () => {
  const state = transact({ ...NEW_STATE, status: CompleteAbort }, 0, 'committed')
  expect([outcomeInEpoch(state, 0), outcomeInEpoch(transact(state, 1, 'committed'), 1)]).toEqual([
    'forgotten',
    'committed',
  ])
})
