import { ErrorCode, isRetriable, ZERO_UUID } from '@millrace/base'
import { responseError } from '../../cluster/check-response.ts'
import type { NewOffset } from '../../cluster/committed-offsets.ts'
import { type OwnedPartition, UNKNOWN_OFFSET, UNKNOWN_TOPIC_ERRORS } from '../../consumer/cursor.ts'
import { reactionTo } from '../../error-reactions.ts'
import { KafkaError } from '../../errors.ts'
import { partitionName } from '../../records/topic-partition.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import type { Member } from '../membership/member.ts'
import type { GroupStart } from './group-start.ts'
import type { GroupOffsets, OffsetInTopic } from './group-offsets.ts'

const RETRY_MS = 100

export interface CommitterDeps {
  readonly world: ClientWorld
  readonly offsets: GroupOffsets
  readonly groupStart: Pick<GroupStart, 'mark' | 'mayCommit'>
  readonly member: () => Pick<Member, 'groupMetadata' | 'fenced'>
  /** Aborted when the member leaves its group. */
  readonly signal: AbortSignal
}

/** An offset that the group has not committed yet. */
export interface UncommittedOffset extends OffsetInTopic {
  readonly owner: OwnedPartition
}

/** Commits offsets, one request at a time, so that an older one never overwrites a newer one. Each attempt recomputes them from the live cursors. */
export class Committer {
  /** Resolves when all started commits have completed. */
  ended: Promise<unknown> = Promise.resolve()
  private readonly deps: CommitterDeps

  constructor(deps: CommitterDeps) {
    this.deps = deps
  }

  /** The handled but uncommitted offsets of these partitions. If nothing is handled yet, that is the start position. */
  uncommittedOffsets(owners: readonly OwnedPartition[]): readonly UncommittedOffset[] {
    return owners
      .filter(({ cursor, committed }) => cursor.range.unresolvedStart === null && cursor.queue.handled !== committed)
      .filter((owner) => this.deps.groupStart.mayCommit(owner))
      .map((owner) => {
        const { offset, epoch: batchEpoch } = owner.cursor.queue.position
        return { ...this.commitTarget(owner), offset, batchEpoch }
      })
  }

  /**
   * Resolves when all that was handled before the call is committed. Rejects with `KafkaError` when the group no longer knows this member: its
   * partitions are read by other members, starting at the last commit.
   */
  commit(owners: readonly OwnedPartition[]): Promise<void> {
    return this.enqueue(() => this.uncommittedOffsets(owners))
  }

  /** Like `commit`, but outlasts the client's retry timeout: it gives up only at the signal, or after a permanent error. Never rejects. */
  async commitUntil(signal: AbortSignal, owners: readonly OwnedPartition[]): Promise<void> {
    while (!signal.aborted && (await this.commit(owners).then(() => false, isRetriable)))
      await sleep(this.deps.world, RETRY_MS, signal)
  }

  /** Commits the group's start offsets, unless another commit comes first: what is handled after that may belong to a transaction. */
  commitStartOffsets(owners: readonly OwnedPartition[]): Promise<void> {
    return this.enqueue(() => this.uncommittedOffsets(owners.filter(({ mustCommitStart }) => mustCommitStart)))
  }

  /** Commits these offsets, regardless of what was handled, unless their topics are recreated meanwhile. `force` also repeats this member's last commit, which others may have replaced. */
  commitOffsets(
    given: readonly (readonly [OwnedPartition, NewOffset])[],
    { force = false }: { readonly force?: boolean } = {},
  ): Promise<void> {
    const offsets = given.map(([owner, { offset, metadata }]) => ({
      pending: {
        ...this.commitTarget(owner),
        offset,
        batchEpoch: owner.epochs.before(offset),
        ...(metadata === undefined ? {} : { metadata }),
      },
      isNew: () => force || owner.committed !== offset || metadata !== undefined,
    }))
    return this.enqueue(() =>
      offsets.filter(({ pending, isNew }) => isOfPresentTopic(pending) && isNew()).map(({ pending }) => pending),
    )
  }

  /** Commits offsets of partitions that this member does not own. It is not retried after a rebalance. */
  async commitUnowned(given: readonly NewOffset[]): Promise<void> {
    if (given.length === 0) return
    const { offsets, member } = this.deps
    const byName = given.map((offset) => ({ ...offset, topicId: ZERO_UUID }))
    const [refused] = await this.inTurn(() =>
      offsets.commit(
        () => byName,
        () => member().groupMetadata,
      ),
    )
    if (refused !== undefined) throw responseError(refused[1], `commit for ${refused[0]}`)
  }

  /** Records that the group has committed an offset. */
  committed(pending: UncommittedOffset): void {
    if (!isOfPresentTopic(pending)) return
    pending.owner.committed = pending.offset
    pending.owner.mustCommitStart = false
  }

  private commitTarget(owner: OwnedPartition): Omit<UncommittedOffset, 'offset'> {
    const { topic, partition, topicId } = owner.cursor
    return { topic, partition, topicId, owner, ...this.deps.groupStart.mark(owner.cursor) }
  }

  private enqueue(derive: () => readonly UncommittedOffset[]): Promise<void> {
    return this.inTurn(() => this.send(() => derive().filter(isAllowed)))
  }

  private inTurn<T>(commit: () => Promise<T>): Promise<T> {
    const committing = this.ended.then(commit)
    this.ended = committing.catch(() => undefined)
    return committing
  }

  private async send(derive: () => readonly UncommittedOffset[]): Promise<void> {
    const { world, offsets, member, signal } = this.deps
    while (derive().length > 0) {
      let sent: readonly UncommittedOffset[] = []
      const attempt = (): readonly OffsetInTopic[] => {
        sent = derive()
        // Until the response arrives.
        for (const { owner } of sent) owner.committed = UNKNOWN_OFFSET
        return sent.map(withoutOwner)
      }
      const refused = await offsets.commit(attempt, () => member().groupMetadata)
      let rebalanceError: KafkaError | null = null
      let failure: KafkaError | null = null
      for (const pending of sent) {
        const result = refused.get(partitionName(pending))
        const code = result?.errorCode ?? ErrorCode.NONE
        if (code === ErrorCode.NONE) this.committed(pending)
        // The offset of an unknown topic stays uncommitted, in case the topic still exists.
        if (code === ErrorCode.NONE || UNKNOWN_TOPIC_ERRORS.has(code)) continue
        const error = responseError(result, describeOperation(pending))
        // The group may have started a generation that this member is about to learn of. If the member was removed, the next heartbeat reports that.
        const reaction = code === ErrorCode.ILLEGAL_GENERATION ? 'rebalance' : reactionTo(code)
        if (reaction === 'join' && pending.owner.isHeld) member().fenced()
        if (reaction === 'rebalance') rebalanceError = error
        else failure ??= error
      }
      if (failure !== null) throw failure
      if (rebalanceError === null) return
      if (signal.aborted) throw rebalanceError
      await sleep(world, RETRY_MS, signal)
    }
  }
}

/** An offset in its public form. */
export function withoutOwner(pending: UncommittedOffset): OffsetInTopic {
  const { owner: _, ...offset } = pending
  return offset
}

function isOfPresentTopic({ owner, topicId }: UncommittedOffset): boolean {
  return owner.cursor.topicId === topicId
}

/**
 * Only the current ownership of a partition may commit, because the coordinator checks the member, not its partitions:
 *
 * 1. A commit of offset 100 waits for a retry, and the member is fenced.
 * 2. Another member takes the partition over, and commits 500.
 * 3. This member rejoins. The retry would carry its new, valid generation, and rewind the group to 100.
 */
function isAllowed(pending: UncommittedOffset): boolean {
  if (pending.owner.state !== 'lost') return pending.owner.isHeld
  throw new KafkaError(
    ErrorCode.UNKNOWN_MEMBER_ID,
    describeOperation(pending),
    'the group has assigned the partition to another member',
  )
}

function describeOperation({ topic, partition }: UncommittedOffset): string {
  return `commit for topic ${topic} partition ${partition}`
}
