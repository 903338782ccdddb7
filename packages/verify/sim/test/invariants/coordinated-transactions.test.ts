import { encodeBatch } from '@millrace/records'
import {
  createTransactionShard,
  type InitProducerIdResult,
  type TransactionMarkers,
  type TransactionRequest,
} from '@millrace/transactions'
import { describe, expect, it } from 'vitest'
import { CoordinatedTransactions } from '../../src/invariants/coordinated-transactions.ts'

const DAY_MS = 86_400_000
const CONFIG = { maxTimeoutMs: DAY_MS, timeoutCheckMs: DAY_MS, expirationMs: DAY_MS, expirationCheckMs: DAY_MS }
const transactionalId = 'billing'
const partitions = [{ topic: 'orders', partitions: [0, 2] }]

/** A transaction coordinator that passes every log record it writes to `transactions`, the object under test. */
class Coordinator {
  readonly transactions = new CoordinatedTransactions()
  readonly markers: TransactionMarkers[] = []
  private readonly shard = createTransactionShard(CONFIG, {
    takeProducerId: () => 7,
    writeMarkers: (markers) => void this.markers.push(markers),
  })

  handle(request: TransactionRequest): void {
    const { records, responses } = this.shard.handle(request, 1)
    const written = records.map((record) => ({ ...record, timestamp: 1 }))
    if (written.length > 0) this.transactions.read(encodeBatch(written), 0)
    for (const { reply, response } of responses) reply(response)
  }
}

describe('the log of a transaction coordinator', () => {
  it('shows a transaction as complete once its markers are written, and identifies the markers', () => {
    const coordinator = new Coordinator()
    let producer = { producerId: -1, producerEpoch: -1 }
    const reply = ({ producerId, producerEpoch }: InitProducerIdResult): void => {
      producer = { producerId, producerEpoch }
    }
    coordinator.handle({ kind: 'initProducer', transactionalId, ...producer, timeoutMs: 1_000, reply })
    const added = { transactionalId, partitions, raisesEpoch: true }
    coordinator.handle({ kind: 'addPartitions', ...producer, ...added, reply: () => {} })
    const ends = { transactionalId, commit: true, raisesEpoch: true }
    coordinator.handle({ kind: 'endTransaction', ...producer, ...ends, reply })
    expect(coordinator.transactions.takeCompleted()).toEqual([])
    expect(coordinator.markers).toHaveLength(1)
    coordinator.handle({ kind: 'markersWritten', transactionalId, ...producer, reply: () => {} })
    const { producerId, producerEpoch } = coordinator.markers[0] as TransactionMarkers
    expect(coordinator.transactions.takeCompleted()).toEqual([
      { transactionalId, producerId, producerEpoch, partitions },
    ])
    expect(coordinator.transactions.takeCompleted()).toEqual([])
  })
})
