import { ErrorCode, getOrInsert, type Steps, type Uuid } from '@millrace/base'
import type { GroupView } from '@millrace/groups'
import type { SharePartitionKey, ShareStates } from '../share/types.ts'
import type { ScanPacer } from './scan-pacer.ts'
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
  private readonly pacer: ScanPacer
  private groups = new Map<string, Positions>()

  constructor(deps: SharePositionsDeps, pacer: ScanPacer) {
    this.deps = deps
    this.pacer = pacer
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
    const { deps, pacer } = this
    const store = (summaries: readonly (Summary | ErrorCode)[]): void =>
      pacer.run(this.store(keys, summaries, nowMs), done)
    pacer.run(this.list(keys), () => summarize(deps.shareStates, { keys, pause: pacer.pause }, store))
  }

  private *list(keys: NamedKey[]): Steps {
    for (const group of this.deps.groups.views())
      for (const key of group.type === 'share' ? partitionKeys(group) : []) {
        keys.push(key)
        yield
      }
  }

  private *store(keys: readonly NamedKey[], summaries: readonly (Summary | ErrorCode)[], nowMs: number): Steps {
    const groups = new Map<string, Positions>()
    for (const [at, key] of keys.entries()) {
      const summary = summaries[at] as Summary | ErrorCode
      if (typeof summary !== 'number') this.add(key, summary, { groups, nowMs })
      else if (summary === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.deps.groups.shareStateMissing(key)
      yield
    }
    this.groups = groups
  }

  /**
   * Records a share partition's position. Share groups have no commit time, so we use the time at which we first saw
   * this position.
   */
  private add(
    { groupId, topicId, topic, partition }: NamedKey,
    { startOffset: offset, deliveryCompleteCount: finished }: Summary,
    { groups, nowMs }: { readonly groups: Map<string, Positions>; readonly nowMs: number },
  ): void {
    const last = this.groups.get(groupId)?.get(`${topicId}:${partition}`)
    const commitMs = last?.offset === offset && last.share?.finished === finished ? last.commitMs : nowMs
    const positions = getOrInsert(groups, groupId, () => new Map())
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
