import { assert, topicCollisionKey, unreachable } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import type { Acls, ScramCredential, ScramMechanism } from '@millrace/security'
import { ChangeLog, EVERYTHING } from './changes.ts'
import type {
  BrokerImage,
  ClusterImage,
  ConfigResource,
  DirectoryStamp,
  FollowedImage,
  ImageChanges,
  PartitionImage,
  TopicImage,
} from './image.ts'
import { decodeBatch, encodeBatch } from './records.ts'
import type { MetadataRecord, RecordValue } from './records.ts'
import { ReplicaIndex } from './replica-index.ts'
import { SecurityState } from './security-state.ts'
import { CONFIG_KINDS, configKind, recordsOf } from './snapshot.ts'

const NO_CONFIGS: ReadonlyMap<string, string> = new Map()

/**
 * The state of the cluster. Only records change it: brokers replay committed ones, the active controller also those that it has proposed.
 * Objects in the maps are replaced and never modified, so a reference keeps its old content.
 */
export class ImageState implements FollowedImage {
  index = 0
  clusterId: Uuid | null = null
  nextProducerId = 0
  readonly brokers = new Map<number, BrokerImage>()
  readonly topics = new Map<Uuid, TopicImage>()
  readonly features = new Map<string, number>()
  partitionCount = 0
  replicas = new ReplicaIndex()
  private readonly security = new SecurityState()
  private readonly ids = new Map<string, Uuid>()
  /** Topic names with "." or "_", by their collision key. */
  private readonly similar = new Map<string, ReadonlySet<string>>()
  private readonly settings: Readonly<Record<ConfigResource['kind'], Map<string, ReadonlyMap<string, string>>>> = {
    topic: new Map(),
    broker: new Map(),
    group: new Map(),
  }
  /**
   * The partition lists that the current batch has already copied and may modify in place. So the cost of a batch depends only on what it
   * changes.
   */
  private readonly owned = new Map<Uuid, PartitionImage[]>()
  private changes: ChangeLog | null = null

  get acls(): Acls {
    return this.security.acls
  }

  get scramUsers(): ClusterImage['scramUsers'] {
    return this.security.scramUsers
  }

  get quotas(): ClusterImage['quotas'] {
    return this.security.quotas
  }

  scramCredential(user: string, mechanism: ScramMechanism): ScramCredential | null {
    return this.security.scramUsers.get(user)?.get(mechanism) ?? null
  }

  topicByName(name: string): TopicImage | null {
    const id = this.ids.get(name)
    return id === undefined ? null : (this.topics.get(id) ?? null)
  }

  /** A topic whose name differs from `name` only in "." and "_"; null if there is none. */
  collision(name: string): string | null {
    for (const other of this.similar.get(topicCollisionKey(name)) ?? []) if (other !== name) return other
    return null
  }

  partition(topicId: Uuid, partition: number): PartitionImage | null {
    return this.topics.get(topicId)?.partitions[partition] ?? null
  }

  configs(resource: ConfigResource): ReadonlyMap<string, string> {
    return this.settings[resource.kind].get(resource.name) ?? NO_CONFIGS
  }

  configured(kind: ConfigResource['kind']): ReadonlyMap<string, ReadonlyMap<string, string>> {
    return this.settings[kind]
  }

  *partitionsOf(brokerId: number): Iterable<PartitionImage> {
    for (const [topicId, indexes] of this.replicas.topicsOf(brokerId)) {
      const partitions = this.topics.get(topicId)?.partitions ?? []
      for (const index of indexes) yield partitions[index] as PartitionImage
    }
  }

  apply(index: number, payload: Uint8Array): ImageChanges {
    assert(index > this.index, `metadata entry ${index} cannot follow entry ${this.index}`)
    const records = decodeBatch(payload)
    const changes = new ChangeLog()
    this.seal()
    this.changes = changes
    for (const record of records) this.replay(record, index)
    this.changes = null
    this.index = index
    return changes.asOf(this)
  }

  load(index: number, snapshot: Uint8Array): ImageChanges {
    const records = decodeBatch(snapshot)
    this.clear()
    for (const record of records) this.replay(record, index)
    this.seal()
    this.index = index
    return EVERYTHING
  }

  snapshot(): Uint8Array {
    return encodeBatch(recordsOf(this))
  }

  /** Creates an independent image with the same state. */
  clone(): ImageState {
    const copy = new ImageState()
    copy.index = this.index
    copy.clusterId = this.clusterId
    copy.nextProducerId = this.nextProducerId
    copy.partitionCount = this.partitionCount
    copy.replicas = this.replicas.clone()
    copyInto(copy.brokers, this.brokers)
    copyInto(copy.topics, this.topics)
    copyInto(copy.features, this.features)
    copyInto(copy.ids, this.ids)
    copyInto(copy.similar, this.similar)
    for (const kind of CONFIG_KINDS) copyInto(copy.settings[kind], this.settings[kind])
    copy.security.copyFrom(this.security)
    // From now on neither image may modify a list in place, because both use it.
    this.seal()
    return copy
  }

  /** Ends a batch. The lists that it copied must not be modified in place any more. */
  seal(): void {
    this.owned.clear()
  }

  replay(record: MetadataRecord, index: number): void {
    switch (record.name) {
      case 'cluster':
        this.clusterId = record.value.clusterId
        return
      case 'topic':
        return this.addTopic(record.value)
      case 'partition':
        return this.putPartition(record.value)
      case 'partitionChange':
        return this.changePartition(record.value)
      case 'removeTopic':
        return this.removeTopic(record.value.topicId)
      case 'registerBroker':
        return this.registerBroker(record.value, index)
      case 'brokerChange':
        return this.changeBroker(record.value)
      case 'unregisterBroker':
        this.brokers.delete(record.value.brokerId)
        this.settings.broker.delete(String(record.value.brokerId))
        this.changes?.broker(record.value.brokerId)
        return
      case 'config':
        return this.setConfig(record.value)
      case 'featureLevel':
        if (record.value.level === 0) this.features.delete(record.value.name)
        else this.features.set(record.value.name, record.value.level)
        return
      case 'producerIds':
        this.nextProducerId = record.value.nextProducerId
        return
      case 'noOp':
        return
      case 'acl':
        return this.security.changeAcl(record.value)
      case 'scramCredential':
        return this.security.changeScramCredential(record.value)
      case 'clientQuota':
        return this.security.changeQuota(record.value)
      default:
        unreachable(record, 'metadata record')
    }
  }

  private addTopic({ topicId, name }: RecordValue<'topic'>): void {
    assert(!this.topics.has(topicId) && !this.ids.has(name), `topic ${name} already exists`)
    const partitions: PartitionImage[] = []
    this.owned.set(topicId, partitions)
    this.topics.set(topicId, { id: topicId, name, partitions })
    this.ids.set(name, topicId)
    const key = topicCollisionKey(name)
    if (key.includes('_')) this.similar.set(key, new Set(this.similar.get(key)).add(name))
    this.changes?.topicCreated(topicId)
  }

  private removeTopic(topicId: Uuid): void {
    const topic = this.topics.get(topicId)
    assert(topic !== undefined, `topic ${topicId} does not exist`)
    for (const { partition, replicas } of topic.partitions) this.replicas.remove(topicId, partition, replicas)
    this.partitionCount -= topic.partitions.length
    this.topics.delete(topicId)
    this.owned.delete(topicId)
    this.ids.delete(topic.name)
    this.settings.topic.delete(topic.name)
    const key = topicCollisionKey(topic.name)
    const rest = new Set(this.similar.get(key))
    rest.delete(topic.name)
    if (rest.size > 0) this.similar.set(key, rest)
    else this.similar.delete(key)
    this.changes?.topicDeleted(topic)
  }

  private putPartition(value: RecordValue<'partition'>): void {
    const topic = this.topics.get(value.topicId)
    assert(topic !== undefined, `topic ${value.topicId} does not exist`)
    assert(
      value.partition === topic.partitions.length,
      `partition ${value.partition} of topic ${topic.name} was not created in order`,
    )
    const { leaderRecovery, ...rest } = value
    this.modifiablePartitions(topic).push({ ...rest, topic: topic.name, leaderRecovery: recovery(leaderRecovery) })
    this.replicas.add(value.topicId, value.partition, value.replicas)
    this.partitionCount++
    this.changes?.partition(value.topicId, value.partition)
  }

  private changePartition(value: RecordValue<'partitionChange'>): void {
    const topic = this.topics.get(value.topicId)
    const old = topic?.partitions[value.partition]
    assert(topic !== undefined && old !== undefined, `partition ${value.topicId}-${value.partition} does not exist`)
    assert(
      value.partitionEpoch > old.partitionEpoch,
      `${old.topic}-${old.partition}: the partition epoch must increase`,
    )
    assert(value.leaderEpoch >= old.leaderEpoch, `${old.topic}-${old.partition}: the leader epoch must not decrease`)
    if (value.replicas !== null) {
      this.replicas.remove(old.topicId, old.partition, old.replicas)
      this.replicas.add(old.topicId, old.partition, value.replicas)
    }
    this.modifiablePartitions(topic)[value.partition] = {
      topicId: old.topicId,
      topic: old.topic,
      partition: old.partition,
      replicas: value.replicas ?? old.replicas,
      directories: value.directories ?? old.directories,
      isr: value.isr ?? old.isr,
      elr: value.elr ?? old.elr,
      lastKnownElr: value.lastKnownElr ?? old.lastKnownElr,
      addingReplicas: value.addingReplicas ?? old.addingReplicas,
      removingReplicas: value.removingReplicas ?? old.removingReplicas,
      leader: value.leader,
      leaderEpoch: value.leaderEpoch,
      partitionEpoch: value.partitionEpoch,
      leaderRecovery: recovery(value.leaderRecovery),
      lineEpoch: value.lineEpoch === -1 ? old.lineEpoch : value.lineEpoch,
      lostFromEpoch: value.lostFromEpoch === -1 ? old.lostFromEpoch : value.lostFromEpoch,
      lostToEpoch: value.lostToEpoch === -1 ? old.lostToEpoch : value.lostToEpoch,
      keptEpochs: value.keptEpochs,
      doubtEpoch: value.doubtEpoch,
      uncompared: value.uncompared,
      rebuilding: value.rebuilding,
    }
    this.changes?.partition(old.topicId, old.partition)
  }

  /** A partition list of the topic that may be modified in place. */
  private modifiablePartitions(topic: TopicImage): PartitionImage[] {
    const owned = this.owned.get(topic.id)
    if (owned !== undefined) return owned
    const copy = [...topic.partitions]
    this.owned.set(topic.id, copy)
    this.topics.set(topic.id, { id: topic.id, name: topic.name, partitions: copy })
    return copy
  }

  private registerBroker(value: RecordValue<'registerBroker'>, index: number): void {
    const { brokerId, epoch, flushMode, ...rest } = value
    this.brokers.set(brokerId, {
      ...rest,
      id: brokerId,
      epoch: epoch === -1 ? index : epoch,
      flushMode: flushMode === 0 ? 'fsync' : 'pagecache',
    })
    this.changes?.broker(brokerId)
  }

  private changeBroker({ brokerId, brokerEpoch, ...value }: RecordValue<'brokerChange'>): void {
    const old = this.brokers.get(brokerId)
    assert(
      old !== undefined && old.epoch === brokerEpoch,
      `broker ${brokerId} is not registered with epoch ${brokerEpoch}`,
    )
    this.brokers.set(brokerId, {
      ...old,
      fenced: value.fenced === -1 ? old.fenced : value.fenced === 1,
      shuttingDown: value.shuttingDown === -1 ? old.shuttingDown : value.shuttingDown === 1,
      directories: value.directories ?? old.directories,
      fullDirectories: value.fullDirectories ?? old.fullDirectories,
      offlineDirectories: value.offlineDirectories ?? old.offlineDirectories,
      stamps: value.stamps ?? old.stamps,
      outdated: old.outdated.filter((id) => value.stamps === null || sameStamp(id, value.stamps, old.stamps)),
    })
    // Only the controller uses stamps. If nothing else changed, users of the image need not check the broker's partitions again.
    const { stamps, ...rest } = value
    if (stamps === null || rest.fenced !== -1 || rest.shuttingDown !== -1 || rest.directories !== null)
      this.changes?.broker(brokerId)
  }

  private setConfig({ resourceKind, resourceName, name, value }: RecordValue<'config'>): void {
    const kind = configKind(resourceKind)
    assert(kind !== null, `resources of type ${resourceKind} have no settings`)
    const all = this.settings[kind]
    const next = new Map(all.get(resourceName))
    if (value === null) next.delete(name)
    else next.set(name, value)
    if (next.size === 0) all.delete(resourceName)
    else all.set(resourceName, next)
    this.changes?.config({ kind, name: resourceName })
  }

  private clear(): void {
    this.clusterId = null
    this.nextProducerId = 0
    this.partitionCount = 0
    this.replicas = new ReplicaIndex()
    for (const map of [this.brokers, this.topics, this.features, this.ids, this.similar]) map.clear()
    for (const kind of CONFIG_KINDS) this.settings[kind].clear()
    this.security.clear()
    this.seal()
  }
}

function sameStamp(directory: Uuid, now: readonly DirectoryStamp[], before: readonly DirectoryStamp[]): boolean {
  const of = (stamps: readonly DirectoryStamp[]): number | undefined =>
    stamps.find(({ directoryId }) => directoryId === directory)?.stamp
  return of(now) === of(before)
}

function recovery(code: number): PartitionImage['leaderRecovery'] {
  return code === 0 ? 'recovered' : 'recovering'
}

function copyInto<K, V>(to: Map<K, V>, from: ReadonlyMap<K, V>): void {
  for (const [key, value] of from) to.set(key, value)
}
