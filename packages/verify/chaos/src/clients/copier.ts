import type { ConsumedRecord } from '@millrace/client'
import { COPIES_TOPIC, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { CLOSE, type ClientContext, untilStopped } from './client-context.ts'
import { begin, runInLedger, send, transactional } from './transfers.ts'
import { decodeValue } from './values.ts'

/** The group of all copiers. */
export const COPIERS = 'copiers'
/** The mean time between restarts of a copier. */
const LIFETIME_MS = 60_000

/**
 * Copies committed transfers into another topic as a member of a group, and commits its offsets in the same transactions. So the copy has each of them once.
 */
export async function copy(context: ClientContext): Promise<void> {
  const { names, draw, signal } = context
  let count = 0
  await untilStopped(context, async () => {
    const client = context.connect()
    const producer = client.producer(transactional(context))
    const consumer = client.consumer({
      group: names.real(COPIERS),
      topics: [names.real(TRANSFERS_TOPIC)],
      commit: 'manual',
      signal: AbortSignal.any([signal, AbortSignal.timeout(draw.around(LIFETIME_MS))]),
    })
    try {
      for await (const batch of consumer.batches()) {
        const transaction = begin(context, count++)
        await runInLedger(context, { producer, transaction, topic: COPIES_TOPIC }, async (open) => {
          open.commitOffsets(consumer)
          await send(context, open, { transaction, writes: batch.map(toCopy) })
        })
      }
    } finally {
      // After an error this client knows neither the outcome of its transaction nor the committed offsets. A new one fetches them.
      await client.close(CLOSE)
    }
  })
}

function toCopy({ partition, value }: ConsumedRecord) {
  return { topic: COPIES_TOPIC, partition, value: decodeValue(value), offset: -1 }
}
