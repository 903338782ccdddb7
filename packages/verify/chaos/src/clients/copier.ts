import type { ConsumedRecord } from '@millrace/client'
import { COPIES_TOPIC, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { CLOSE, type Role, untilStopped } from './role.ts'
import { begin, runInLedger, send, transactional } from './transfers.ts'
import { decodeValue } from './values.ts'

/** The group of all copiers. */
export const COPIERS = 'copiers'
/** The mean time between restarts of a copier. */
const LIFE_MS = 60_000

/**
 * Copies committed transfers into another topic as a member of a group, and commits its offsets in the same transactions. So the copy has each of them once.
 */
export async function copy(role: Role): Promise<void> {
  const { names, draw, signal } = role
  let count = 0
  await untilStopped(role, async () => {
    const client = role.connect()
    const producer = client.producer(transactional(role))
    const consumer = client.consumer({
      group: names.real(COPIERS),
      topics: [names.real(TRANSFERS_TOPIC)],
      commit: 'manual',
      signal: AbortSignal.any([signal, AbortSignal.timeout(draw.around(LIFE_MS))]),
    })
    try {
      for await (const batch of consumer.batches()) {
        const transaction = begin(role, count++)
        await runInLedger(role, { producer, transaction, topic: COPIES_TOPIC }, async (open) => {
          open.commitOffsets(consumer)
          await send(role, open, { transaction, writes: batch.map(copyOf) })
        })
      }
    } finally {
      // After an error this client knows neither the outcome of its transaction nor the committed offsets. A new one fetches them.
      await client.close(CLOSE)
    }
  })
}

function copyOf({ partition, value }: ConsumedRecord) {
  return { topic: COPIES_TOPIC, partition, value: decodeValue(value), offset: -1 }
}
