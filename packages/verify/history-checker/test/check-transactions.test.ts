import { describe, expect, test } from 'vitest'
import { checkTransactions } from '../src/check-transactions.ts'
import { COPIES_TOPIC, type FinalLog, Ledger, TRANSFERS_TOPIC } from '../src/ledger.ts'
import type { TransactionOutcome } from '../src/operation.ts'

const FIRST = 'p:0/0=-5'
const SECOND = 'p:0/1=5'

function log(partition: number, values: readonly string[], topic = TRANSFERS_TOPIC): FinalLog {
  const placed = values.map((value, offset) => ({ value, offset }))
  return { topic, partition, values: placed, lastStableOffset: 9, highWatermark: 9 }
}

/** Builds a ledger with one transfer between two accounts, whose final logs are `first` and `second`. */
function ledger(outcome: TransactionOutcome, first: readonly string[], second: readonly string[]): Ledger {
  const made = new Ledger()
  const transaction = made.begin('id', 'p:0', 0)
  transaction.outcome = outcome
  const write = { topic: TRANSFERS_TOPIC, offset: 0 }
  transaction.writes.push({ ...write, partition: 0, value: FIRST }, { ...write, partition: 1, value: SECOND })
  made.finalLogs = [log(0, first), log(1, second)]
  return made
}

describe('the checks of transactions', () => {
  test('accept a visible committed transaction, an invisible aborted one, and both after an unknown end', () => {
    const good = [
      ...(['committed', 'unknown'] as const).map((outcome) => ledger(outcome, [FIRST], [SECOND])),
      ...(['aborted', 'open', 'unknown'] as const).map((outcome) => ledger(outcome, [], [])),
    ]
    for (const valid of good) expect(() => checkTransactions(valid)).not.toThrow()
  })

  test.each([
    ['committed', [FIRST], [], 'committed-lost'],
    ['aborted', [FIRST], [], 'aborted-read'],
    ['open', [], [SECOND], 'aborted-read'],
    ['unknown', [FIRST], [], 'torn-transaction'],
    ['committed', [FIRST, FIRST], [SECOND], 'duplicate'],
    ['committed', [FIRST, 'q:0/0=1'], [SECOND], 'phantom'],
  ] as const)('find what is wrong with a transaction (%s, %j, %j): %s', (outcome, first, second, invariant) => {
    expect(() => checkTransactions(ledger(outcome, first, second))).toThrow(invariant)
  })

  test('find a reader that has seen more or less than is there in the end', () => {
    const read = { client: 'reader', topic: TRANSFERS_TOPIC, partition: 0, from: 0, next: 1 }
    const good = ledger('committed', [FIRST], [SECOND])
    good.reads.push({ ...read, values: [{ value: FIRST, offset: 0 }] })
    checkTransactions(good)
    good.reads.push({ ...read, values: [] })
    expect(() => checkTransactions(good)).toThrow('committed-changed')
  })

  test('find a copy that lacks a record, and a partition in which a transaction is still open', () => {
    const copied = ledger('committed', [FIRST], [SECOND])
    copied.copiedUpTo = [1, -1]
    expect(() => checkTransactions(copied)).toThrow('copy-differs')
    const open = ledger('open', [], [])
    open.finalLogs = [{ ...log(0, [], COPIES_TOPIC), lastStableOffset: 3 }]
    expect(() => checkTransactions(open)).toThrow('stable-offset')
  })
})
