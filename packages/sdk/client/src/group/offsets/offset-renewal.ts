import { partitionKey } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import { OffsetWrites } from '../../cluster/offset-writes.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import { KafkaError } from '../../errors.ts'
import type { FailedRecords } from '../../records/failed-records.ts'
import { withDeadline } from '../../retry.ts'
import { sleep } from '../../world.ts'
import type { Member } from '../membership/member.ts'
import type { Committer } from './committer.ts'
import type { GroupOffsets } from './group-offsets.ts'
import { type GroupStart, isClientMetadata } from './group-start.ts'
import { readStopMark, withoutStopMark, withStopMark } from './stop-mark.ts'

/**
 * How often unchanged offsets are recommitted. At most two intervals pass between commits of an offset, which is still
 * less than the lowest possible `offsets.retention.minutes`.
 */
const INTERVAL_MS = 20_000
/** How long a closing member waits for its last renewal. */
const CLOSE_MS = 1_000

export interface OffsetRenewalDeps {
  readonly cluster: Cluster
  readonly group: string
  readonly fetchLoop: Pick<FetchLoop, 'owned'>
  readonly offsets: GroupOffsets
  readonly groupStart: Pick<GroupStart, 'mark'>
  readonly committer: Committer
  readonly member: Pick<Member, 'replaceIdentity'>
}

/** Why a member stops. See `StopMark`. */
export interface Stop {
  readonly error: string | null
  readonly records: FailedRecords | null
  /**
   * Whether a partition without a committed offset gets its start offset, to hold the mark. An application that stores
   * its offsets elsewhere must get none, because its lag would seem to grow forever.
   */
  readonly commitStart: boolean
}

/**
 * Periodically recommits a member's unchanged offsets, so that they do not expire. Apache Kafka counts an offset's
 * retention from its last commit, and deletes an expired offset as soon as no member subscribes to the topic. Without
 * renewal, restarting a consumer would lose its position in each partition that had been quiet or paused for a week.
 *
 * The offsets to renew are read from the coordinator, not taken from the member's position. The application may have
 * committed a different offset, added its own metadata, or committed in a transaction that the consumer does not see.
 * Only an offset that a late request of this member has stored is replaced by the commit that it has overwritten.
 *
 * If only transaction markers and aborted records follow an offset, the renewal moves it past them. Manual commits and
 * transactions stop before those, and once retention has deleted them, they look like records that the group missed.
 */
export class OffsetRenewal {
  private readonly deps: OffsetRenewalDeps

  constructor(deps: OffsetRenewalDeps) {
    this.deps = deps
  }

  /**
   * Renews offsets periodically until the signal is aborted. Errors are ignored, because the next round tries again,
   * and a lasting problem also makes the heartbeats fail.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { cluster, fetchLoop } = this.deps
    for (;;) {
      await sleep(cluster.world, INTERVAL_MS, signal)
      if (signal.aborted) return
      await this.renew(fetchLoop.owned).catch(() => undefined)
    }
  }

  /**
   * Renews the offsets at close, because a short-lived program never reaches a periodic renewal. Then adds the mark for
   * `stop` to one of them. Never rejects.
   */
  async renewBeforeLeaving(signal: AbortSignal, stop: Stop | null): Promise<void> {
    const { world } = this.deps.cluster
    for (const owner of this.deps.fetchLoop.owned) skipBufferedMarkers(owner)
    const renewing = this.renew(this.deps.fetchLoop.owned.filter((owner) => owner.committed >= 0 || mayAdvance(owner)))
    const limit = { world, signal, deadline: world.now() + CLOSE_MS, problem: 'the offsets were not renewed in time' }
    await withDeadline(renewing, limit).catch(() => undefined)
    if (stop !== null)
      await withDeadline(this.mark(stop), { ...limit, deadline: world.now() + CLOSE_MS }).catch(() => undefined)
  }

  /** Commits a stored offset again with a stop mark, unless the application keeps its own metadata there. */
  private async mark({ error, records, commitStart }: Stop): Promise<void> {
    const { cluster, group, fetchLoop, offsets, groupStart, committer } = this.deps
    const owner = fetchLoop.owned.find(
      (owned) =>
        owned.isHeld &&
        owned.startOffset !== null &&
        (records === null || partitionKey(owned) === partitionKey(records)),
    )
    if (owner === undefined) return
    const target = { topic: owner.topic, partition: owner.partition, topicId: owner.cursor.topicId, owner }
    const committedMs = committer.committedAt(owner)
    const span = records && { first: records.offset, last: records.lastOffset ?? records.offset }
    await OffsetWrites.of(cluster.world).renewing(group, async ({ claim, unanswered }) => {
      const found = (await offsets.fetch([target])).get(partitionKey(target))
      if (found === undefined || found instanceof KafkaError || !isClientMetadata(found.metadata)) return
      if (found.offset < 0 && !commitStart) return
      const stored = found.offset < 0 ? { offset: owner.startOffset ?? 0, ...groupStart.mark(owner.cursor) } : found
      const metadata = withStopMark(stored.metadata ?? '', { atMs: cluster.world.wallMs(), error, offsets: span })
      const marked = { ...target, offset: stored.offset, metadata, batchEpoch: Math.max(-1, found.leaderEpoch) }
      const isCurrent = (): boolean => owner.isHeld && committer.committedAt(owner) === committedMs && claim(owner)
      if (!(await committer.renew([marked], isCurrent))) unanswered()
    })
  }

  private async renew(owners: readonly OwnedPartition[]): Promise<void> {
    const { cluster, group, offsets, committer, member } = this.deps
    const oldestMs = cluster.world.now() - INTERVAL_MS
    const advancing = new Map(
      owners.flatMap((owner) => {
        const last = committer.lastCommit(owner)
        return last !== null && mayAdvance(owner) ? [[owner, last] as const] : []
      }),
    )
    // This is checked again after the stored offsets have been fetched. If a partition was committed in the meantime,
    // its fetched offset is obsolete and must not be renewed.
    const isDue = (owner: OwnedPartition): boolean =>
      owner.isHeld && (committer.committedAt(owner) <= oldestMs || advancing.get(owner) === committer.lastCommit(owner))
    const due = owners
      .filter((owner) => isDue(owner) && owner.cursor.range.unresolvedStart !== 'committed')
      .map((owner) => ({ topic: owner.topic, partition: owner.partition, topicId: owner.cursor.topicId, owner }))
    if (due.length === 0) return
    await OffsetWrites.of(cluster.world).renewing(group, async ({ claim, unanswered }) => {
      const responses = await offsets.fetch(due)
      const stored = due.flatMap((target) => {
        const found = responses.get(partitionKey(target))
        if (found === undefined || found instanceof KafkaError || found.offset < 0) return []
        const overwritten = offsets.wasUnanswered(target, found.offset) ? committer.lastCommit(target.owner) : null
        if (overwritten !== null && overwritten.offset !== found.offset) return overwritten
        const { offset, epoch } = isBeforeEmptyOffsets(target.owner, found.offset)
          ? target.owner.cursor.queue.takenPosition
          : { offset: found.offset, epoch: Math.max(-1, found.leaderEpoch) }
        return { ...target, offset, metadata: withoutOutdatedMark(found.metadata, target.owner), batchEpoch: epoch }
      })
      if (await committer.renew(stored, (owner) => isDue(owner) && claim(owner))) return
      // The unanswered commit could still arrive at any time. Only a new member ID makes the coordinator reject it.
      unanswered()
      await member.replaceIdentity()
    })
  }
}

/**
 * Removes a stop mark that no commit may replace for a long time: its error was about no record, or this member has
 * handled its records, but does not commit.
 */
function withoutOutdatedMark(metadata: string, { cursor }: OwnedPartition): string {
  const { offsets = null } = readStopMark(metadata) ?? {}
  return offsets === null || offsets.last < cursor.queue.handled ? withoutStopMark(metadata) : metadata
}

/** Whether the consumer has read past this offset, and has found no record for the application from there on. */
function isBeforeEmptyOffsets({ cursor: { range, queue } }: OwnedPartition, offset: number): boolean {
  return range.unresolvedStart === null && queue.emptyFrom <= offset && offset < queue.takenPosition.offset
}

/** Whether the stored offset may be before empty offsets. Another client may have committed it for this member. */
function mayAdvance(owner: OwnedPartition): boolean {
  const { emptyFrom, takenPosition } = owner.cursor.queue
  return owner.committed !== takenPosition.offset && isBeforeEmptyOffsets(owner, emptyFrom)
}

/** Reads past the markers that are buffered behind the last handled record, which a closing consumer has not opened. */
function skipBufferedMarkers({ cursor: { queue }, committed }: OwnedPartition): void {
  if (committed < queue.emptyFrom || queue.hasOpenRecords) return
  try {
    queue.open()
  } catch {
    // The next owner of the partition reports the corrupt batch.
  }
}
