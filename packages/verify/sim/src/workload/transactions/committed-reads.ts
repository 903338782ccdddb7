import type { CommittedValue } from '@millrace/history-checker'
import { ErrorCode } from '@millrace/base'
import { FetchApi, type FetchResponse } from '@millrace/protocol'
import {
  InvalidBatch,
  isControl,
  isTransactional,
  lastOffset,
  nextOffset,
  producerId,
  readControl,
  recordCount,
  splitBatches,
} from '@millrace/records'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { fetchFrom } from '../fetch-request.ts'
import { readFetched } from '../fetched.ts'
import { sendRequest } from './transactional-producer.ts'

/**
 * The usable Fetch versions: those that return the high watermark to every client, support all codecs and use topic
 * names.
 */
const FETCH_VERSIONS = [10, 12] as const
const READ_COMMITTED = 1

export interface CommittedResponse {
  readonly values: readonly CommittedValue[]
  readonly next: number
  readonly lastStableOffset: number
  readonly highWatermark: number
}

/** Fetches committed records, starting at offset `from`. Returns null if the request fails or gets no response. */
export async function readCommitted(
  client: SimClient,
  view: PartitionView,
  from: number,
): Promise<CommittedResponse | null> {
  const connection = client.connectionTo(view.leader)
  const request = fetchFrom(view, from, { isolationLevel: READ_COMMITTED })
  const response = connection && (await sendRequest(connection, FetchApi, FETCH_VERSIONS, request))
  const answer = response?.responses[0]?.partitions[0]
  if (answer?.errorCode !== ErrorCode.NONE) {
    client.view.invalidate()
    return null
  }
  const { lastStableOffset, highWatermark } = answer
  const { committed, next } = committedBatches(answer, from)
  const values = committed.flatMap((batch) => readFetched(batch, from).values)
  return { values, next, lastStableOffset, highWatermark }
}

/** Like {@link readCommitted}, but keeps fetching if a response has only markers and aborted records. */
export async function readNextValues(
  client: SimClient,
  view: PartitionView,
  from: number,
): Promise<CommittedResponse | null> {
  for (let position = from; ;) {
    const read = await readCommitted(client, view, position)
    if (read === null || read.values.length > 0) return read
    if (read.next === position || read.next >= read.lastStableOffset) return read
    position = read.next
  }
}

/** The batches in a response that a `read_committed` consumer uses. */
interface CommittedBatches {
  readonly committed: readonly Uint8Array[]
  /** The total number of records in the response, including skipped ones. */
  readonly records: number
  /** The offset after the last batch. */
  readonly next: number
}

/**
 * Filters out aborted records as Kafka's consumers do, from each aborted transaction's first offset to its abort
 * marker.
 */
export function committedBatches(
  { records, abortedTransactions }: FetchResponse['responses'][number]['partitions'][number],
  from: number,
): CommittedBatches {
  const committed: Uint8Array[] = []
  const due = (abortedTransactions ?? []).toSorted((a, b) => a.firstOffset - b.firstOffset)
  const aborting = new Set<number>()
  let next = from
  let count = 0
  for (const batch of splitBatches(records ?? new Uint8Array(0))) {
    const producer = producerId(batch, 0)
    while (due[0] !== undefined && due[0].firstOffset <= lastOffset(batch, 0))
      aborting.add((due.shift() as (typeof due)[number]).producerId)
    if (isControl(batch, 0)) {
      if (isAbort(batch)) aborting.delete(producer)
    } else if (!isTransactional(batch, 0) || !aborting.has(producer)) committed.push(batch)
    if (nextOffset(batch, 0) > from) count += recordCount(batch, 0)
    next = Math.max(next, nextOffset(batch, 0))
  }
  return { committed, records: count, next }
}

function isAbort(batch: Uint8Array): boolean {
  try {
    return readControl(batch, 0).type === 'abort'
  } catch (error) {
    if (error instanceof InvalidBatch) return false
    throw error
  }
}
