import { getOrInsert, type Uuid } from '@millrace/base'
import { type ImageChanges, type PartitionImage, type TableName } from '@millrace/metadata'

const RESTORE_TABLES = new Set<TableName>(['restoreAttempt', 'restoreSource', 'restoreTopicSource', 'topicDeletion'])

/** The combined changes from several metadata entries. Listeners never see the intermediate images. */
export class MetadataDelta {
  all = false
  configs = false
  /** Whether brokers or existing partitions have changed, as in a failover. */
  isUrgent = false
  readonly brokers = new Set<number>()
  readonly topicConfigs = new Set<string>()
  /** The names of the deleted topics, keyed by topic ID. */
  readonly deletedTopics = new Map<Uuid, string>()
  private hasRestoreChanges = false
  private readonly brokerConfigs = new Set<string>()
  private readonly touched = new Map<Uuid, Set<number>>()

  add(changes: ImageChanges): void {
    if (changes.all) this.all = true
    this.isUrgent ||= changes.all || changes.partitions.length > 0 || changes.brokers.length > 0
    for (const { id, name } of changes.deletedTopics) this.deletedTopics.set(id, name)
    for (const { topicId, partition } of changes.partitions) this.touch(topicId, partition)
    for (const { id, partitions } of changes.createdTopics)
      for (const { partition } of partitions) this.touch(id, partition)
    for (const { kind, name } of changes.configs) if (kind === 'broker') this.brokerConfigs.add(name)
    for (const broker of changes.brokers) this.brokers.add(broker)
    for (const { kind, name } of changes.configs)
      if (kind === 'topic') this.topicConfigs.add(name)
      else if (kind === 'broker') this.configs = true
    for (const table of changes.tables ?? []) this.hasRestoreChanges ||= RESTORE_TABLES.has(table)
  }

  /** Yields the current state of each changed partition that still exists. */
  *partitions(find: (topicId: Uuid, partition: number) => PartitionImage | null): Generator<PartitionImage> {
    for (const [topicId, numbers] of this.touched)
      for (const number of numbers) {
        const image = find(topicId, number)
        if (image !== null) yield image
      }
  }

  /** Whether the partition is new or has changed. */
  touches({ topicId, partition }: PartitionImage): boolean {
    return this.touched.get(topicId)?.has(partition) ?? false
  }

  /** Whether this broker's settings or the cluster-wide broker defaults have changed. */
  reconfigures(brokerId: number): boolean {
    return this.hasRestoreChanges || ['', String(brokerId)].some((name) => this.brokerConfigs.has(name))
  }

  /** Topics with new or changed partitions. */
  get touchedTopics(): Iterable<Uuid> {
    return this.touched.keys()
  }

  private touch(topicId: Uuid, partition: number): void {
    getOrInsert(this.touched, topicId, () => new Set()).add(partition)
  }
}
