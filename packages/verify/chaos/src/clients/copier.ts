import type { ConsumedRecord } from '@millrace/client'
import { COPIES_TOPIC, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { type ClientContext, withNewClients } from './client-context.ts'
import { transact, transactional } from './transfers.ts'
import { decodeValue } from './values.ts'

/** The consumer group that the copiers share. */
export const COPIERS = 'copiers'

/**
 * Copies committed transfers to another topic exactly once, by committing the group's offsets in the same transactions.
 */
export async function copy(context: ClientContext): Promise<void> {
  const { names } = context
  let count = 0
  await withNewClients(context, async (client, signal) => {
    const producer = client.producer(transactional(context))
    const topics = [names.real(TRANSFERS_TOPIC)]
    const consumer = client.consumer({ group: names.real(COPIERS), topics, commit: 'manual', signal })
    for await (const batch of consumer.batches())
      await transact(context, { producer, number: count++, topic: COPIES_TOPIC }, (_, open) => {
        open.commitOffsets(consumer)
        return batch.map(toCopy)
      })
  })
}

function toCopy({ partition, value }: ConsumedRecord) {
  return { topic: COPIES_TOPIC, partition, value: decodeValue(value), offset: -1 }
}
