import { isDeepStrictEqual } from 'node:util'
import { appendTo, type EntryKind, type Uuid } from '@millrace/base'
import {
  type BrokerImage,
  type ClusterImage,
  createImage,
  decodeBatch,
  type ImageChanges,
  partitionIdKey,
  type PartitionImage,
} from '@millrace/metadata'
import { assertInvariant } from './assert-invariant.ts'
import { afterRemoval, checkFloor, checkOneDemotion, removableByDemotion } from './demotion-checks.ts'
import { checkFormats, checkSameState } from './level-checks.ts'

/** Called for each partition that a committed entry created or changed. `old` is null for a new partition. */
export type PartitionDecided = (now: PartitionImage, old: PartitionImage | null) => void

/** The changes of one committed entry. */
interface Change {
  readonly index: number
  readonly partitions: readonly PartitionImage[]
  readonly deleted: readonly Uuid[]
  readonly brokers: readonly number[]
}

/**
 * Builds a reference image from the committed metadata log. Checks each node's image and the controller's decisions
 * against it.
 */
export class MetadataChecks {
  readonly image = createImage()
  readonly counts = { decisions: 0, images: 0, ruledEntries: 0, interruptedDecisions: 0 }
  /**
   * The names of deleted topics. A topic may have been recreated under such a name, so a response that uses the name
   * could refer to either topic.
   */
  readonly reused = new Set<string>()
  private committed = 0
  /**
   * Whether the controller is partway through a broker departure that spans several metadata entries. The departing
   * brokers have left some ISRs, but their broker state is not updated yet.
   */
  private isLeaving = false
  private readonly changes: Change[] = []
  private readonly partitions = new Timeline<string, PartitionImage | null>()
  private readonly brokers = new Timeline<number, BrokerImage | undefined>()
  private readonly epochs = new Map<number, number>()
  private readonly decided: PartitionDecided

  constructor(decided: PartitionDecided) {
    this.decided = decided
  }

  /**
   * Applies a committed entry. Call it even for entries without metadata, because a snapshot can be taken at any index.
   */
  entryCommitted(index: number, kind: EntryKind, payload: Uint8Array): void {
    this.committed = index
    this.countParts(kind, payload)
    if (kind !== 'data') return
    const changes = this.image.apply(index, payload)
    const records = decodeBatch(payload)
    checkFormats(this.image, records)
    checkOneDemotion(this.image)
    this.counts.decisions++
    const deleted: Uuid[] = []
    for (const topic of changes.deletedTopics) {
      this.reused.add(topic.name)
      deleted.push(topic.id)
      for (const { partition } of topic.partitions)
        this.partitions.set(partitionIdKey({ topicId: topic.id, partition }), index, null)
    }
    const partitions = changes.partitions.map(
      (changed) => this.image.partition(changed.topicId, changed.partition) as PartitionImage,
    )
    this.changes.push({ index, partitions, deleted, brokers: changes.brokers })
    this.takeBrokers(index, changes)
    for (const id of removableByDemotion(this.image, records))
      for (const now of partitions)
        if (this.partitions.asOf(partitionIdKey(now), index)?.isr.includes(id) === true)
          checkFloor(this.image, afterRemoval(now, id, records), id)
    for (const partition of partitions) this.takePartition(index, partition)
    for (const id of changes.brokers)
      for (const partition of this.image.partitionsOf(id)) {
        this.checkIsrActive(partition)
        this.checkLeaderHasSpace(partition)
      }
  }

  private countParts(kind: EntryKind, payload: Uint8Array): void {
    const names = kind === 'data' ? decodeBatch(payload).map(({ name }) => name) : []
    if (names.includes('brokersLeave')) this.counts.ruledEntries++
    if (kind === 'noop' && this.isLeaving) this.counts.interruptedDecisions++
    this.isLeaving = names.includes('brokersLeave') && !names.includes('brokerChange')
  }

  private takeBrokers(index: number, { brokers }: ImageChanges): void {
    for (const id of brokers) {
      const broker = this.image.brokers.get(id)
      const epoch = this.epochs.get(id) ?? -1
      this.brokers.set(id, index, broker)
      if (broker === undefined) continue
      assertInvariant(
        broker.epoch >= epoch,
        'BrokerEpochMonotonic',
        () => `the controller gave broker ${id} the epoch ${broker.epoch} after ${epoch}`,
      )
      this.epochs.set(id, broker.epoch)
    }
  }

  private takePartition(index: number, now: PartitionImage): void {
    const key = partitionIdKey(now)
    const old = this.partitions.asOf(key, index) ?? null
    // Skip a partition if only its log start or its remote tier's head has changed.
    const { topicId, partition } = now
    const hasHead = this.image.tierHead(topicId, partition) !== null || this.image.deletedEnd(topicId, partition) > 0
    if (hasHead && isDeepStrictEqual(now, old)) return
    this.partitions.set(key, index, now)
    const name = (): string => describePartition(now)
    this.checkIsrActive(now)
    this.checkLeaderHasSpace(now)
    const { replicas, isr, elr, leader } = now
    assertInvariant(
      isr.every((id) => replicas.includes(id)),
      'IsrWithinReplicas',
      name,
    )
    assertInvariant(
      elr.every((id) => replicas.includes(id) && !isr.includes(id)),
      'ElrApartFromIsr',
      name,
    )
    assertInvariant(leader === -1 || isr.includes(leader), 'LeaderInIsr', name)
    assertInvariant(leader === -1 || isr.length > 0, 'LeaderInIsr', name)
    if (old !== null) {
      const moved = leader !== old.leader
      const rises = now.leaderEpoch >= old.leaderEpoch + (moved ? 1 : 0) && now.partitionEpoch > old.partitionEpoch
      assertInvariant(rises, 'EpochMonotonic', () => `${name()}; before: ${partitionText(old)}`)
    }
    this.decided(now, old)
  }

  /**
   * Checks that no ISR member is fenced or shutting down. Such a broker must leave its ISRs in the same entry or
   * earlier.
   */
  private checkIsrActive(partition: PartitionImage): void {
    for (const id of partition.isr) {
      const broker = this.image.brokers.get(id)
      assertInvariant(
        broker === undefined || (!broker.fenced && !broker.shuttingDown),
        'IsrIsActive',
        () =>
          `broker ${id} is ${broker?.fenced === true ? 'fenced' : 'shutting down'}, but still in the ISR of ${describePartition(partition)}`,
      )
    }
  }

  /** Checks that a replica in a full directory leads only if no in-sync replica has free space. */
  private checkLeaderHasSpace({ leader, isr, replicas, directories, ...partition }: PartitionImage): void {
    const hasSpace = (id: number): boolean =>
      this.image.brokers.get(id)?.fullDirectories.includes(directories[replicas.indexOf(id)] as Uuid) !== true
    assertInvariant(
      leader === -1 || hasSpace(leader) || !isr.some(hasSpace),
      'LeaderHasRoom',
      () =>
        `broker ${leader} leads although its disk is full and another in-sync replica has free space: ${describePartition({ ...partition, leader, isr, replicas, directories })}`,
    )
  }

  /**
   * Checks that a node's metadata image matches the committed metadata. Call it when the image has advanced, with its
   * previous index in `from`.
   */
  imageMoved(name: string, image: ClusterImage, from: number): void {
    this.counts.images++
    const { index } = image
    assertInvariant(
      index > from,
      'ImageMonotonic',
      () => `the metadata image of ${name} went back from entry ${from} to ${index}`,
    )
    assertInvariant(
      index <= this.committed,
      'ImageIsCommitted',
      () => `${name} has applied entry ${index}, but only the entries up to ${this.committed} are committed`,
    )
    if (index === this.image.index) checkSameState(name, image, this.image)
    for (let at = this.after(from); at < this.changes.length; at++) {
      const change = this.changes[at] as Change
      if (change.index > index) return
      for (const { topicId, partition } of change.partitions) this.checkPartition(name, image, topicId, partition)
      for (const topicId of change.deleted)
        assertInvariant(
          !image.topics.has(topicId) || Boolean(this.partitions.asOf(partitionIdKey({ topicId, partition: 0 }), index)),
          'ImageIsCommitted',
          () => `${name} still has the deleted topic ${topicId}`,
        )
      for (const id of change.brokers) this.checkBroker(name, image, id)
    }
  }

  private checkPartition(name: string, image: ClusterImage, topicId: Uuid, partition: number): void {
    const has = image.partition(topicId, partition)
    const due = this.partitions.asOf(partitionIdKey({ topicId, partition }), image.index) ?? null
    const same = has === null || due === null ? has === due : partitionText(has) === partitionText(due)
    assertInvariant(
      same,
      'ImageIsCommitted',
      () =>
        `${name} has ${due?.topic ?? topicId}-${partition} as ${has && partitionText(has)} at entry ${image.index}, but the committed state is ${due && partitionText(due)}`,
    )
  }

  private checkBroker(name: string, image: ClusterImage, id: number): void {
    const has = image.brokers.get(id)
    const due = this.brokers.asOf(id, image.index)
    assertInvariant(
      has?.epoch === due?.epoch && has?.fenced === due?.fenced && has?.shuttingDown === due?.shuttingDown,
      'ImageIsCommitted',
      () => `${name} has broker ${id} with epoch ${has?.epoch}, but the committed epoch is ${due?.epoch}`,
    )
  }

  /** Returns the position in `changes` of the first change after metadata entry `index`. */
  private after(index: number): number {
    let low = 0
    let high = this.changes.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.changes[middle] as Change).index > index) high = middle
      else low = middle + 1
    }
    return low
  }
}

function describePartition(partition: PartitionImage): string {
  return `${partition.topic}-${partition.partition}: ${partitionText(partition)}`
}

/** Formats all partition state that replicas depend on, for comparison. */
export function partitionText(partition: PartitionImage): string {
  const { replicas, directories, isr, elr, leader, leaderEpoch, partitionEpoch, leaderRecovery } = partition
  return `leader ${leader}, leader epoch ${leaderEpoch}, partition epoch ${partitionEpoch}, replicas ${replicas.join()} in directories ${directories.join()}, ISR ${isr.join()}, ELR ${elr.join()}, leader recovery state ${leaderRecovery}`
}

interface Version<T> {
  readonly index: number
  readonly value: T
}

/** The history of each key's value, by metadata log index. Stored values must not be mutated. */
class Timeline<K, T> {
  private readonly moments = new Map<K, Version<T>[]>()

  set(key: K, index: number, value: T): void {
    appendTo(this.moments, key, { index, value })
  }

  /** Returns the key's value as of the metadata entry `index`, or undefined if the key had no value yet. */
  asOf(key: K, index: number): T | undefined {
    return this.moments.get(key)?.findLast((moment) => moment.index <= index)?.value
  }
}
