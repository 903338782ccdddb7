import { ErrorCode } from '@millrace/base'
import type { ReadLimits, Replica } from '@millrace/broker'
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
 * Describes the idempotent producers of this broker's replicas. As in Kafka, a follower responds too. The exception is
 * Millrace's client, which always means the leader: it gets an error that sends it there.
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
  const leaderOnly = exchange.connection.software === 'millrace'
  const take = ({ name, index, partitions }: (typeof items)[number]): void => {
    const described = size.isReached ? null : describe(deps.broker.replicas.find(name, index), index, { leaderOnly })
    const fits = described !== null && size.tryAdd(described.activeProducers)
    partitions.push(fits ? described : failedPartition(index, ErrorCode.NOT_LEADER_OR_FOLLOWER))
  }
  const done = (): void =>
    exchange.respond({ throttleTimeMs: 0, topics: results.map(({ name, partitions }) => ({ name, partitions })) })
  exchange.releaseRequest()
  forEachSliced(exchange, { items, take, done }, deps.broker.world)
}

function describe(
  replica: Replica | ErrorCode,
  partitionIndex: number,
  limits: Pick<ReadLimits, 'leaderOnly'>,
): PartitionResponse {
  const producers = typeof replica === 'number' ? replica : replica.activeProducers(limits)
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
