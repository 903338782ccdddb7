import { ErrorCode } from '@millrace/base'
import type { DescribeProducersRequest, DescribeProducersResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, splitByAccess, TOPIC_DENIED } from '../access/access.ts'
import { ResponseSize } from '../connections/response-size.ts'
import type { Exchange } from '../connections/exchange.ts'
import { forEachSliced } from '../connections/time-slicing.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type PartitionResponse = DescribeProducersResponse['topics'][number]['partitions'][number]

/** The maximum number of producers described for one partition. Describing them takes a few milliseconds. */
const MAX_PRODUCERS = 10_000
const TRUNCATED = `the partition has more than ${MAX_PRODUCERS} producers; only that many are listed, those with an open transaction first`

/**
 * Describes the idempotent producers of partitions that this broker leads. Other partitions get an error, which sends
 * the client to the right leader.
 *
 * The response size is limited. Partitions that do not fit get NOT_LEADER_OR_FOLLOWER, because that error makes clients
 * request them again.
 */
export function describeProducers(
  exchange: Exchange<DescribeProducersResponse>,
  { topics }: DescribeProducersRequest,
  deps: HandlerDeps,
): void {
  // Remove duplicate partitions, which would let a small request produce a huge response.
  const requested = new Map<string, Set<number>>()
  for (const { name, partitionIndexes } of topics) {
    const indexes = requested.get(name) ?? new Set()
    for (const index of partitionIndexes) indexes.add(index)
    requested.set(name, indexes)
  }
  const results = Array.from(requested, ([name, indexes]) => ({ name, indexes, partitions: [] as PartitionResponse[] }))
  const size = new ResponseSize(deps.responseBudget)
  const items = results.flatMap(({ name, indexes, partitions }) =>
    Array.from(indexes, (index) => ({ name, index, partitions })),
  )
  const take = ({ name, index, partitions }: (typeof items)[number]): void => {
    const described = size.isReached ? null : describe(name, index, deps)
    const fits = described !== null && size.tryAdd(described.activeProducers)
    partitions.push(fits ? described : failedPartition(index, ErrorCode.NOT_LEADER_OR_FOLLOWER))
  }
  const done = (): void =>
    exchange.respond({ throttleTimeMs: 0, topics: results.map(({ name, partitions }) => ({ name, partitions })) })
  exchange.releaseRequest()
  forEachSliced(exchange, { items, take, done }, deps.broker.world)
}

function describe(topic: string, partitionIndex: number, { broker }: HandlerDeps): PartitionResponse {
  const replica = broker.replicas.find(topic, partitionIndex)
  const producers = typeof replica === 'number' ? replica : replica.activeProducers()
  if (typeof producers === 'number') return failedPartition(partitionIndex, producers)
  const activeProducers: PartitionResponse['activeProducers'][number][] = []
  const described = { partitionIndex, errorCode: ErrorCode.NONE, errorMessage: null, activeProducers }
  for (const producer of producers) {
    if (activeProducers.length === MAX_PRODUCERS) return { ...described, errorMessage: TRUNCATED }
    activeProducers.push({
      producerId: producer.producerId,
      producerEpoch: producer.producerEpoch,
      lastSequence: producer.lastSequence,
      lastTimestamp: producer.lastTimestamp,
      coordinatorEpoch: producer.coordinatorEpoch,
      currentTxnStartOffset: producer.txnStartOffset,
    })
  }
  return described
}

function failedPartition(partitionIndex: number, errorCode: ErrorCode): PartitionResponse {
  return { partitionIndex, errorCode, errorMessage: null, activeProducers: [] }
}

export const describeProducersAccess: AccessRule<DescribeProducersRequest, DescribeProducersResponse> = ({
  request,
  permissions,
}) => {
  const topics = splitByAccess(request.topics, ({ name }) => permissions.mayTopic(Operation.READ, name))
  if (topics === null) return null
  const denied = topics.denied.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...TOPIC_DENIED, activeProducers: [] })),
  }))
  return {
    request: { ...request, topics: topics.allowed },
    complete: (response) => ({ ...response, topics: [...response.topics, ...denied] }),
  }
}
