import { INTERNAL_TOPICS } from '@millrace/base'
import { type ClusterImage, decodeBatch } from '@millrace/metadata'
import { TOPICS_PREFIX } from '@millrace/tiering'
import { assertInvariant } from '../assert-invariant.ts'
import type { PartitionObserver } from '../invariants.ts'
import type { PartitionModel } from '../partition-model.ts'
import type { ReplicaWatch } from '../replica-watch.ts'
import { TIER_PATHS, type TierContext, TierModel, type TierPath } from './tier-model.ts'

/**
 * The invariants of tiered storage. They are checked at each change of the metadata, of a replica and of the bucket.
 */
export class TierChecks implements PartitionObserver, TierContext {
  readonly objects: ReadonlyMap<string, Uint8Array>
  readonly writers = new Map<string, number>()
  readonly requested = new Map<string, number>()
  readonly paths = Object.fromEntries(TIER_PATHS.map((path) => [path, 0])) as Record<TierPath, number>
  latestWallMs = 0
  private readonly models = new Map<PartitionModel, TierModel>()
  /** The keys of all objects that have ever been committed to a partition's remote tier. */
  private readonly committedKeys = new Set<string>()
  private readonly wallMs: () => number

  /** `wallMs` returns an upper bound on the time that retention may use as "now". */
  constructor(objects: ReadonlyMap<string, Uint8Array>, wallMs: () => number) {
    this.objects = objects
    this.wallMs = wallMs
  }

  /** The partitions of all topics that ever existed, except internal ones. */
  get all(): readonly TierModel[] {
    return [...this.models.values()]
  }

  get living(): readonly TierModel[] {
    return this.all.filter(({ isDeleted }) => !isDeleted)
  }

  /** The topic objects in the bucket that are not part of any partition's remote tier. */
  get orphans(): readonly string[] {
    const { living } = this
    return [...this.objects.keys()].filter(
      (key) => key.startsWith(TOPICS_PREFIX) && !living.some(({ keys }) => keys.has(key)),
    )
  }

  count(path: TierPath): void {
    this.paths[path]++
  }

  decided(entry: Uint8Array, image: ClusterImage, partitions: Iterable<PartitionModel>): void {
    // Scan the records instead of the image, because the same entry may switch tiering off and on again.
    const switchedOff = decodeBatch(entry).flatMap(({ name, value }) =>
      name === 'config' && value.name === 'remote.storage.enable' && value.value !== 'true' ? [value.resourceName] : [],
    )
    this.readClocks()
    for (const log of partitions)
      if (!this.models.has(log) && !INTERNAL_TOPICS.has(log.state.topic)) this.models.set(log, new TierModel(log, this))
    for (const model of this.living) {
      const { keys, log } = model
      const { topic, topicId, partition } = log.state
      if (switchedOff.includes(topic)) model.switchedOff()
      model.isDeleted = !image.topics.has(topicId)
      if (!model.isDeleted)
        model.decided(image.tierHead(topicId, partition), image.configs({ kind: 'topic', name: topic }))
      else if (keys.size > 0) this.count('tiered topic deleted')
      if (model.keys !== keys) for (const key of model.keys) this.committedKeys.add(key)
    }
  }

  wrote(log: PartitionModel, batch: Uint8Array): void {
    this.models.get(log)?.content.add(batch, this.wallMs())
  }

  replicaRan(watch: ReplicaWatch): void {
    const model = this.models.get(watch.model)
    this.readClocks()
    if (model?.isDeleted === false) model.replicaRan(watch)
  }

  /** Called just before a node's write to the bucket takes effect. */
  writing(key: string, node: number): void {
    if (!key.startsWith(TOPICS_PREFIX)) return
    assertInvariant(!this.writers.has(key), 'written-once', () => `n${node} writes ${key} again`)
    this.writers.set(key, node)
  }

  /** Called just before a node's removal from the bucket takes effect. */
  removing(key: string, node: number): void {
    const owner = this.living.find(({ keys }) => keys.has(key))
    assertInvariant(owner === undefined, 'head-is-in-bucket', () => `n${node} removes ${key}, but ${owner?.text}`)
    if (this.writers.has(key) && !this.committedKeys.has(key)) this.count('abandoned object removed')
  }

  /**
   * Tracks the latest time that any node's clock has shown. A clock that runs ahead can make records expire, so the
   * checks must remember its time even after the clock is corrected.
   */
  readClocks(): void {
    this.latestWallMs = Math.max(this.latestWallMs, this.wallMs())
  }
}
