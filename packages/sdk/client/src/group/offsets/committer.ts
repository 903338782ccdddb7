import { ErrorCode, isRetriable } from '@millrace/base'
import { responseError } from '../../cluster/check-response.ts'
import type { NewOffset } from '../../cluster/committed-offsets.ts'
import { type Ownership, UNCERTAIN } from '../../consumer/lease.ts'
import { reactionTo } from '../../error-reactions.ts'
import { KafkaError } from '../../errors.ts'
import { nameOf } from '../../records/topic-partition.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import type { Member } from '../membership/member.ts'
import type { GroupStart } from './group-start.ts'
import type { GroupOffsets, OffsetInTopic } from './group-offsets.ts'

/** The topic was deleted, or a broker does not know it yet. The offset stays pending, in case the topic still exists. */
const UNKNOWN_TOPIC_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])
const RETRY_MS = 100

export interface CommitterParts {
  readonly world: ClientWorld
  readonly offsets: GroupOffsets
  readonly beginning: Pick<GroupStart, 'mark'>
  readonly member: () => Pick<Member, 'committer' | 'fenced'>
  /** Aborted when the member leaves its group. */
  readonly signal: AbortSignal
}

/** An offset that the group has not committed yet. */
export interface OpenOffset extends OffsetInTopic {
  readonly owner: Ownership
}

/** Commits offsets, one request at a time, so that an older one never overwrites a newer one. Each attempt recomputes them from the live leases. */
export class Committer {
  /** Resolves when all started commits have completed. */
  ended: Promise<void> = Promise.resolve()
  private readonly parts: CommitterParts

  constructor(parts: CommitterParts) {
    this.parts = parts
  }

  /** The handled but uncommitted offsets of these partitions. If nothing is handled yet, that is the start position. */
  handledIn(owners: readonly Ownership[]): readonly OpenOffset[] {
    return owners
      .filter(({ lease, committed }) => lease.terms.search === null && lease.queue.handled !== committed)
      .map((owner) => {
        const { offset, epoch: batchEpoch } = owner.lease.queue.position
        return { ...this.placeOf(owner), offset, batchEpoch }
      })
  }

  /**
   * Resolves when all that was handled before the call is committed. Rejects with `KafkaError` when the group no longer knows this member: its
   * partitions are read by other members, starting at the last commit.
   */
  commit(owners: readonly Ownership[]): Promise<void> {
    return this.inOrder(() => this.handledIn(owners))
  }

  /** Like `commit`, but outlasts the client's retry timeout: it gives up only at the signal, or after a permanent error. Never rejects. */
  async commitUntil(signal: AbortSignal, owners: readonly Ownership[]): Promise<void> {
    while (!signal.aborted && (await this.commit(owners).then(() => false, isRetriable)))
      await sleep(this.parts.world, RETRY_MS, signal)
  }

  /** Commits the group's start offsets, unless another commit comes first: what is handled after that may belong to a transaction. */
  commitStarts(owners: readonly Ownership[]): Promise<void> {
    return this.inOrder(() => this.handledIn(owners.filter(({ mustCommitStart }) => mustCommitStart)))
  }

  /** Commits these offsets, regardless of what was handled, unless their topics are recreated meanwhile. */
  commitOffsets(given: readonly (readonly [Ownership, NewOffset])[]): Promise<void> {
    const offsets = given.map(([owner, { offset, metadata }]) => ({
      open: {
        ...this.placeOf(owner),
        offset,
        batchEpoch: owner.epochs.before(offset),
        ...(metadata === undefined ? {} : { metadata }),
      },
      isNew: () => owner.committed !== offset || metadata !== undefined,
    }))
    return this.inOrder(() =>
      offsets.filter(({ open, isNew }) => isOfPresentTopic(open) && isNew()).map(({ open }) => open),
    )
  }

  /** Records that the group has committed an offset. */
  committed(open: OpenOffset): void {
    if (!isOfPresentTopic(open)) return
    open.owner.committed = open.offset
    open.owner.mustCommitStart = false
  }

  private placeOf(owner: Ownership): Omit<OpenOffset, 'offset'> {
    const { topic, partition, topicId } = owner.lease
    return { topic, partition, topicId, owner, ...this.parts.beginning.mark(owner.lease) }
  }

  private inOrder(derive: () => readonly OpenOffset[]): Promise<void> {
    const committing = this.ended.then(() => this.send(() => derive().filter(isAllowed)))
    this.ended = committing.catch(() => undefined)
    return committing
  }

  private async send(derive: () => readonly OpenOffset[]): Promise<void> {
    const { world, offsets, member, signal } = this.parts
    while (derive().length > 0) {
      let sent: readonly OpenOffset[] = []
      const attempt = (): readonly OffsetInTopic[] => {
        sent = derive()
        // Until the response arrives.
        for (const { owner } of sent) owner.committed = UNCERTAIN
        return sent.map(withoutOwner)
      }
      const refused = await offsets.commit(attempt, () => member().committer)
      let passing: KafkaError | null = null
      let failure: KafkaError | null = null
      for (const open of sent) {
        const result = refused.get(nameOf(open))
        const code = result?.errorCode ?? ErrorCode.NONE
        if (code === ErrorCode.NONE) this.committed(open)
        if (code === ErrorCode.NONE || UNKNOWN_TOPIC_ERRORS.has(code)) continue
        const error = responseError(result, whatOf(open))
        // The group may have started a generation that this member is about to learn of. If the member was removed, the next heartbeat reports that.
        const reaction = code === ErrorCode.ILLEGAL_GENERATION ? 'rebalance' : reactionTo(code)
        if (reaction === 'join' && open.owner.isHeld) member().fenced()
        if (reaction === 'rebalance') passing = error
        else failure ??= error
      }
      if (failure !== null) throw failure
      if (passing === null) return
      if (signal.aborted) throw passing
      await sleep(world, RETRY_MS, signal)
    }
  }
}

/** An offset in its public form. */
export function withoutOwner(open: OpenOffset): OffsetInTopic {
  const { owner: _, ...offset } = open
  return offset
}

function isOfPresentTopic({ owner, topicId }: OpenOffset): boolean {
  return owner.lease.topicId === topicId
}

/** Other members consume a partition that is no longer owned. This member may have rejoined, in which case the coordinator would accept the stale offset. */
function isAllowed(open: OpenOffset): boolean {
  if (open.owner.state !== 'lost') return open.owner.isHeld
  throw new KafkaError(
    ErrorCode.UNKNOWN_MEMBER_ID,
    whatOf(open),
    'the group has assigned the partition to another member',
  )
}

function whatOf({ topic, partition }: OpenOffset): string {
  return `commit for topic ${topic} partition ${partition}`
}
