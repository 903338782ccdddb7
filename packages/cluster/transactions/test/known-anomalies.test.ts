import { ErrorCode } from '@millrace/base'
import { crc32c } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import { encodeTransactionRecord, TransactionStatus } from '../src/coordinator/transaction-record.ts'
import { ProducerStates } from '../src/index.ts'
import { batch, marker } from './batches.ts'
import { Coordinator, ORDERS, SECOND } from './coordinator.ts'

const { NONE, CONCURRENT_TRANSACTIONS, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, PRODUCER_FENCED } = ErrorCode
const NOW = 1_000_000
const YEAR = 365 * 86_400 * SECOND

// Event sequences that have caused bugs in other brokers. Cases that need several nodes are covered by the simulator's
// random runs.

describe('a request that arrives late', () => {
  test.each([true, false])('cannot end the next transaction (commit: %s), whose own end decides', (commit) => {
    const coordinator = new Coordinator()
    const first = coordinator.init()
    coordinator.add(first)
    const second = coordinator.end(first, commit)
    coordinator.writeMarkers()
    coordinator.add(second)
    expect(coordinator.end(first, commit).error).toBe(PRODUCER_FENCED)
    expect(coordinator.end(second, !commit).error).toBe(NONE)
    expect(coordinator.writeMarkers()).toMatchObject([{ commit: !commit }])
  })

  test('of an old client is taken for the end of its next transaction, because both have the same epoch', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer, ORDERS, false)
    coordinator.end(producer, true, false)
    coordinator.writeMarkers()
    coordinator.add(producer, ORDERS, false)
    expect(coordinator.end(producer, true, false).error).toBe(NONE)
    coordinator.writeMarkers()
    expect(coordinator.end(producer, false, false).error).toBe(INVALID_TXN_STATE)
  })

  test('with records of a timed-out transaction writes nothing, and blocks no consumer', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init(undefined, 5 * SECOND)
    coordinator.add(producer)
    coordinator.tick(10 * SECOND)
    const [abort] = coordinator.writeMarkers()
    const partition = new ProducerStates()
    const { producerId, producerEpoch } = abort ?? producer
    partition.appended(marker({ producerId, producerEpoch, aborts: true }), NOW)
    const late = batch({ ...producer, transactional: true })
    expect(partition.check(late, 'transaction')).toMatchObject({ outcome: 'refused', error: INVALID_PRODUCER_EPOCH })
    expect(partition.firstOpenOffset).toBe(Infinity)
    expect(coordinator.verify(producer).error).toBe(PRODUCER_FENCED)
  })

  test('does not add a partition to a transaction that has ended', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.add(producer)
    coordinator.end(producer, true)
    coordinator.writeMarkers()
    expect(coordinator.add(producer)).toBe(PRODUCER_FENCED)
    expect(coordinator.state).toBe('CompleteCommit')
  })
})

describe('the coordinator', () => {
  test('does not end the next transaction before all markers of the last one are written', () => {
    const coordinator = new Coordinator()
    const first = coordinator.init()
    coordinator.add(first)
    const second = coordinator.end(first, true)
    expect(coordinator.end(second, true).error).toBe(CONCURRENT_TRANSACTIONS)
    coordinator.writeMarkers()
    expect(coordinator.end(second, true).error).toBe(INVALID_TXN_STATE)
  })

  test('lets a producer abort a transaction without records while the markers of its commit are being written', () => {
    const coordinator = new Coordinator()
    const first = coordinator.init()
    coordinator.add(first)
    const second = coordinator.end(first, true)
    expect(coordinator.end(second, false).error).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.writeMarkers()).toMatchObject([{ commit: true }])
    expect(coordinator.end(second, false)).toMatchObject({ error: NONE, producerEpoch: second.producerEpoch + 1 })
  })

  test('raises the epoch once for all attempts of a new instance while a transaction is being aborted', () => {
    const coordinator = new Coordinator()
    const old = coordinator.init()
    coordinator.add(old)
    for (let attempt = 0; attempt < 1_000; attempt++) expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.machine.transaction('billing')?.producerEpoch).toBe(old.producerEpoch + 1)
    expect(coordinator.end(old, true).error).toBe(PRODUCER_FENCED)
  })

  test.each([true, false])(
    "does not request the markers of an ended transaction again (epoch per transaction: %s), even if its responses wait for other ids' records",
    (raisesEpoch) => {
      const coordinator = new Coordinator()
      const producer = coordinator.init()
      coordinator.add(producer, ORDERS, raisesEpoch)
      const next = coordinator.end(producer, true, raisesEpoch)
      coordinator.nowMs += 10 * SECOND
      const { responses } = coordinator.machine.tick(coordinator.nowMs)
      expect(responses).toHaveLength(1)
      coordinator.writeMarkers()
      coordinator.add(next, ORDERS, raisesEpoch)
      for (const { reply, response } of responses) reply(response)
      expect(coordinator.markers).toEqual([])
      expect(coordinator.state).toBe('Ongoing')
    },
  )

  test('completes a transaction once when its markers are reported twice, and leaves the next one open', () => {
    const coordinator = new Coordinator()
    const first = coordinator.init()
    coordinator.add(first)
    const second = coordinator.end(first, true)
    const twice = [...coordinator.markers, ...coordinator.markers]
    coordinator.writeMarkers()
    coordinator.add(second)
    const { written } = coordinator
    coordinator.markers = twice
    coordinator.writeMarkers()
    expect(coordinator.written).toBe(written)
    expect(coordinator.state).toBe('Ongoing')
  })

  test('ends a transaction after its timeout although its producer has written nothing', () => {
    const coordinator = new Coordinator()
    coordinator.add(coordinator.init(undefined, 5 * SECOND))
    coordinator.tick(10 * SECOND)
    expect(coordinator.writeMarkers()).toMatchObject([{ commit: false, partitions: ORDERS }])
    expect(coordinator.state).toBe('CompleteAbort')
  })

  test('on another broker aborts what has timed out in the meantime', () => {
    const coordinator = new Coordinator()
    coordinator.add(coordinator.init(undefined, 5 * SECOND))
    coordinator.nowMs += 60 * SECOND
    coordinator.failOver()
    coordinator.tick(10 * SECOND)
    coordinator.writeMarkers()
    expect(coordinator.state).toBe('CompleteAbort')
  })

  test('on another broker, whose clock is an hour behind, aborts after the timeout and not an hour later', () => {
    const coordinator = new Coordinator()
    coordinator.add(coordinator.init(undefined, 15 * SECOND))
    coordinator.nowMs -= 3_600 * SECOND
    coordinator.failOver()
    coordinator.tick(10 * SECOND)
    expect(coordinator.state).toBe('Ongoing')
    coordinator.tick(10 * SECOND)
    coordinator.writeMarkers()
    expect(coordinator.state).toBe('CompleteAbort')
  })

  test.each([55, 120, 3_600])(
    'on another broker, whose clock is %i s ahead, gives a transaction its whole timeout',
    (ahead) => {
      const coordinator = new Coordinator()
      coordinator.add(coordinator.init())
      coordinator.nowMs += ahead * SECOND
      coordinator.failOver()
      coordinator.tick(50 * SECOND)
      expect(coordinator.state).toBe('Ongoing')
      coordinator.tick(10 * SECOND)
      expect(coordinator.state).toBe('PrepareAbort')
    },
  )

  test('ends each transaction after its timeout, however often the coordinator changes', () => {
    const coordinator = new Coordinator()
    for (let round = 0; round < 2; round++) {
      const producer = coordinator.init()
      for (let partition = 0; partition < 6; partition++) {
        expect(coordinator.add(producer, [{ topic: 'orders', partitions: [partition] }])).toBe(ErrorCode.NONE)
        coordinator.failOver()
        coordinator.tick(10 * SECOND)
      }
      coordinator.writeMarkers()
      expect(coordinator.state).toBe('CompleteAbort')
    }
  })

  test.each([YEAR, -YEAR])(
    'keeps transactions and transactional ids when its clock starts off by %i ms and is then corrected',
    (wrongMs) => {
      const coordinator = new Coordinator()
      const producer = coordinator.init()
      // Start a coordinator at the wrong time, then correct only its wall clock. `nowMs`, the clock for timeouts, stays
      // wrong, because in a real broker it adjusts only slowly.
      coordinator.nowMs += wrongMs
      coordinator.failOver()
      coordinator.wrongMs = -wrongMs
      coordinator.tick(3_600 * SECOND)
      expect(coordinator.state).toBe('Empty')
      expect(coordinator.add(producer)).toBe(ErrorCode.NONE)
      coordinator.tick(10 * SECOND)
      expect(coordinator.state).toBe('Ongoing')
      // The next coordinator starts with a correct clock.
      coordinator.nowMs = coordinator.wallMs
      coordinator.wrongMs = 0
      coordinator.failOver()
      coordinator.tick(10 * SECOND)
      expect(coordinator.state).toBe('Ongoing')
      coordinator.tick(60 * SECOND)
      coordinator.writeMarkers()
      expect(coordinator.state).toBe('CompleteAbort')
    },
  )

  test('keeps the transactions and transactional ids of a coordinator whose clock was behind until it died', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.nowMs += YEAR
    coordinator.failOver()
    coordinator.tick(3_600 * SECOND)
    expect(coordinator.add(producer)).toBe(ErrorCode.NONE)
    coordinator.nowMs += YEAR
    coordinator.failOver()
    coordinator.tick(10 * SECOND)
    expect(coordinator.state).toBe('Ongoing')
    coordinator.tick(60 * SECOND)
    coordinator.writeMarkers()
    expect(coordinator.state).toBe('CompleteAbort')
    coordinator.tick(6 * 86_400 * SECOND)
    expect(coordinator.state).toBe('CompleteAbort')
    coordinator.tick(2 * 86_400 * SECOND)
    expect(coordinator.machine.transaction(coordinator.transactionalId)).toBe(null)
  })

  test('ends a transaction after its timeout when the clock jumped ahead for a moment as it began', () => {
    const coordinator = new Coordinator()
    const producer = coordinator.init()
    coordinator.wrongMs = YEAR
    coordinator.add(producer)
    coordinator.wrongMs = 0
    coordinator.tick(50 * SECOND)
    expect(coordinator.state).toBe('Ongoing')
    coordinator.tick(10 * SECOND)
    coordinator.writeMarkers()
    expect(coordinator.state).toBe('CompleteAbort')
  })

  test.each([true, false])(
    'on another broker comes to the same outcome (commit: %s), and asks for the markers',
    (commit) => {
      const coordinator = new Coordinator()
      const producer = coordinator.init()
      coordinator.add(producer)
      coordinator.end(producer, commit)
      coordinator.failOver()
      expect(coordinator.markers).toMatchObject([{ commit, partitions: ORDERS }])
    },
  )

  test('gives a producer with the last epoch a new id, and never a negative epoch', () => {
    const coordinator = new Coordinator()
    const { producerId } = coordinator.init()
    const state = {
      producerId,
      producerEpoch: 32_766,
      timeoutMs: 60 * SECOND,
      status: TransactionStatus.Ongoing,
      partitions: ORDERS,
      lastUpdateMs: coordinator.nowMs,
      startMs: coordinator.nowMs,
      previousProducerId: -1,
      nextProducerId: -1,
      clientVersion: 2,
      nextProducerEpoch: -1,
    }
    coordinator.log.clear()
    coordinator.log.set('billing', encodeTransactionRecord({ transactionalId: 'billing', state }))
    coordinator.failOver()
    expect(coordinator.init().error).toBe(CONCURRENT_TRANSACTIONS)
    expect(coordinator.writeMarkers()).toMatchObject([{ producerId, producerEpoch: 32_767 }])
    const next = coordinator.init()
    expect(next.error).toBe(NONE)
    expect(next.producerId).not.toBe(producerId)
    expect(next.producerEpoch).toBeGreaterThanOrEqual(0)
    expect(coordinator.add(next)).toBe(NONE)
  })

  // A prepared transaction that survives the restart of its client (KIP-939) can't be tested: no released protocol
  // version has it.
})

describe('a replica', () => {
  test('that becomes leader recognizes the retry of a replicated batch, and responds with its offset', () => {
    const follower = new ProducerStates()
    follower.appended(batch({ baseOffset: 40, lastOffsetDelta: 9, transactional: true }), NOW)
    const repeated = batch({ lastOffsetDelta: 9, transactional: true })
    expect(follower.check(repeated, 'transaction')).toMatchObject({ outcome: 'duplicate', baseOffset: 40 })
  })

  test('that loses an uncommitted marker has the transaction open again, until the marker is written again', () => {
    const states = new ProducerStates()
    states.appended(batch({ baseOffset: 5, transactional: true }), NOW)
    states.appended(marker({ baseOffset: 6, producerEpoch: 1, aborts: true }), NOW)
    expect(states.firstOpenOffset).toBe(Infinity)
    expect(states.truncate(6)).toBe(true)
    expect(states.firstOpenOffset).toBe(5)
    expect(states.abortedWithin(0, 10)).toEqual([])
    const again = { producerId: 7, producerEpoch: 1, coordinatorEpoch: 4, raisedEpoch: true }
    expect(states.checkMarker(again)).toBe(NONE)
  })

  test('knows open and aborted transactions after a restart', () => {
    const states = new ProducerStates()
    states.appended(batch({ baseOffset: 0, transactional: true }), NOW)
    states.appended(marker({ baseOffset: 1, producerEpoch: 1, aborts: true }), NOW)
    states.appended(batch({ baseOffset: 2, producerId: 8, transactional: true }), NOW)
    const restarted = ProducerStates.load(states.snapshot(crc32c), 3, crc32c)
    expect(restarted.firstOpenOffset).toBe(2)
    expect(restarted.abortedWithin(0, 3)).toMatchObject([{ producerId: 7, firstOffset: 0, lastOffset: 1 }])
  })
})
