import { partitionIdKey, type PartitionImage, topicIncarnation } from '@millrace/metadata'
import { assertInvariant } from './assert-invariant.ts'
import type { EndedTransaction } from './coordinated-transactions.ts'
import type { MetadataChecks } from './metadata-checks.ts'
import type { PartitionCheckDeps } from './partition-check-deps.ts'
import { PartitionModel } from './partition-model.ts'

type PartitionId = Pick<PartitionImage, 'topicId' | 'partition'>

/**
 * Holds the models of all partitions, and checks responses against them. Models of deleted topics are kept, because
 * brokers may serve or create their replicas until they learn of the deletion.
 */
export class PartitionModels {
  private readonly metadata: MetadataChecks
  private readonly deps: PartitionCheckDeps
  private readonly models = new Map<string, PartitionModel>()

  constructor(metadata: MetadataChecks, deps: PartitionCheckDeps) {
    this.metadata = metadata
    this.deps = deps
  }

  values(): MapIterator<PartitionModel> {
    return this.models.values()
  }

  /**
   * Returns a partition's model, by default for the topic's latest incarnation. Undeleting a topic starts a new
   * incarnation, with the same topic ID but new logs.
   */
  get(id: PartitionId, incarnation?: number): PartitionModel | undefined {
    return this.models.get(this.keyOf(id, incarnation))
  }

  /** Finds a partition's model by topic name. Returns null if the name has been reused. */
  find(topic: string, partition: number): PartitionModel | null {
    if (this.metadata.reused.has(topic)) return null
    const found = this.metadata.image.topicByName(topic)
    return found === null ? null : (this.get({ topicId: found.id, partition }) ?? null)
  }

  decided(now: PartitionImage, old: PartitionImage | null): void {
    const model = this.get(now)
    if (model === undefined || old === null) this.models.set(this.keyOf(now), new PartitionModel(now, this.deps))
    else model.decided(now, old)
  }

  /**
   * Checks that all markers of a completed transaction are committed. A lost marker would leave a hanging transaction.
   */
  checkMarkers(ended: EndedTransaction): void {
    for (const { topic, partitions } of ended.partitions)
      for (const partition of partitions) {
        const model = this.find(topic, partition)
        assertInvariant(
          model === null || model.hasMarkerOf(ended),
          'CompleteHasMarkers',
          () =>
            `the transaction of ${ended.transactionalId} (producer ${ended.producerId}, epoch ${ended.producerEpoch}) is marked complete, but its marker in ${topic}-${partition} is not committed`,
        )
      }
  }

  checkAcked(topic: string, partition: number, end: number): void {
    const model = this.find(topic, partition)
    if (model === null || model.uncleanEpoch >= 0) return
    assertInvariant(
      end <= model.end,
      'AckedIsCommitted',
      () =>
        `a producer got an acknowledgement for ${model.name} up to offset ${end}, but only the records up to ${model.end} are committed`,
    )
  }

  checkRead(topic: string, partition: number, offset: number): void {
    const model = this.find(topic, partition)
    if (model === null || model.uncleanEpoch >= 0) return
    assertInvariant(
      offset < model.end,
      'ReadIsCommitted',
      () =>
        `a consumer has read offset ${offset} of ${model.name}, but only the records up to ${model.end} are committed`,
    )
  }

  private keyOf({ topicId, partition }: PartitionId, incarnation?: number): string {
    return `${partitionIdKey({ topicId, partition })}/${incarnation ?? topicIncarnation(this.metadata.image, topicId)}`
  }
}
