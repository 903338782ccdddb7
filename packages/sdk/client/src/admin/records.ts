import { ErrorCode, isRetriable, partitionKey, ZERO_UUID } from '@millrace/base'
import { DeleteRecordsApi, DescribeProducersApi, ProduceApi, WriteTxnMarkersApi } from '@millrace/protocol'
import { withMaxVersion } from '../cluster/api-versions.ts'
import { type ErrorFields, checkResponse } from '../cluster/check-response.ts'
import type { Connection } from '../cluster/connection.ts'
import { EARLIEST, type FoundOffset, LATEST, listOffsets, listAvailableOffsets } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import { byTopic, indexResults, type TopicPartition } from '../records/topic-partition.ts'
import { type AdminCall, offsetOptions } from './calls.ts'
import { captureOutcome, type Outcome, perBroker, toChangeOutcome, unwrapOne } from './outcomes.ts'
import { formatPartition } from './partitions.ts'
import { describeTopics } from './topics.ts'

const OFFSET_SPECS = {
  earliest: EARLIEST,
  latest: LATEST,
  'last-stable': LATEST,
  'log-end': LATEST,
  'max-timestamp': -3,
  'earliest-local': -4,
  'latest-tiered': -5,
  'earliest-pending-upload': -6,
}

/**
 * Which offset of a partition to look up:
 * - `earliest`: the log start offset.
 * - `latest`: the high watermark.
 * - `last-stable`: the last stable offset.
 * - `log-end`: the leader's log end offset.
 * - `max-timestamp`: the record with the highest timestamp.
 * - `earliest-local`: the local log start offset.
 * - `latest-tiered`: the last offset in tiered storage.
 * - `earliest-pending-upload`: the first offset that is not uploaded yet.
 * - `{ timestamp }`: the first record at or after this time, in milliseconds since the Unix epoch.
 */
export type OffsetSpec = keyof typeof OFFSET_SPECS | { readonly timestamp: number }

/**
 * The records to delete from a partition. `before` is the first offset to keep, or -1 to delete all committed records.
 */
export interface RecordDeletion extends TopicPartition {
  readonly before: number
}

/** An idempotent or transactional producer that wrote to a partition recently. */
export interface PartitionProducer {
  readonly producerId: number
  readonly producerEpoch: number
  readonly lastSequence: number
  /** The timestamp of the producer's last record, in milliseconds since the Unix epoch, or -1 if unknown. */
  readonly lastTimestamp: number
  readonly coordinatorEpoch: number
  /** The first offset of the producer's open transaction in this partition, or null if no transaction is open. */
  readonly transactionStart: number | null
}

/** A producer's open transaction in one partition. The producer fields are those that `admin.producers` returns. */
export interface OpenTransaction extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
}

/**
 * Looks up an offset in each partition. The result is null if the partition is missing, has no leader, or has no
 * matching record.
 */
export async function partitionOffsets(
  call: AdminCall,
  partitions: readonly TopicPartition[],
  at: OffsetSpec,
  list = listAvailableOffsets,
): Promise<readonly (number | null)[]> {
  const timestamp = typeof at === 'string' ? OFFSET_SPECS[at] : at.timestamp
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, timestamp }))
  const options = { ...offsetOptions(call), committedOnly: at === 'last-stable', isLogEnd: at === 'log-end' }
  const found = await list(call.cluster, queries, options)
  return found.map((entry) => (entry === null || entry.offset < 0 ? null : entry.offset))
}

/**
 * Looks up an offset in every partition of a topic, waiting for missing leaders. The result is indexed by partition,
 * with null where no record matches.
 */
export async function topicOffsets(
  call: AdminCall,
  topic: string,
  at: OffsetSpec,
): Promise<readonly (number | null)[]> {
  const { partitions } = unwrapOne(await describeTopics(call, [topic]))
  const all = partitions.map(({ partition }) => ({ topic, partition }))
  return partitionOffsets(call, all, at, listOffsets)
}

export async function offsets(
  call: AdminCall,
  topicPartition: TopicPartition,
): Promise<{ readonly earliest: number; readonly latest: number }> {
  const queries = [EARLIEST, LATEST].map((timestamp) => ({ ...topicPartition, timestamp }))
  const [earliest, latest] = await listOffsets(call.cluster, queries, offsetOptions(call))
  return { earliest: earliest?.offset ?? -1, latest: latest?.offset ?? -1 }
}

/** Finds the first record at or after a timestamp in each partition of a topic. An entry is null if there is none. */
export async function offsetsAt(
  call: AdminCall,
  topic: string,
  timestamp: number,
): Promise<readonly (FoundOffset | null)[]> {
  const { partitions } = await call.cluster.topicWith(Number.POSITIVE_INFINITY, topic, call.retryPolicy.signal)
  const queries = partitions.map(({ partition }) => ({ topic, partition, timestamp }))
  const found = await listOffsets(call.cluster, queries, offsetOptions(call))
  return found.map((entry) => (entry.offset < 0 ? null : entry))
}

/** Deletes records at the leaders. Resolves with the new log start offsets. */
export function deleteRecords(
  call: AdminCall,
  deletions: readonly RecordDeletion[],
): Promise<readonly Outcome<number>[]> {
  return sendToLeaders(call, 'deletion of records', deletions, async (connection, requested) => {
    const { topics } = await connection.send(DeleteRecordsApi, {
      topics: byTopic(requested).map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition, before }) => ({ partitionIndex: partition, offset: before })),
      })),
      timeoutMs: call.requestTimeoutMs,
    })
    return toOutcomes(requested, topics, ({ lowWatermark }) => lowWatermark).map(explainRefusal)
  })
}

/** Adds an explanation to a POLICY_VIOLATION error, because DeleteRecords responses have no message field. */
function explainRefusal(outcome: Outcome<number>): Outcome<number> {
  if (!(outcome instanceof KafkaError) || outcome.code !== ErrorCode.POLICY_VIOLATION) return outcome
  const fix =
    'Records cannot be deleted from a topic with delete.protection=true or cleanup.policy=compact, or from a mirror topic. Check its settings: millrace topic describe NAME.'
  return Object.assign(outcome, { fix })
}

/** The Produce API, limited to version 12. Later versions identify topics by ID instead of by name. */
const ProduceByNameApi = withMaxVersion(12, ProduceApi)

/** Writes a batch unchanged. Resolves with its base offset once all in-sync replicas have the batch. */
export function writeBatch(
  call: AdminCall,
  topicPartition: TopicPartition,
  batch: Uint8Array,
): Promise<readonly Outcome<number>[]> {
  return sendToLeaders(call, 'batch', [topicPartition], async (connection) => {
    const { responses } = await connection.send(ProduceByNameApi, {
      transactionalId: null,
      acks: -1,
      timeoutMs: call.requestTimeoutMs,
      topicData: [
        {
          name: topicPartition.topic,
          topicId: ZERO_UUID,
          partitionData: [{ index: topicPartition.partition, records: batch }],
        },
      ],
    })
    const result = responses[0]?.partitionResponses[0]
    return [
      captureOutcome(() => {
        checkResponse(result, formatPartition(topicPartition))
        return result?.baseOffset ?? -1
      }),
    ]
  })
}

/** Fetches the producers of each partition from its leader. */
export function producers(
  call: AdminCall,
  partitions: readonly TopicPartition[],
): Promise<readonly Outcome<readonly PartitionProducer[]>[]> {
  return sendToLeaders(call, 'producers', partitions, async (connection, requested) => {
    const { topics } = await connection.send(DescribeProducersApi, {
      topics: byTopic(requested).map(([name, ofTopic]) => ({
        name,
        partitionIndexes: ofTopic.map(({ partition }) => partition),
      })),
    })
    return toOutcomes(requested, topics, ({ activeProducers }) =>
      activeProducers.map(({ currentTxnStartOffset, ...producer }) => ({
        ...producer,
        transactionStart: currentTxnStartOffset < 0 ? null : currentTxnStartOffset,
      })),
    )
  })
}

/** Aborts transactions directly at the partition leaders, bypassing their coordinators. */
export function abortTransactions(
  call: AdminCall,
  transactions: readonly OpenTransaction[],
): Promise<readonly Outcome<void>[]> {
  return sendToLeaders(call, 'open transactions', transactions, async (connection, requested) => {
    const { markers } = await connection.send(WriteTxnMarkersApi, {
      markers: requested.map(({ topic, partition, producerId, producerEpoch, coordinatorEpoch }) => ({
        producerId,
        producerEpoch,
        transactionResult: false,
        topics: [{ name: topic, partitionIndexes: [partition] }],
        coordinatorEpoch: Math.max(0, coordinatorEpoch),
        transactionVersion: 0,
      })),
    })
    return requested.map((transaction) => {
      const ofProducer = markers.filter(({ producerId }) => producerId === transaction.producerId)
      const results = indexResults(ofProducer.flatMap(({ topics }) => topics))
      return toChangeOutcome(results.get(partitionKey(transaction)), formatPartition(transaction))
    })
  })
}

/** Returns each requested partition's outcome: its error, or the value that `read` extracts from its result. */
function toOutcomes<P extends ErrorFields & { readonly partitionIndex: number }, R>(
  requested: readonly TopicPartition[],
  topics: readonly { readonly name: string; readonly partitions: readonly P[] }[],
  read: (result: P) => R,
): readonly Outcome<R>[] {
  const results = indexResults(topics)
  return requested.map((one) =>
    captureOutcome(() => {
      const result = results.get(partitionKey(one))
      checkResponse(result, formatPartition(one))
      return read(result as P)
    }),
  )
}

/**
 * Groups the items by partition leader, and sends one request to each leader. If a partition's leader has changed, its
 * item is retried at the new leader.
 */
function sendToLeaders<I extends TopicPartition, R>(
  call: AdminCall,
  what: string,
  items: readonly I[],
  send: (connection: Connection, requested: readonly I[]) => Promise<readonly Outcome<R>[]>,
): Promise<readonly Outcome<R>[]> {
  const { cluster, retryPolicy } = call
  /**
   * Maps each unanswered item to its topic ID at the time of sending. Requests carry only topic names, so a retry first
   * checks this ID to make sure that the topic has not been recreated.
   */
  const unanswered = new Map<I, string>()
  const sendOnce = (connection: Connection, requested: readonly I[]): Promise<readonly Outcome<R>[]> => {
    const ids = requested.map(({ topic }) => cluster.cachedTopic(topic)?.topicId ?? ZERO_UUID)
    return send(connection, requested).catch((error: unknown) => {
      for (const [at, one] of requested.entries()) unanswered.set(one, ids[at] as string)
      throw error
    })
  }
  return call.runBatch(what, items, async (open) => {
    const unknown = new Map<string, Error>()
    await Promise.all(
      byTopic(open).map(([topic, ofTopic]) => {
        const last = Math.max(...ofTopic.map(({ partition }) => partition))
        return cluster.topicWith(last, topic, retryPolicy.signal).catch((error: Error) => unknown.set(topic, error))
      }),
    )
    const found = new Map<I, Outcome<R>>()
    const led: I[] = []
    for (const item of open) {
      const error =
        unknown.get(item.topic) ?? recreatedError(call, item, unanswered.get(item)) ?? unavailableError(call, item)
      if (error === null) led.push(item)
      else found.set(item, error)
    }
    const outcomes = await perBroker(
      led,
      ({ topic, partition }) => cluster.leader(topic, partition),
      (leader, requested) => call.connection(leader).then((connection) => sendOnce(connection, requested)),
    )
    for (const [at, item] of led.entries()) found.set(item, outcomes[at] as Outcome<R>)
    const moved = open.filter((item) => isRetriable(found.get(item))).map(({ topic }) => topic)
    if (moved.length > 0) await cluster.refresh([...new Set(moved)]).catch(() => undefined)
    return open.map((item) => found.get(item) as Outcome<R>)
  })
}

/** Returns an error if the topic was deleted and recreated. `topicId` is its earlier ID. */
function recreatedError(
  { cluster }: AdminCall,
  topicPartition: TopicPartition,
  topicId = ZERO_UUID,
): KafkaError | null {
  if (!cluster.isRecreated({ topic: topicPartition.topic, topicId })) return null
  const why = 'the topic was deleted and recreated, so the request was not retried'
  return Object.assign(new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, formatPartition(topicPartition), why), {
    retriable: false,
  })
}

/** Returns the error that prevents a request to a partition of a known topic, or null if the partition has a leader. */
function unavailableError({ cluster }: AdminCall, { topic, partition }: TopicPartition): KafkaError | null {
  const count = cluster.cachedTopic(topic)?.partitions.length ?? 0
  const what = `topic ${topic} partition ${partition}`
  if (partition >= 0 && partition < count)
    return cluster.leader(topic, partition) >= 0 ? null : new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, what)
  const error = new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, `the topic has partitions 0 to ${count - 1}`)
  return Object.assign(error, { retriable: false })
}
