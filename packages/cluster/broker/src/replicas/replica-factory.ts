import type { Uuid } from '@millrace/base'
import {
  demotedOnFullDisks,
  dueSuccessors,
  minInsyncReplicas,
  type PartitionImage,
  sparedReplicas,
} from '@millrace/metadata'
import { createPartition } from '@millrace/replication'
import { brokerConfigValue, storageLocation } from '@millrace/settings'
import type { MetadataDelta } from '../controller-link/metadata-delta.ts'
import type { FoundLog } from '../directories/log-directory.ts'
import type { BrokerConfig } from '../types.ts'
import { BrokerStates, partitionState } from './partition-state.ts'
import { BrokerReplica, type ReplicaOwner, type ReplicaDeps } from './replica.ts'
import { brokerProperties, topicSettings, type TopicSettings } from './topic-settings.ts'

/** Creates replicas, and passes the metadata and settings on to them. */
export class ReplicaFactory {
  private readonly config: BrokerConfig
  private readonly deps: ReplicaDeps
  private readonly settings = new Map<Uuid, TopicSettings>()
  private readonly brokers = new BrokerStates()

  constructor(config: BrokerConfig, deps: ReplicaDeps) {
    this.config = config
    this.deps = deps
  }

  /** To be called after every change of the image, before `update`. Returns the brokers whose state has changed. */
  imageChanged(changes: MetadataDelta): ReadonlySet<number> {
    const { image } = this.deps.membership
    const { all, brokers, topicConfigs } = changes
    if (all || changes.reconfigures(this.config.nodeId)) this.settings.clear()
    for (const name of topicConfigs) this.settings.delete(image.topicByName(name)?.id ?? '')
    return this.brokers.update(image, all ? [...this.brokers.map.keys(), ...image.brokers.keys()] : brokers)
  }

  forgetTopic(topicId: Uuid): void {
    this.settings.delete(topicId)
  }

  create(image: PartitionImage, { log, directory }: FoundLog, owner: ReplicaOwner): BrokerReplica {
    const { deps, config } = this
    const settings = this.settingsFor(image)
    log.configure(settings.log)
    const { topicId, partition } = image
    const { brokerEpoch } = deps.membership
    const { logStart, endOffset, durableEnd, lastEpoch, highWatermark, generation } = log
    const machine = createPartition(
      { brokerId: config.nodeId, brokerEpoch, topicId, partition },
      { logStart, endOffset, durableEnd, lastEpoch, highWatermark, generation },
      log,
      {
        flushMode: config.flushMode,
        lagTimeMaxUs: config.replicaLagTimeMaxMs * 1000,
        random: deps.world.random,
        isHighWatermarkFrozen: (): boolean => replica.pin?.range.hold.isActive === true,
        isLeaving: (): boolean => deps.handovers.isLeaving || deps.fullDirectories.isHandingOver(directory),
      },
    )
    const replica = new BrokerReplica({ deps, owner, image, directory, log, machine, settings })
    deps.acknowledged.opened(log)
    log.attach(replica)
    return replica
  }

  update(replica: BrokerReplica, image: PartitionImage): void {
    const cluster = this.deps.membership.image
    const settings = this.settingsFor(image)
    const head = cluster.tierHead(image.topicId, image.partition)
    const deletedEnd = cluster.deletedEnd(image.topicId, image.partition)
    const spared = sparedReplicas(cluster, image)
    const successors = dueSuccessors(cluster, image, spared)
    const onFullDisks = demotedOnFullDisks(cluster, image)
    const state = partitionState(image, minInsyncReplicas(cluster, image.topic), {
      head,
      spared,
      onFullDisks,
      successors,
    })
    replica.update({ image, settings, tierHead: head, deletedEnd }, state, this.brokers.map)
  }

  settingsFor({ topicId, topic }: PartitionImage): TopicSettings {
    let settings = this.settings.get(topicId)
    if (settings === undefined) {
      const { image } = this.deps.membership
      const { nodeId, properties } = this.config
      settings = topicSettings(image, topic, brokerProperties(image, nodeId, properties))
      this.settings.set(topicId, settings)
      if (settings.config.remoteStorageEnable) this.checkLocation(topic)
    }
    return settings
  }

  private checkLocation(topic: string): void {
    const own = storageLocation(brokerConfigValue(this.config.properties, 'remote.log.storage.url'))
    const { tierLocation } = this.deps.membership.image
    if (own === tierLocation) return
    this.deps.partitionLogger.error(
      { topic },
      `this broker has replicas of a tiered topic, but its remote.log.storage.url is ${own || 'not set'}: it cannot upload or serve remote records; set it to ${tierLocation} and restart the broker`,
    )
  }
}
