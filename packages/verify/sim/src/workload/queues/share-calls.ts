import { ErrorCode } from '@millrace/base'
import type {
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  ShareFetchRequest,
  ShareFetchResponse,
} from '@millrace/protocol'
import { isControl, splitBatches } from '@millrace/records'
import { openBatch } from '../fetched.ts'
import type { TappedConnection } from './broker-tap.ts'
import type { Job, JobLog, Jobs } from './jobs.ts'

/** The types of acknowledgements, in the order of their numbers on the wire. */
export const ACK_TYPES = ['gap', 'accept', 'release', 'reject', 'renew'] as const
export type AckType = (typeof ACK_TYPES)[number]

export type ShareRequest = ShareFetchRequest | ShareAcknowledgeRequest
export type ShareResponse = ShareFetchResponse | ShareAcknowledgeResponse

export interface Ack {
  readonly log: JobLog
  readonly offset: number
  readonly type: AckType
  readonly isUncounted?: boolean
}

/** One offset acquired through a ShareFetch response. */
export interface Delivery {
  readonly log: JobLog
  readonly offset: number
  readonly count: number
  /** The delivered job, or null if the response has only a gap or a transaction marker at this offset. */
  readonly job: Job | null
}

/** The share session of a member on a broker. */
export interface Session {
  readonly name: string
  /** Incremented whenever an event allows the broker to release the member's records without an acknowledgement. */
  generation: number
  readonly connections: Set<TappedConnection>
  /** The in-flight requests. */
  readonly calls: Set<ShareCall>
}

/** A ShareFetch or ShareAcknowledge request that a broker has read. */
export interface ShareCall {
  readonly request: ShareRequest
  readonly clientId: string
  readonly readUs: number
  readonly session: Session
  readonly generation: number
  readonly acks: readonly Ack[]
  /**
   * For each partition, an ID of this broker's leadership period at the time it read the request. If `termOf` now
   * returns a different ID, leadership has changed and the partition's locks have been released.
   */
  readonly terms: ReadonlyMap<JobLog, string>
  termOf(log: JobLog): string
}

export function parseAcks({ topics }: ShareRequest, jobs: Jobs): Ack[] {
  const acks: Ack[] = []
  for (const { topicId, partitions } of topics)
    for (const { partitionIndex, acknowledgementBatches } of partitions) {
      const log = jobs.logOf(topicId, partitionIndex)
      if (log === undefined) continue
      for (const { firstOffset, lastOffset, acknowledgeTypes, isUncounted } of acknowledgementBatches)
        for (let offset = firstOffset; offset <= lastOffset; offset++) {
          const type = acknowledgeTypes[acknowledgeTypes.length === 1 ? 0 : offset - firstOffset] as number
          acks.push({ log, offset, type: ACK_TYPES[type] as AckType, isUncounted })
        }
    }
  return acks
}

/** The result of the acknowledgements for one partition. */
export function findAckError({ errorCode, responses }: ShareResponse, log: JobLog): number {
  if (errorCode !== ErrorCode.NONE) return errorCode
  const partition = responses
    .find(({ topicId }) => topicId === log.topicId)
    ?.partitions.find(({ partitionIndex }) => partitionIndex === log.partition)
  if (partition === undefined) return ErrorCode.UNKNOWN_SERVER_ERROR
  return 'acknowledgeErrorCode' in partition ? (partition.acknowledgeErrorCode as number) : partition.errorCode
}

export function parseDeliveries({ responses }: ShareFetchResponse, jobs: Jobs): Delivery[] {
  const deliveries: Delivery[] = []
  for (const { topicId, partitions } of responses)
    for (const { partitionIndex, records, acquiredRecords } of partitions) {
      const log = jobs.logOf(topicId, partitionIndex)
      if (log === undefined || acquiredRecords.length === 0) continue
      const sent = decodeJobs(records, jobs)
      for (const { firstOffset, lastOffset, deliveryCount: count } of acquiredRecords)
        for (let offset = firstOffset; offset <= lastOffset; offset++)
          deliveries.push({ log, offset, count, job: sent.get(offset) ?? null })
    }
  return deliveries
}

function decodeJobs(records: Uint8Array | null, jobs: Jobs): ReadonlyMap<number, Job | undefined> {
  const found = new Map<number, Job | undefined>()
  for (const batch of records === null ? [] : splitBatches(records)) {
    const reader = isControl(batch, 0) ? 'a marker' : openBatch(batch)
    if (typeof reader !== 'string') while (reader.next()) found.set(reader.offset, jobs.of(reader.value))
  }
  return found
}
