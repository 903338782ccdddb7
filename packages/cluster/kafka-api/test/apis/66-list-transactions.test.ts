import { ErrorCode } from '@millrace/base'
import { DescribeTransactionsApi, ListTransactionsApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { harness } from '../harness.ts'

describe('transactions', () => {
  test.each([0, 1, 2])('are an empty list in version %i, with the states of the filter that are unknown', (version) => {
    const answer = harness()
      .connect()
      .ask(ListTransactionsApi, version, {
        stateFilters: ['Ongoing', 'Sleeping'],
        producerIdFilters: [7],
        durationFilter: -1,
        transactionalIdPattern: null,
      })
    expect(answer).toMatchObject({ errorCode: 0, unknownStateFilters: ['Sleeping'], transactionStates: [] })
  })

  test('are not found by transactional id', () => {
    const answer = harness()
      .connect()
      .ask(DescribeTransactionsApi, 0, { transactionalIds: ['a', ''] })
    expect(answer.transactionStates).toMatchObject([
      { errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, transactionalId: 'a', topics: [] },
      { errorCode: ErrorCode.INVALID_REQUEST, transactionalId: '', topics: [] },
    ])
  })
})
