import { expect, it } from 'vitest'
import type { Cluster } from '../../src/cluster/cluster.ts'
import { PartitionSequence, ProducerIdentity } from '../../src/producer/idempotence.ts'
import { PartitionQueue } from '../../src/producer/partition-queue.ts'

it.each([
  ['is due at once if records are sparse', { lingerMs: 0, inFlight: 1, isIdempotent: true }, 10],
  ['waits for the response if records are dense', { lingerMs: 0, inFlight: 3, isIdempotent: true }, Infinity],
  ['waits for the response with linger', { lingerMs: 1, inFlight: 1, isIdempotent: true }, Infinity],
  ['waits for the response without idempotence', { lingerMs: 0, inFlight: 1, isIdempotent: false }, Infinity],
])('a record that follows a batch in flight after 10 ms %s', (_, { lingerMs, inFlight, isIdempotent }, dueAt) => {
  const sequence = isIdempotent ? new PartitionSequence(new ProducerIdentity({} as Cluster)) : null
  sequence?.setProducer({ producerId: 7, producerEpoch: 0 })
  sequence?.confirm({ producerId: 7, producerEpoch: 0, baseSequence: 0 })
  const queue = new PartitionQueue('t', 0, { lingerMs, batchBytes: 1000, maxBatchBytes: 1000 }, sequence)
  const add = (now: number): void => {
    const waiter = { sent: () => undefined, failed: () => undefined }
    const record = { topic: 't', value: 'x' }
    const pending = { record, waiter, index: 0, date: 0, deadline: 1e9, epoch: 0, track: null }
    queue.open(pending, now).add(record, 0, pending)
  }
  for (let count = 0; count < inFlight; count++) add(0)
  queue.take()
  add(10)
  expect(queue.dueAt(-1)).toBe(dueAt)
})
