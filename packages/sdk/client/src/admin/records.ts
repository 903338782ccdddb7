import { ErrorCode, isRetriable, ZERO_UUID } from '@millrace/base'
import { DeleteRecordsApi, DescribeProducersApi, ProduceApi, WriteTxnMarkersApi } from '@millrace/protocol'
import { type ErrorFields, checkResponse } from '../cluster/check-response.ts'
import { type Connection, upTo } from '../cluster/connection.ts'
import { EARLIEST, type FoundOffset, LATEST, listOffsets, listOffsetsWhereLed } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import { byTopic, nameOf, type TopicPartition } from '../records/topic-partition.ts'
import { type AdminCall, offsetOptions } from './calls.ts'
import { changed, type Outcome, outcomeOf } from './outcomes.ts'
import { resultsOf, textOf } from './partitions.ts'

const PLACES = {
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
 * An offset spec: the log start offset, the high watermark, the last stable offset, the leader's log end offset, the record with the highest timestamp, the local log start offset,
 * the last offset in tiered storage, the first one that is not uploaded yet, or the first record at or after a timestamp (milliseconds since the Unix epoch).
 */
export type OffsetPlace = keyof typeof PLACES | { readonly timestamp: number }

/** `before` is the offset of the first record to keep; -1 means all committed records are deleted. */
export interface RecordDeletion extends TopicPartition {
  readonly before: number
}

/** An idempotent or transactional producer that wrote to a partition recently. */
export interface PartitionProducer {
  readonly producerId: number
  readonly producerEpoch: number
  readonly lastSequence: number
  /** In milliseconds since the Unix epoch; -1 if unknown. */
  readonly lastTimestamp: number
  readonly coordinatorEpoch: number
  /** The first offset of its open transaction in this partition; null if there is none. */
  readonly transactionStart: number | null
}

/** The open transaction of a producer in one partition: the partition, and the producer as `admin.producers` returns it. */
export interface OpenTransaction extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
}

/** Null for partitions that do not exist, have no leader, or have no such record. */
export async function partitionOffsets(
  call: AdminCall,
  partitions: readonly TopicPartition[],
  at: OffsetPlace,
): Promise<readonly (number | null)[]> {
  const timestamp = typeof at === 'string' ? PLACES[at] : at.timestamp
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, timestamp }))
  const rules = { ...offsetOptions(call), committedOnly: at === 'last-stable', isLogEnd: at === 'log-end' }
  const found = await listOffsetsWhereLed(call.cluster, queries, rules)
  return found.map((one) => (one === null || one.offset < 0 ? null : one.offset))
}

/** The start and end offsets. */
export async function offsets(
  call: AdminCall,
  place: TopicPartition,
): Promise<{ readonly earliest: number; readonly latest: number }> {
  const queries = [EARLIEST, LATEST].map((timestamp) => ({ ...place, timestamp }))
  const [earliest, latest] = await listOffsets(call.cluster, queries, offsetOptions(call))
  return { earliest: earliest?.offset ?? -1, latest: latest?.offset ?? -1 }
}

/** For each partition of a topic the first record at or after a timestamp, or null. */
export async function offsetsAt(
  call: AdminCall,
  topic: string,
  timestamp: number,
): Promise<readonly (FoundOffset | null)[]> {
  const { partitions } = await call.cluster.topicWith(Number.POSITIVE_INFINITY, topic, call.rules.signal)
  const queries = partitions.map(({ partition }) => ({ topic, partition, timestamp }))
  const found = await listOffsets(call.cluster, queries, offsetOptions(call))
  return found.map((one) => (one.offset < 0 ? null : one))
}

/** Deletes records at the leaders. Resolves with the new log start offsets. */
export function deleteRecords(
  call: AdminCall,
  deletions: readonly RecordDeletion[],
): Promise<readonly Outcome<number>[]> {
  return atLeaders(call, 'deletion of records', deletions, async (connection, asked) => {
    const { topics } = await connection.send(DeleteRecordsApi, {
      topics: byTopic(asked).map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition, before }) => ({ partitionIndex: partition, offset: before })),
      })),
      timeoutMs: call.requestTimeoutMs,
    })
    return outcomesOf(asked, topics, ({ lowWatermark }) => lowWatermark)
  })
}

/** Later versions identify topics by id. */
const ProduceByNameApi = upTo(12, ProduceApi)

/** Writes a batch unchanged. Resolves with the offset of its first record, when all in-sync replicas have it. */
export function writeBatch(
  call: AdminCall,
  place: TopicPartition,
  batch: Uint8Array,
): Promise<readonly Outcome<number>[]> {
  return atLeaders(call, 'batch', [place], async (connection) => {
    const { responses } = await connection.send(ProduceByNameApi, {
      transactionalId: null,
      acks: -1,
      timeoutMs: call.requestTimeoutMs,
      topicData: [
        { name: place.topic, topicId: ZERO_UUID, partitionData: [{ index: place.partition, records: batch }] },
      ],
    })
    const result = responses[0]?.partitionResponses[0]
    return [
      outcomeOf(() => {
        checkResponse(result, textOf(place))
        return result?.baseOffset ?? -1
      }),
    ]
  })
}

/** The producers that the leaders of these partitions know. */
export function producers(
  call: AdminCall,
  partitions: readonly TopicPartition[],
): Promise<readonly Outcome<readonly PartitionProducer[]>[]> {
  return atLeaders(call, 'producers', partitions, async (connection, asked) => {
    const { topics } = await connection.send(DescribeProducersApi, {
      topics: byTopic(asked).map(([name, ofTopic]) => ({
        name,
        partitionIndexes: ofTopic.map(({ partition }) => partition),
      })),
    })
    return outcomesOf(asked, topics, ({ activeProducers }) =>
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
  return atLeaders(call, 'open transactions', transactions, async (connection, asked) => {
    const { markers } = await connection.send(WriteTxnMarkersApi, {
      markers: asked.map(({ topic, partition, producerId, producerEpoch, coordinatorEpoch }) => ({
        producerId,
        producerEpoch,
        transactionResult: false,
        topics: [{ name: topic, partitionIndexes: [partition] }],
        coordinatorEpoch: Math.max(0, coordinatorEpoch),
        transactionVersion: 0,
      })),
    })
    return asked.map((one) => {
      const ofProducer = markers.filter(({ producerId }) => producerId === one.producerId)
      const results = resultsOf(
        ofProducer.flatMap(({ topics }) => topics),
        ({ partitionIndex }) => partitionIndex,
      )
      return changed(results.get(nameOf(one)), textOf(one))
    })
  })
}

/** For each partition what `read` takes from its result, or its error. */
function outcomesOf<P extends ErrorFields & { readonly partitionIndex: number }, R>(
  asked: readonly TopicPartition[],
  topics: readonly { readonly name: string; readonly partitions: readonly P[] }[],
  read: (result: P) => R,
): readonly Outcome<R>[] {
  const results = resultsOf(topics, ({ partitionIndex }) => partitionIndex)
  return asked.map((one) =>
    outcomeOf(() => {
      const result = results.get(nameOf(one))
      checkResponse(result, textOf(one))
      return read(result as P)
    }),
  )
}

/** Sends one request to the leader of each partition, and again to the new leader if it has changed. */
function atLeaders<I extends TopicPartition, R>(
  call: AdminCall,
  what: string,
  items: readonly I[],
  ask: (connection: Connection, asked: readonly I[]) => Promise<readonly Outcome<R>[]>,
): Promise<readonly Outcome<R>[]> {
  const { cluster, rules } = call
  /** The topic ids at the time a request got no response. Requests carry only names, so a retry could affect a recreated topic. */
  const unanswered = new Map<I, string>()
  const askOnce = (connection: Connection, asked: readonly I[]): Promise<readonly Outcome<R>[]> => {
    const ids = asked.map(({ topic }) => cluster.known(topic)?.topicId ?? ZERO_UUID)
    return ask(connection, asked).catch((error: unknown) => {
      for (const [at, one] of asked.entries()) unanswered.set(one, ids[at] as string)
      throw error
    })
  }
  return call.each(what, items, async (open) => {
    const unknown = new Map<string, Error>()
    await Promise.all(
      byTopic(open).map(([topic, ofTopic]) => {
        const last = Math.max(...ofTopic.map(({ partition }) => partition))
        return cluster.topicWith(last, topic, rules.signal).catch((error: Error) => unknown.set(topic, error))
      }),
    )
    const found = new Map<I, Outcome<R>>()
    const led: I[] = []
    for (const one of open) {
      const error = unknown.get(one.topic) ?? replaced(call, one, unanswered.get(one)) ?? missing(call, one)
      if (error === null) led.push(one)
      else found.set(one, error)
    }
    await Promise.all(
      [...Map.groupBy(led, ({ topic, partition }) => cluster.leader(topic, partition))].map(async ([leader, asked]) => {
        const outcomes = await call
          .connection(leader)
          .then((connection) => askOnce(connection, asked))
          .catch((error: Error) => asked.map(() => error))
        for (const [at, one] of asked.entries()) found.set(one, outcomes[at] as Outcome<R>)
      }),
    )
    const moved = open.filter((one) => isRetriable(found.get(one))).map(({ topic }) => topic)
    if (moved.length > 0) await cluster.refresh([...new Set(moved)]).catch(() => undefined)
    return open.map((one) => found.get(one) as Outcome<R>)
  })
}

/** An error if the topic with this id was recreated under the same name. */
function replaced({ cluster }: AdminCall, place: TopicPartition, topicId = ZERO_UUID): KafkaError | null {
  if (!cluster.isReplaced({ topic: place.topic, topicId })) return null
  const why = 'the topic was deleted and recreated, so the request was not retried'
  return Object.assign(new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, textOf(place), why), { retriable: false })
}

/** Why no request can be sent for a partition of a known topic; null if it has a leader. */
function missing({ cluster }: AdminCall, { topic, partition }: TopicPartition): KafkaError | null {
  const count = cluster.known(topic)?.partitions.length ?? 0
  const what = `topic ${topic} partition ${partition}`
  if (partition >= 0 && partition < count)
    return cluster.leader(topic, partition) >= 0 ? null : new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, what)
  const error = new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, `the topic has partitions 0 to ${count - 1}`)
  return Object.assign(error, { retriable: false })
}
