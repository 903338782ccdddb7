import { ErrorCode, SHARE_STATE_TOPIC } from '@millrace/base'
import { type PartitionImage, topicIncarnation } from '@millrace/metadata'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import { decodeSnapshotRecord, statePartition, type StateRequest, type StateResult, StateShard } from '@millrace/share'
import type { MetadataDelta } from '../../controller-link/metadata-delta.ts'
import type { BrokerRequests } from '../runtime/broker-requests.ts'
import type { CoordinatedReplica } from '../runtime/coordinated-replica.ts'
import type { CoordinatorBudget } from '../runtime/coordinator-budget.ts'
import { CoordinatorRuntime, type CoordinatorBroker } from '../runtime/coordinator-runtime.ts'
import { ShareStateApi, type ShareStateRequest, type ShareStateResponse } from './state-api.ts'

/** The smallest segment size that a topic can have. */
const MIN_SEGMENT_BYTES = 1024 * 1024
/**
 * The placeholder ID for all requests to a shard. One request can span several share partitions, so it has no single ID
 * of its own. Because all requests share this ID, each response waits until all earlier records of the shard are
 * committed.
 */
const ANY_STATE = ''

/**
 * Only brokers send requests to this coordinator. The group coordinator admits the state of a share group, and deletes
 * it with the group. That needs both partitions to be loaded, so a prune also names its deleted groups here.
 */
const QUEUE_BUDGET: CoordinatorBudget<StateRequest, StateShard> = {
  kind: 'queues',
  error: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  usedBytes: (machine) => machine.stateBytes,
  count: (machine) => machine.size,
  claim: () => null,
  pruning: {
    idOf: (key) => decodeSnapshotRecord(key, null)?.key.groupId ?? null,
    isInUse: () => false,
    idle: (machine) => machine.lastWrites(),
    remove: (machine, groupIds) => machine.removeGroups(new Set(groupIds)),
  },
}

/** Coordinates the share partition states stored in the `__share_group_state` partitions that this broker leads. */
export class ShareCoordinator {
  private readonly runtime: CoordinatorRuntime<StateRequest, StateShard>

  constructor(broker: CoordinatorBroker, requests: Pick<BrokerRequests, 'serve'>) {
    const { config, world, image } = broker
    const number = (name: string): number =>
      parseInteger(brokerConfigValue(config.properties, `share.coordinator.${name}`))
    this.runtime = new CoordinatorRuntime(broker, {
      topic: {
        name: SHARE_STATE_TOPIC,
        partitions: number('state.topic.num.partitions'),
        replicas: number('state.topic.replication.factor'),
        minInSyncReplicas: number('state.topic.min.isr'),
        segmentBytes: Math.max(MIN_SEGMENT_BYTES, number('state.topic.segment.bytes')),
      },
      budget: QUEUE_BUDGET,
      commitTimeoutMs: number('write.timeout.ms'),
      partitionOf: statePartition,
      createMachine: () =>
        new StateShard({
          randomBelow: (limit) => world.random.below(limit),
          hasTopic: (topicId) => image.topics.has(topicId),
          incarnation: (topicId) => topicIncarnation(image, topicId),
        }),
    })
    requests.serve(ShareStateApi, (request, respond) => this.serve(request, respond))
  }

  /** Returns the partition that stores this coordinator key. If the topic is missing, starts creating it instead. */
  coordinatorPartition(key: string): PartitionImage | null {
    return this.runtime.coordinatorPartition(key)
  }

  /**
   * Serves a share state request. A delayed request must not overwrite newer writes from the same sender. If those
   * writes went to this broker, `BrokerRequests` has already dropped the delayed request. If they went to a new
   * coordinator, the coordinator epoch check below rejects it.
   */
  private serve(request: ShareStateRequest, respond: (response: ShareStateResponse) => void): void {
    const { partition, coordinatorEpoch, operations } = request
    const shard = this.runtime.shardAt(partition)
    if (shard?.leaderEpoch !== coordinatorEpoch) return respond({ results: [] })
    shard.submit<readonly StateResult[]>(ANY_STATE, {
      waitsForLoading: true,
      request: (reply) => ({ id: ANY_STATE, operations, reply }),
      completed: (results) => respond({ results }),
      failed: () => respond({ results: [] }),
    })
  }

  imageChanged(changes: MetadataDelta): void {
    if (!changes.all && changes.deletedTopics.size === 0) return
    for (const shard of this.runtime.shards()) shard.schedule((machine) => machine.removeDeletedTopics())
  }

  replicaChanged(replica: CoordinatedReplica): void {
    this.runtime.replicaChanged(replica)
  }

  end(): void {
    this.runtime.end()
  }
}
