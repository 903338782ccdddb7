import { SHARE_STATE_TOPIC } from '@millrace/base'
import { type PartitionImage, brokersWithout, topicIncarnation } from '@millrace/metadata'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import { statePartition, type StateRequest, type StateResult, StateShard } from '@millrace/share'
import type { MetadataDelta } from '../../controller-link/metadata-delta.ts'
import type { BrokerRequests } from '../runtime/broker-requests.ts'
import type { CoordinatedReplica } from '../runtime/coordinated-replica.ts'
import { CoordinatorRuntime, type CoordinatorBroker } from '../runtime/coordinator-runtime.ts'
import { ShareStateApi, type ShareStateRequest, type ShareStateResponse } from './state-api.ts'

/** The smallest segment size that a topic can have. */
const MIN_SEGMENT_BYTES = 1024 * 1024
/** A request concerns several share partitions, so all requests of a shard have the same ID and wait for each other's records. */
const ANY_STATE = ''
const WARNING_INTERVAL_US = 60_000_000

/** The share coordinator of this broker: the states in the partitions of `__share_group_state` that it leads. */
export class ShareCoordinator {
  private readonly broker: CoordinatorBroker
  private readonly runtime: CoordinatorRuntime<StateRequest, StateShard>
  private warnedUs = -Infinity

  constructor(broker: CoordinatorBroker, requests: Pick<BrokerRequests, 'serve'>) {
    const { config, world, image } = broker
    const number = (name: string): number =>
      parseInteger(brokerConfigValue(config.properties, `share.coordinator.${name}`))
    this.broker = broker
    this.runtime = new CoordinatorRuntime(broker, {
      topic: {
        name: SHARE_STATE_TOPIC,
        partitions: number('state.topic.num.partitions'),
        replicas: number('state.topic.replication.factor'),
        minInSyncReplicas: number('state.topic.min.isr'),
        segmentBytes: Math.max(MIN_SEGMENT_BYTES, number('state.topic.segment.bytes')),
      },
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

  /** The partition that stores the state with this coordinator key. Null while the topic does not exist; it is then created, if all brokers can serve it. */
  coordinatorPartition(key: string): PartitionImage | null {
    const mayExist = this.broker.image.topicByName(SHARE_STATE_TOPIC) !== null || this.isUpgraded()
    return mayExist ? this.runtime.coordinatorPartition(key) : null
  }

  /**
   * A request that was delayed must not replace what its sender has written since. `BrokerRequests` drops it if the later request came to this broker
   * too. If that one went to another broker, the coordinator epoch has changed.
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

  /** The controller checks this too, unless it runs an older release itself. */
  private isUpgraded(): boolean {
    const { image, world } = this.broker
    const outdated = brokersWithout(image, 'shareGroups')
    if (outdated.length === 0) return true
    const nowUs = world.clock.monotonicUs()
    if (nowUs - this.warnedUs < WARNING_INTERVAL_US) return false
    this.warnedUs = nowUs
    world.log.warn(
      { brokers: outdated },
      'share groups are not available until all brokers run a release that supports them: upgrade these brokers, or unregister those that are gone',
    )
    return false
  }
}
