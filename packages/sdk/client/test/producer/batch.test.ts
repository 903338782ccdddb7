import { expect, it } from 'vitest'
import { ProducerBatch } from '../../src/producer/batch.ts'
import { PROCESS } from '../../src/process-world.ts'

const caller = { waiter: { sent: () => undefined, failed: () => undefined }, index: 0 }

function sealed(fill: number): Promise<[ProducerBatch, Uint8Array]> {
  const batch = new ProducerBatch({ deadline: 0, epoch: 0 }, 0, { bytes: 300_000, records: 1 })
  batch.add({ value: Buffer.alloc(200_000, fill) }, 0, caller)
  return batch.seal(PROCESS, 'none', undefined).then((bytes) => [batch, bytes])
}

it.each([
  { case: 'is reused after its only request was answered', attempts: 1, baseOffset: 0, isReused: true },
  { case: 'is not reused after a retry', attempts: 2, baseOffset: 0, isReused: false },
  { case: 'is not reused with acks=0', attempts: 1, baseOffset: -1, isReused: false },
])('the memory of a large batch $case', async ({ attempts, baseOffset, isReused }) => {
  const [batch, bytes] = await sealed(1)
  for (let attempt = 0; attempt < attempts; attempt++) batch.attempted()
  batch.complete('t', 0, { baseOffset, logAppendTimeMs: -1 })
  await sealed(2)
  expect(bytes[100_000]).toBe(isReused ? 2 : 1)
})
