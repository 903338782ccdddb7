import type { ConsumedRecord } from '@millrace/client'
import { COPIES_TOPIC, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { CLOSE, type ClientContext, untilStopped } from './client-context.ts'
import { begin, runInLedger, send, transactional } from './transfers.ts'
import { decodeValue } from './values.ts'

/** The consumer group that the copiers share. */
export const COPIERS = 'copiers'
/** The mean time between restarts of a copier. */
const LIFETIME_MS = 60_000

/**
 * Copies committed transfers to another topic exactly once, by committing the group's offsets in the same transactions.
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
      // Start over with a new client. After an error, this client knows neither its transaction's outcome nor the
      // committed offsets.
      await client.close(CLOSE)
    }
  })
}

function toCopy({ partition, value }: ConsumedRecord) {
  return { topic: COPIES_TOPIC, partition, value: decodeValue(value), offset: -1 }
}
