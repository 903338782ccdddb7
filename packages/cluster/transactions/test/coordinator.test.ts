import { type CoordinatorRecord, ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type TransactionState,
} from '../src/coordinator/transaction-record.ts'
import type { ProducerIdentity } from '../src/index.ts'
import { Coordinator, ORDERS, SECOND } from './coordinator.ts'

const { NONE, CONCURRENT_TRANSACTIONS, INVALID_PRODUCER_ID_MAPPING, INVALID_TXN_STATE, PRODUCER_FENCED } = ErrorCode
const LAST_EPOCH = 32_766

/** Creates a coordinator whose log has a producer at the highest possible epoch. */
function usedUp(): { readonly coordinator: Coordinator; readonly last: ProducerIdentity } {
  const coordinator = new Coordinator()
  const { producerId } = coordinator.init()
  const state = { ...decodedState(coordinator), producerEpoch: LAST_EPOCH }
  coordinator.log.set('billing', encodeTransactionRecord({ transactionalId: coordinator.transactionalId, state }))
  coordinator.failOver()
  return { coordinator, last: { producerId, producerEpoch: LAST_EPOCH } }
}

function decodedState({ log }: Coordinator): TransactionState {
  const [{ key, value }] = [...log.values()] as [CoordinatorRecord]
  log.clear()
  return decodeTransactionRecord(key, value)?.state as TransactionState
}

describe('a transactional id', () => {
  test('gets a producer id, commits, and goes on with the next epoch', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    expect(producer).toEqual({ error: NONE, producerId: 4000, producerEpoch: 0 })
    expect(coordinator.add(producer)).toBe(NONE)
    expect(coordinator.end(producer, true)).toEqual({ error: NONE, producerId: 4000, producerEpoch: 1 })
    expect(coordinator.state).toBe('PrepareCommit')
    expect(coordinator.writeMarkers()).toEqual([
      {
        transactionalId: 'billing',
        producerId: 4000,
        producerEpoch: 1,
        commit: true,
        raisedEpoch: true,
        partitions: ORDERS,
      },
    ])
    expect(coordinator.state).toBe('CompleteCommit')
  })

  test('shows when its last transaction began until the next producer starts', () => {
    const coordinator = new Coordinator()
    const startMs = (): number | undefined => coordinator.machine.transaction(coordinator.transactionalId)?.startMs
    const producer = coordinator.init()
    expect(startMs()).toBe(-1)
    const beganMs = coordinator.nowMs
    coordinator.add(producer)
    coordinator.tick(SECOND)
    const next = coordinator.end(producer, true)
    coordinator.writeMarkers()
    expect([coordinator.state, startMs()]).toEqual(['CompleteCommit', beganMs])
    coordinator.init(next)
    expect(startMs()).toBe(-1)
  })

  test('keeps its epoch with an old client, and gives a repeated EndTxn the same response', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer, ORDERS, false)
    expect(coordinator.end(producer, true, false)).toEqual(producer)
    expect(coordinator.end(producer, true, false).error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    expect(coordinator.end(producer, true, false)).toEqual(producer)
    expect(coordinator.end(producer, false, false).error).toBe(INVALID_TXN_STATE)
    expect(coordinator.add(producer, ORDERS, false)).toBe(NONE)
  })

  test('gives a repeated commit the same response, even after a coordinator change', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer)
    const next = coordinator.end(producer, true)
    expect(coordinator.end(producer, true).error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.failOver()
    coordinator.writeMarkers()
    expect(coordinator.end(producer, true)).toEqual(next)
    expect(coordinator.end(producer, false).error).toBe(INVALID_TXN_STATE)
  })

  test('does not end its next transaction when the previous commit arrives late', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer)
    const next = coordinator.end(producer, true)
    coordinator.writeMarkers()
    coordinator.add(next)
    expect(coordinator.end(producer, true).error).toBe(PRODUCER_FENCED)
    expect(coordinator.state).toBe('Ongoing')
    expect(coordinator.end(next, false).error).toBe(NONE)
    expect(coordinator.writeMarkers()[0]?.commit).toBe(false)
  })

  test('may abort a transaction that the broker has not seen, but not commit it', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    expect(coordinator.end(producer, true).error).toBe(INVALID_TXN_STATE)
    const next = coordinator.end(producer, false)
    expect(next).toMatchObject({ error: NONE, producerEpoch: 1 })
    expect(coordinator.state).toBe('CompleteAbort')
    expect(coordinator.markers).toEqual([])
    expect(coordinator.end(producer, false)).toEqual(next)
  })

  test('fences the previous instance, and aborts its transaction', () => {
    const coordinator = new Coordinator()
    const old = coordinator.init()
    coordinator.add(old)
    expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.markers).toMatchObject([{ commit: false, producerEpoch: 1 }])
    expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    for (const commit of [true, false]) expect(coordinator.end(old, commit).error).toBe(PRODUCER_FENCED)
    const young = coordinator.init()
    expect(young).toEqual({ error: NONE, producerId: old.producerId, producerEpoch: 2 })
    expect(coordinator.add(old)).toBe(PRODUCER_FENCED)
    expect(coordinator.init(old).error).toBe(PRODUCER_FENCED)
  })

  test.each([true, false])('needs a new id in all later epochs once it is retired (decided: %s)', (commit) => {
    const coordinator = new Coordinator()
    const old = coordinator.init()
    coordinator.add(old)
    if (commit) coordinator.end(old, true)
    expect(coordinator.retire(old)).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.writeMarkers()).toMatchObject([{ commit }])
    expect(coordinator.retire(old)).toBe(NONE)
    for (const producerEpoch of [0, 1, 2, 3]) {
      expect(coordinator.add({ ...old, producerEpoch })).not.toBe(NONE)
      expect(coordinator.end({ ...old, producerEpoch }, true).error).not.toBe(NONE)
    }
    const young = coordinator.init({ ...old, producerEpoch: 3 })
    expect(young.producerId).not.toBe(old.producerId)
    expect(coordinator.init({ ...old, producerEpoch: 2 }).error).toBe(PRODUCER_FENCED)
    expect([coordinator.retire(old), coordinator.add(young)]).toEqual([NONE, NONE])
  })

  test('raises the epoch once when a producer repeats its request for a new one', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    const next = coordinator.init(producer)
    expect(next).toMatchObject({ error: NONE, producerEpoch: 1 })
    expect(coordinator.init(producer)).toEqual(next)
    coordinator.add(next)
    expect(coordinator.init(next).error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    expect(coordinator.init(next)).toMatchObject({ error: NONE, producerEpoch: 2 })
  })

  test('gets another producer id when its epochs are used up, after a commit and after a restart', () => {
    const { coordinator, last } = usedUp()
    coordinator.add(last)
    const next = coordinator.end(last, true)
    expect(next).toEqual({ error: NONE, producerId: 4001, producerEpoch: 0 })
    expect(coordinator.end(last, true).error).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.writeMarkers()).toMatchObject([{ producerId: 4000, producerEpoch: LAST_EPOCH + 1 }])
    expect(coordinator.end(last, true)).toEqual(next)
    coordinator.add(next)
    expect(coordinator.end(last, true).error).toBe(INVALID_PRODUCER_ID_MAPPING)
  })

  test('gets another producer id when the last epoch is fenced with an open transaction', () => {
    const { coordinator, last } = usedUp()
    coordinator.add(last)
    expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    expect(coordinator.init()).toEqual({ error: NONE, producerId: 4001, producerEpoch: 1 })
  })

  test.each(['the same coordinator', 'another one'])(
    'goes on with its next producer id before the markers of the old one are written, on %s',
    (location) => {
      const { coordinator, last } = usedUp()
      coordinator.add(last)
      const next = coordinator.end(last, true)
      if (location === 'another one') coordinator.failOver()
      expect(coordinator.end(next, true).error).toBe(CONCURRENT_TRANSACTIONS)
      expect(coordinator.init(next).error).toBe(CONCURRENT_TRANSACTIONS)
      expect(coordinator.verify(next).error).toBe(CONCURRENT_TRANSACTIONS)
      const errors = coordinator.addLater(next)
      expect(errors).toEqual([])
      coordinator.writeMarkers()
      expect(errors).toEqual([NONE])
    },
  )

  test('waits for a producer id while there is none', () => {
    const coordinator = new Coordinator()
    coordinator.hasProducerIds = false
    expect(coordinator.init().error).toBe(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    expect(coordinator.written).toBe(0)
  })

  test('is refused with an invalid timeout or id', () => {
    const coordinator = new Coordinator()
    for (const timeoutMs of [0, -1, 900 * SECOND + 1])
      expect(coordinator.init(undefined, timeoutMs).error).toBe(ErrorCode.INVALID_TRANSACTION_TIMEOUT)
    expect(coordinator.init({ producerId: 5, producerEpoch: -1 }).error).toBe(ErrorCode.INVALID_REQUEST)
    const stranger = { producerId: 1, producerEpoch: 0 }
    expect(coordinator.add(stranger)).toBe(INVALID_PRODUCER_ID_MAPPING)
    expect(coordinator.end(stranger, true).error).toBe(INVALID_PRODUCER_ID_MAPPING)
    coordinator.init()
    expect(coordinator.add(stranger)).toBe(INVALID_PRODUCER_ID_MAPPING)
  })

  test('has 1 to 10,000 characters', () => {
    const errorOf = (length: number): ErrorCode => {
      const coordinator = new Coordinator('x'.repeat(length))
      return coordinator.init().error
    }
    expect([10_000, 10_001, 0].map(errorOf)).toEqual([0, ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_REQUEST])
  })
})

// Any response can be lost, and any retry can reach a different coordinator.
describe.each(['the same coordinator', 'another one'])('a producer that repeats a request at %s', (location) => {
  const moved = (coordinator: Coordinator): Coordinator => {
    if (location === 'another one') coordinator.failOver()
    return coordinator
  }

  test('gets the epoch that the first request has raised', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    const next = coordinator.init(producer)
    for (let repetition = 0; repetition < 3; repetition++) expect(moved(coordinator).init(producer)).toEqual(next)
  })

  test('gets the producer id that replaces the old one when its epochs are used up', () => {
    const { coordinator, last } = usedUp()
    const next = coordinator.init(last)
    expect(next).toMatchObject({ error: NONE, producerId: 4001, producerEpoch: 0 })
    for (let repetition = 0; repetition < 3; repetition++) expect(moved(coordinator).init(last)).toEqual(next)
  })

  test('gets the same new id after its transactional id has expired', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.tick(8 * 86_400 * SECOND)
    const next = coordinator.init(producer)
    expect(next).toMatchObject({ error: NONE, producerId: producer.producerId + 1 })
    expect(moved(coordinator).init(producer)).toEqual(next)
  })

  test.each([true, false])('can ask for its epoch instead of ending its transaction again (commit: %s)', (commit) => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer)
    const next = coordinator.end(producer, commit)
    expect(moved(coordinator).init(producer).error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    expect(moved(coordinator).init(producer)).toEqual(next)
  })

  test('does not abort its next transaction when its request for an epoch arrives late', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    const next = coordinator.init(producer)
    coordinator.add(next)
    expect(moved(coordinator).init(producer).error).toBe(PRODUCER_FENCED)
    expect(coordinator.end(next, true).error).toBe(NONE)
  })
})

describe.each([true, false])('a producer whose transaction has timed out (KIP-890: %s)', (raisesEpoch) => {
  const timedOut = (): { readonly coordinator: Coordinator; readonly producer: ProducerIdentity } => {
    const coordinator = new Coordinator()
    const { producerId, producerEpoch } = coordinator.init(undefined, 5 * SECOND)
    const producer = { producerId, producerEpoch }
    coordinator.add(producer, ORDERS, raisesEpoch)
    coordinator.tick(10 * SECOND)
    expect(coordinator.markers).toMatchObject([{ commit: false, raisedEpoch: true }])
    return { coordinator, producer }
  }

  // franz-go uses this request to recover from INVALID_PRODUCER_EPOCH (KIP-588).
  test.each([true, false])('gets the next epoch for its old one (after a change of the coordinator: %s)', (moves) => {
    const { coordinator, producer } = timedOut()
    expect(coordinator.init(producer).error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    if (moves) coordinator.failOver()
    const next = coordinator.init(producer)
    expect(next).toEqual({ error: NONE, ...producer, producerEpoch: producer.producerEpoch + 1 })
    expect(coordinator.add(next, ORDERS, raisesEpoch)).toBe(NONE)
  })

  test('stays fenced if another instance has its transactional id now', () => {
    const { coordinator, producer } = timedOut()
    coordinator.writeMarkers()
    expect(coordinator.init().error).toBe(NONE)
    coordinator.failOver()
    expect(coordinator.init(producer).error).toBe(PRODUCER_FENCED)
    expect(coordinator.end(producer, false).error).toBe(PRODUCER_FENCED)
  })
})

test('a producer that another instance has fenced gets no epoch while its transaction is being aborted', () => {
  const coordinator = new Coordinator()
  const old = coordinator.init()
  coordinator.add(old)
  expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
  expect(coordinator.init(old).error).toBe(PRODUCER_FENCED)
  coordinator.writeMarkers()
  coordinator.failOver()
  expect(coordinator.init(old).error).toBe(PRODUCER_FENCED)
})

test('a retried commit is recognized from a record written by an older release', () => {
  const coordinator = new Coordinator()
  const producer = coordinator.init()
  coordinator.add(producer)
  const next = coordinator.end(producer, true)
  coordinator.writeMarkers()
  const { replacedEpoch, ...state } = decodedState(coordinator)
  expect(replacedEpoch).toBe(producer.producerEpoch)
  coordinator.log.set('billing', encodeTransactionRecord({ transactionalId: coordinator.transactionalId, state }))
  coordinator.failOver()
  expect(coordinator.end(producer, true)).toEqual(next)
  expect(coordinator.init(producer)).toEqual(next)
})

describe('a transaction', () => {
  test('writes a record only for partitions that it does not have', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer)
    const { written } = coordinator
    coordinator.add(producer, [{ topic: 'orders', partitions: [1] }])
    expect(coordinator.written).toBe(written)
    coordinator.add(producer, [
      { topic: 'orders', partitions: [1, 2] },
      { topic: 'invoices', partitions: [0] },
    ])
    expect(coordinator.machine.transaction('billing')?.partitions).toEqual([
      { topic: 'orders', partitions: [0, 1, 2] },
      { topic: 'invoices', partitions: [0] },
    ])
  })

  test('tells a partition leader whether a partition belongs to it', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    expect(coordinator.verify(producer)).toEqual({ error: NONE, missing: ORDERS })
    coordinator.add(producer, [{ topic: 'orders', partitions: [0] }])
    expect(coordinator.verify(producer)).toEqual({ error: NONE, missing: [{ topic: 'orders', partitions: [1] }] })
    coordinator.end(producer, true)
    expect(coordinator.verify(producer)).toEqual({ error: PRODUCER_FENCED, missing: [] })
    coordinator.writeMarkers()
  })

  test('is aborted after its timeout, by the next coordinator too, and its producer can go on', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init(undefined, 30 * SECOND)
    coordinator.add(producer)
    coordinator.tick(20 * SECOND)
    expect(coordinator.state).toBe('Ongoing')
    coordinator.failOver()
    expect(coordinator.machine.nextDueMs).toBe(coordinator.nowMs + 10 * SECOND)
    coordinator.tick(10 * SECOND)
    expect(coordinator.state).toBe('PrepareAbort')
    coordinator.writeMarkers()
    expect(coordinator.end(producer, true).error).toBe(INVALID_TXN_STATE)
    expect(coordinator.end(producer, false)).toMatchObject({ error: NONE, producerEpoch: 1 })
  })

  test('has its markers requested again until they are written, and is completed once', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer)
    coordinator.end(producer, true)
    coordinator.tick(10 * SECOND)
    expect(coordinator.markers).toHaveLength(2)
    coordinator.writeMarkers()
    const { written } = coordinator
    coordinator.tick(10 * SECOND)
    expect(coordinator.written).toBe(written)
    expect(coordinator.markers).toEqual([])
  })
})

test('an id that was not used for a week is removed, and one with an open transaction stays', () => {
  const coordinator = new Coordinator()
  const producer = coordinator.init(undefined, 900 * SECOND)
  coordinator.tick(6 * 86_400 * SECOND)
  expect(coordinator.state).toBe('Empty')
  coordinator.add(producer)
  coordinator.tick(86_400 * SECOND)
  coordinator.writeMarkers()
  expect(coordinator.state).toBe('CompleteAbort')
  coordinator.tick(8 * 86_400 * SECOND)
  expect(coordinator.state).toBeUndefined()
  expect([...coordinator.log.values()]).toMatchObject([{ value: null }])
  expect(coordinator.machine.nextDueMs).toBe(Infinity)
})

test.each(['the same', 'a new'])(
  'a producer that is replaced during the abort after its timeout is fenced at %s coordinator',
  (which) => {
    const coordinator = new Coordinator()
    const old = coordinator.init(undefined, 5 * SECOND)
    coordinator.add(old)
    coordinator.tick(10 * SECOND)
    const { written } = coordinator
    for (let retry = 0; retry < 3; retry++) expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.written).toBe(written + 1)
    if (which === 'a new') coordinator.failOver()
    coordinator.writeMarkers()
    expect(coordinator.end(old, false).error).toBe(PRODUCER_FENCED)
    expect(coordinator.init(old).error).toBe(PRODUCER_FENCED)
    expect(coordinator.init().error).toBe(NONE)
  },
)
