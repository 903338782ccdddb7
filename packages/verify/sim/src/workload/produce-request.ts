import { type Operation, type ProducerSequence, Violation } from '@millrace/history-checker'
import { type Codec, ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import { ProduceApi, type ProduceRequest, type ProduceResponse } from '@millrace/protocol'
import type { SimClient } from './client.ts'
import type { PartitionView } from './cluster-view.ts'
import { encodeValues, type NewValue } from './produce-batch.ts'
import type { WireConnection } from './wire.ts'

/** The first version of Produce that allows zstd. */
const ZSTD_SINCE = 7

/** A batch of new values, and its operation in the history. */
export interface Batch {
  readonly operation: Operation
  readonly bytes: Uint8Array
}

export interface ProduceOptions {
  readonly acks: 0 | 1 | -1
  readonly codecs: readonly Codec[]
  readonly timeoutMs: number
}

/** The response for one partition. */
export type Produced = ProduceResponse['responses'][number]['partitionResponses'][number]

/** Creates values that are unique to this producer, numbered from `first`. */
export function drawValues({ name, draw, context }: SimClient, first: number): readonly NewValue[] {
  const { batchRecords, paddedPercent, paddedBytes } = context.rates
  return Array.from({ length: draw.between(1, batchRecords) }, (_, at) => ({
    name: `${name}:${first + at}`,
    padding: draw.chance(paddedPercent) ? draw.between(1, paddedBytes) : 0,
  }))
}

/** Creates the batch and adds its operation to the history. */
export function beginBatch(
  client: SimClient,
  { topic, partition }: PartitionView,
  values: readonly NewValue[],
  { acks, codecs, numbered }: ProduceOptions & { readonly numbered?: ProducerSequence },
): Batch {
  const timestampMs = client.nowMs
  const operation: Operation = {
    client: client.name,
    kind: 'send',
    invokedUs: client.nowUs,
    endedUs: Number.POSITIVE_INFINITY,
    outcome: 'info',
    topic,
    partition,
    values: values.map(({ name }) => ({ value: name, offset: -1 })),
    acks,
    copies: 0,
    timestampMs,
    ...(numbered === undefined ? {} : { numbered }),
  }
  client.context.begun(operation)
  return { operation, bytes: encodeValues(values, { timestampMs, codec: client.draw.pick(codecs), numbered }) }
}

/**
 * Chooses one or more partitions with the same leader, and the connection to that leader. Returns null if none is
 * available.
 */
export function drawDestination(
  client: SimClient,
): { readonly connection: WireConnection; readonly partitions: readonly PartitionView[] } | null {
  const { view, draw } = client
  if (view.partitions.length === 0) {
    view.invalidate()
    return null
  }
  const first = draw.pick(view.partitions)
  const connection = client.connectionTo(first.leader)
  if (connection === null) {
    view.refresh()
    return null
  }
  const also = draw.chance(20)
    ? view.partitions.filter((other) => other !== first && other.leader === first.leader && draw.chance(50))
    : []
  return { connection, partitions: [first, ...also] }
}

/** Chooses a version of Produce that allows these codecs. */
export function produceVersion(connection: WireConnection, { codecs }: ProduceOptions): number {
  return connection.version(ProduceApi, codecs.includes('zstd') ? ZSTD_SINCE : 0)
}

/** Builds a Produce request from batches for distinct partitions. */
export function produceRequest(batches: readonly Batch[], { acks, timeoutMs }: ProduceOptions): ProduceRequest {
  const topicData: ProducedTopic[] = []
  for (const { operation, bytes } of batches) {
    let topic = topicData.find(({ name }) => name === operation.topic)
    if (topic === undefined) topicData.push((topic = { name: operation.topic, topicId: ZERO_UUID, partitionData: [] }))
    topic.partitionData.push({ index: operation.partition, records: bytes })
  }
  return { transactionalId: null, acks, timeoutMs, topicData }
}

interface ProducedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionData: { index: number; records: Uint8Array }[]
}

export function findPartitionResponse({ operation }: Batch, { responses }: ProduceResponse): Produced {
  const { topic, partition } = operation
  const answer = responses
    .find(({ name }) => name === topic)
    ?.partitionResponses.find(({ index }) => index === partition)
  if (answer === undefined)
    throw new Violation('wire-format', `the Produce response does not contain ${topic}-${partition}`)
  return answer
}

/** Sets the offsets of the values after a successful send. */
export function assignOffsets({ operation }: Batch, { errorCode, baseOffset }: Produced): void {
  const { topic, partition, values } = operation
  if (errorCode !== ErrorCode.NONE) return
  if (baseOffset < 0)
    throw new Violation(
      'wire-format',
      `the Produce response for ${topic}-${partition} has no error, but the base offset ${baseOffset}`,
    )
  values.forEach((value, at) => {
    value.offset = baseOffset + at
  })
}

/** Completes the operation of a batch. */
export function endBatch(client: SimClient, { operation }: Batch, outcome: Operation['outcome']): void {
  operation.outcome = outcome
  operation.endedUs = client.nowUs
  client.context.ended(operation)
}
