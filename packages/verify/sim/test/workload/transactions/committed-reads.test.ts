import { ErrorCode } from '@millrace/base'
import type { FetchRequest } from '@millrace/protocol'
import { encodeBatch, encodeMarker } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { SimClient } from '../../../src/workload/client.ts'
import type { PartitionView } from '../../../src/workload/cluster-view.ts'
import { toRecords } from '../../../src/workload/produce-batch.ts'
import { readNextValues } from '../../../src/workload/transactions/committed-reads.ts'

const VIEW = { topic: 'topic', partition: 0, leader: 1 } as PartitionView
const PRODUCER = { producerId: 7, producerEpoch: 0 }

const batch = (baseOffset: number, name: string): Uint8Array =>
  encodeBatch(toRecords([{ name, padding: 0 }], 0), { ...PRODUCER, baseOffset, transactional: true })
const marker = (offset: number, type: 'abort' | 'commit'): Uint8Array =>
  encodeMarker({ ...PRODUCER, offset, type, timestamp: 0, leaderEpoch: 0, coordinatorEpoch: 0 })

const LOG = [batch(0, 'aborted'), marker(1, 'abort'), batch(2, 'committed'), marker(3, 'commit')]

/** A client whose leader returns one batch of `log` for each fetch. */
function clientOf(log: readonly Uint8Array[], lastStableOffset: number): { client: SimClient; fetched: number[] } {
  const fetched: number[] = []
  const connection = {
    version: () => 12,
    request(_api: unknown, _version: number, request: FetchRequest, answer: (response: unknown) => void): void {
      const from = request.topics[0]?.partitions[0]?.fetchOffset ?? -1
      fetched.push(from)
      const abortedTransactions = from <= 1 ? [{ producerId: PRODUCER.producerId, firstOffset: 0 }] : []
      const partition = { errorCode: ErrorCode.NONE, records: log[from] ?? null, abortedTransactions, lastStableOffset }
      answer({ responses: [{ partitions: [partition] }] })
    },
  }
  return { client: { connectionTo: () => connection } as unknown as SimClient, fetched }
}

describe('readNextValues', () => {
  it('keeps reading after responses with only aborted records or markers', async () => {
    const { client, fetched } = clientOf(LOG, 4)
    expect(await readNextValues(client, VIEW, 0)).toMatchObject({
      values: [{ value: 'committed', offset: 2 }],
      next: 3,
    })
    expect(fetched).toEqual([0, 1, 2])
  })

  it('stops at the last stable offset', async () => {
    const { client, fetched } = clientOf(LOG, 2)
    expect(await readNextValues(client, VIEW, 0)).toMatchObject({ values: [], next: 2 })
    expect(fetched).toEqual([0, 1])
  })

  it('stops at an empty response', async () => {
    const { client, fetched } = clientOf([], 4)
    expect(await readNextValues(client, VIEW, 0)).toMatchObject({ values: [], next: 0 })
    expect(fetched).toEqual([0])
  })
})
