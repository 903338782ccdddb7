import { ErrorCode, type Logger } from '@millrace/base'
import { expect, it } from 'vitest'
import { type HeldPartition, LongTransactions } from '../../src/transactions/long-transactions.ts'

const PROPERTIES = new Map([['transaction.max.timeout.ms', '60000']])

it('a transaction that holds back readers for long is reported once', () => {
  let seconds = 0
  const warned: unknown[] = []
  const ignore = (): void => {}
  const log: Logger = {
    debug: ignore,
    info: ignore,
    warn: (fields, event) => void warned.push({ ...fields, event }),
    error: ignore,
    child: () => log,
  }
  const clock = { monotonicUs: () => seconds * 1_000_000, wallMs: () => seconds * 1000 }
  const long = new LongTransactions({ log, clock })
  let firstOpenOffset = 7
  let leaderError: ErrorCode = ErrorCode.NONE
  const producer = { producerEpoch: 0, lastSequence: 0, lastTimestamp: 0, coordinatorEpoch: 0, batches: [] }
  const partition: HeldPartition = {
    topic: 'orders',
    partition: 1,
    producers: {
      get firstOpenOffset() {
        return firstOpenOffset
      },
      all: () => [
        { ...producer, producerId: 3, txnStartOffset: -1 },
        { ...producer, producerId: 4, txnStartOffset: firstOpenOffset },
      ],
    },
    leaderError: () => leaderError,
  }
  const checkAt = (time: number): unknown[] => {
    seconds = time
    long.check([partition], PROPERTIES)
    return warned.splice(0)
  }
  expect([0, 15, 29].flatMap(checkAt)).toEqual([])
  expect(checkAt(30)).toEqual([
    {
      topic: 'orders',
      partition: 1,
      producerId: 4,
      firstOffset: 7,
      openForSeconds: 30,
      event: expect.stringContaining('millrace transaction describe --topic orders:1'),
    },
  ])
  expect(checkAt(100)).toEqual([])
  // The next transaction's age is measured from its own start.
  firstOpenOffset = 9
  expect([101, 130].flatMap(checkAt)).toEqual([])
  expect(checkAt(131)).toMatchObject([{ firstOffset: 9 }])
  firstOpenOffset = 11
  expect(checkAt(132)).toEqual([])
  // Only the leader reports long transactions.
  leaderError = ErrorCode.NOT_LEADER_OR_FOLLOWER
  expect([140, 500].flatMap(checkAt)).toEqual([])
})
