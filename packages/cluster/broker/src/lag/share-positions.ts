import { ErrorCode, getOrInsert, type Uuid } from '@millrace/base'
import type { GroupView } from '@millrace/groups'
import type { SharePartitionKey, ShareStates } from '../share/types.ts'
import { summarize, type Summary } from './share-summaries.ts'
import type { Position } from './types.ts'

export interface SharePositionsDeps {
  readonly shareStates: Pick<ShareStates, 'summary'>
  /** The groups that this broker coordinates. */
  readonly groups: {
    views(): Iterable<GroupView>
    /** Called when a share partition has no stored state, although its group considers it initialized. */
    shareStateMissing(key: SharePartitionKey): void
  }
}

/** A group's positions, keyed by topic ID and partition. */
type Positions = Map<`${Uuid}:${number}`, Position>

/**
 * The start offsets of this broker's share groups, as of the last scan. Share groups have no committed offsets, so
 * their lag is measured from the start offsets.
 */
export class SharePositions {
  private readonly deps: SharePositionsDeps
  private groups = new Map<string, Positions>()
  private isEnded = false

  constructor(deps: SharePositionsDeps) {
    this.deps = deps
  }

  /** The positions of a group of any type. */
  of(group: GroupView): Iterable<Position> {
    if (group.type !== 'share') return group.offsets()
    const known = this.groups.get(group.groupId)
    return partitionKeys(group).flatMap(({ topicId, partition }) => known?.get(`${topicId}:${partition}`) ?? [])
  }

  /**
   * Fetches the start offsets from the share coordinators. Calls `done` immediately if there are no share groups. If a
   * coordinator does not respond, the start offsets of its partitions are unknown until the next refresh.
   */
  refresh(nowMs: number, done: () => void): void {
    const keys: NamedKey[] = []
    for (const group of this.deps.groups.views())
      if (group.type === 'share') for (const key of partitionKeys(group)) keys.push(key)
    summarize(this.deps.shareStates, keys, (summaries) => {
      if (this.isEnded) return
      const before = this.groups
      this.groups = new Map()
      for (const [at, key] of keys.entries()) {
        const summary = summaries[at] as Summary | ErrorCode
        if (typeof summary !== 'number') this.add(key, summary, { before, nowMs })
        else if (summary === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.deps.groups.shareStateMissing(key)
      }
      done()
    })
  }

  end(): void {
    this.isEnded = true
  }

  /**
   * Records a share partition's position. Share groups have no commit time, so we use the time at which we first saw
   * this position.
   */
  private add(
    { groupId, topicId, topic, partition }: NamedKey,
    { startOffset: offset, deliveryCompleteCount: finished }: Summary,
    { before, nowMs }: { readonly before: ReadonlyMap<string, Positions>; readonly nowMs: number },
  ): void {
    const last = before.get(groupId)?.get(`${topicId}:${partition}`)
    const commitMs = last?.offset === offset && last.share?.finished === finished ? last.commitMs : nowMs
    const positions = getOrInsert(this.groups, groupId, () => new Map())
    positions.set(`${topicId}:${partition}`, { topic, partition, offset, commitMs, share: { finished, logEnd: null } })
  }
}

interface NamedKey extends SharePartitionKey {
  readonly topic: string
}

function partitionKeys(group: GroupView): NamedKey[] {
  const { groupId } = group
  return group
    .sharePartitions()
    .flatMap(({ topicId, topic, partitions }) =>
      partitions.map((partition) => ({ groupId, topicId, topic, partition })),
    )
}
