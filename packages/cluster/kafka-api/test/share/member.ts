import type { Acknowledgement } from '@millrace/broker'
import { ShareAcknowledgeApi, ShareFetchApi } from '@millrace/protocol'
import type {
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  ShareFetchRequest,
  ShareFetchResponse,
} from '@millrace/protocol'
import { idOf } from '../fake-image.ts'
import type { FakeSharePartition } from '../fake-share-partitions.ts'
import { type Harness, harness, type HarnessOptions, type TestClient } from '../harness.ts'

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4]
export const TOPIC_ID = idOf('jobs')

/** The partitions of the topic `jobs` that a request names, with their acknowledgements. */
export type Named = Readonly<Record<number, readonly Required<Acknowledgement>[]>>

export function ack(firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]): Required<Acknowledgement> {
  return { firstOffset, lastOffset, acknowledgeTypes, isUncounted: false }
}

export interface Scene extends Harness {
  /** The two partitions of the topic `jobs`, for the group `workers`. */
  readonly first: FakeSharePartition
  readonly second: FakeSharePartition
  readonly member: (id: string) => Member
}

export function scene(options: HarnessOptions = {}): Scene {
  const made = harness(options)
  made.broker.topic('jobs', 2)
  const of = (partition: number): FakeSharePartition =>
    made.broker.sharePartitions.of({ groupId: 'workers', topicId: TOPIC_ID, partition })
  return { ...made, first: of(0), second: of(1), member: (id) => new Member(made.connect(), id) }
}

/**
 * A member of the share group `workers`. It advances the session epoch automatically, unless the test sets the epoch in
 * a request.
 */
export class Member {
  readonly client: TestClient
  private readonly id: string
  private epoch = 0

  constructor(client: TestClient, id: string) {
    this.client = client
    this.id = id
  }

  fetch(named: Named = {}, change: Partial<ShareFetchRequest> = {}, version = 2): ShareFetchResponse {
    return this.client.ask(ShareFetchApi, version, this.fetchRequest(named, change))
  }

  /** Sends a ShareFetch with a maximum wait of five seconds, and returns without reading the response. */
  poll(named: Named = {}, change: Partial<ShareFetchRequest> = {}): void {
    this.client.send(ShareFetchApi, 2, this.fetchRequest(named, { maxWaitMs: 5000, ...change }))
  }

  acknowledge(named: Named, change: Partial<ShareAcknowledgeRequest> = {}, version = 2): ShareAcknowledgeResponse {
    return this.client.ask(ShareAcknowledgeApi, version, this.request(named, change))
  }

  /** The responses that have arrived. */
  received(): ShareFetchResponse[] {
    return this.client.receive().map(({ value }) => value as ShareFetchResponse)
  }

  request(named: Named, change: Partial<ShareAcknowledgeRequest> = {}): ShareAcknowledgeRequest {
    const partitions = Object.entries(named).map(([index, acknowledgementBatches]) => ({
      partitionIndex: Number(index),
      acknowledgementBatches,
    }))
    return {
      groupId: 'workers',
      memberId: this.id,
      shareSessionEpoch: change.shareSessionEpoch ?? this.epoch++,
      isRenewAck: false,
      topics: partitions.length === 0 ? [] : [{ topicId: TOPIC_ID, partitions }],
      ...change,
    }
  }

  private fetchRequest(named: Named, change: Partial<ShareFetchRequest>): ShareFetchRequest {
    const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 50_000_000, maxRecords: 500, batchSize: 500 }
    return {
      ...limits,
      shareAcquireMode: 0,
      stopsAtLoss: false,
      forgottenTopicsData: [],
      ...this.request(named, change),
      ...change,
    }
  }
}

export function partitionsOf<P>(response: { responses: readonly { partitions: readonly P[] }[] } | undefined): P[] {
  return response?.responses.flatMap(({ partitions }) => partitions) ?? []
}

/** The acquired records of a response, as `partition:first-last`. */
export function acquired(response: ShareFetchResponse | undefined): string[] {
  return partitionsOf(response).flatMap(({ partitionIndex, acquiredRecords }) =>
    acquiredRecords.map(({ firstOffset, lastOffset }) => `${partitionIndex}:${firstOffset}-${lastOffset}`),
  )
}
