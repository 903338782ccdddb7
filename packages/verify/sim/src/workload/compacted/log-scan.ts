import { Violation } from '@millrace/history-checker'
import { ErrorCode } from '@millrace/base'
import { FetchApi } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { fetchFrom } from '../fetch-request.ts'
import { openBatch } from '../fetched.ts'
import { committedBatches } from '../transactions/committed-reads.ts'
import { sendRequest, sleep } from '../transactions/transactional-producer.ts'
import type { FoundValue } from './latest-values.ts'

/** The range of Fetch versions that carry leader epochs, support all codecs and still identify topics by name. */
const FETCH_VERSIONS = [10, 12] as const
const READ_COMMITTED = 1
const RETRY_US = 50_000

/** A committed record of a keyed topic. */
export interface KeyedRecord extends FoundValue {
  readonly key: string
}

/**
 * Reads all committed records of a partition, with their keys. Returns null if the read is inconclusive: the log start
 * offset moved, the leader changed, or a transaction is still open. An empty response before the log end is a
 * violation.
 *
 * The read continues at least to `minEnd`, because a new leader's high watermark may not yet cover the last committed
 * records (KIP-207).
 */
export async function scanLog(
  client: SimClient,
  view: PartitionView,
  minEnd: () => number,
): Promise<readonly KeyedRecord[] | null> {
  const { leader, epoch } = view
  const maxBytes = client.draw.pick([1, 200, 100_000])
  const found: KeyedRecord[] = []
  for (let from = 0; ;) {
    const connection = client.connectionTo(leader)
    const request = fetchFrom(view, from, { epoch, maxBytes, isolationLevel: READ_COMMITTED })
    const response = connection && (await sendRequest(connection, FetchApi, FETCH_VERSIONS, request))
    const answer = response?.responses[0]?.partitions[0]
    if (answer?.errorCode !== ErrorCode.NONE) return null
    const { committed, records, next } = committedBatches(answer, from)
    for (const batch of committed) found.push(...readKeyed(batch, from))
    const { lastStableOffset, highWatermark } = answer
    if (next >= highWatermark && next >= minEnd()) return found
    if (next < highWatermark && next >= lastStableOffset) return null
    if (next >= highWatermark) await sleep(client, RETRY_US)
    else if (records === 0)
      throw new Violation(
        'useless-fetch',
        `a fetch from offset ${from} returned no records, but the last stable offset is ${lastStableOffset}`,
      )
    from = next
  }
}

function readKeyed(batch: Uint8Array, from: number): readonly KeyedRecord[] {
  const reader = openBatch(batch)
  if (typeof reader === 'string') throw new Violation('unreadable-batch', `after offset ${from}: ${reader}`)
  const found: KeyedRecord[] = []
  while (reader.next()) {
    const value = reader.value === null ? null : textOf(reader.value)
    if (reader.offset >= from)
      found.push({ key: textOf(reader.key ?? new Uint8Array(0)), value, offset: reader.offset })
  }
  return found
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString().trimEnd()
}
