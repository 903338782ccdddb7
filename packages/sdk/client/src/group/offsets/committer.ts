import { ErrorCode, isRetriable, partitionKey, ZERO_UUID } from '@millrace/base'
import { type ErrorFields, responseError } from '../../cluster/check-response.ts'
import type { NewOffset } from '../../cluster/committed-offsets.ts'
import { type OwnedPartition, UNKNOWN_OFFSET, UNKNOWN_TOPIC_ERRORS } from '../../consumer/cursor.ts'
import { reactionTo } from '../../error-reactions.ts'
import { KafkaError } from '../../errors.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import type { Member } from '../membership/member.ts'
import { CommitQueue } from './commit-queue.ts'
import type { GroupStart } from './group-start.ts'
import type { GroupOffsets, OffsetInTopic } from './group-offsets.ts'

const RETRY_MS = 100

export interface CommitterDeps {
  readonly world: ClientWorld
  readonly offsets: GroupOffsets
  readonly groupStart: Pick<GroupStart, 'mark' | 'mayCommit'>
  readonly member: Pick<Member, 'groupMetadata' | 'fenced' | 'replaceIdentity'>
  /** Aborted when the member leaves its group. */
  readonly signal: AbortSignal
}

/** An offset that the group has not committed yet. */
export interface UncommittedOffset extends OffsetInTopic {
  readonly owner: OwnedPartition
}

/**
 * One commit call. Several calls can share a request, but an error fails only the calls that include the affected
 * partition.
 */
interface Commit extends PromiseWithResolvers<void> {
  readonly derive: () => readonly UncommittedOffset[]
  /** The partitions that a later call has already committed. A retry omits them, so that it cannot undo that commit. */
  readonly done: Set<string>
}

/** The pending commit calls in call order, each with the offsets of its latest attempt. */
type OpenCommits = Map<Commit, readonly UncommittedOffset[]>

/** The offsets and the errors of one request, by partition. */
interface Attempt {
  readonly sent: ReadonlyMap<string, UncommittedOffset>
  readonly refused: ReadonlyMap<string, ErrorFields>
}

/** Commits offsets in call order. Each attempt recomputes the offsets from the live cursors. */
export class Committer {
  /** Resolves when all started commits have completed. */
  ended: Promise<unknown> = Promise.resolve()
  private readonly deps: CommitterDeps
  private readonly queue = new CommitQueue<Commit>((commits) => this.send(commits))
  private readonly lastCommits = new WeakMap<
    OwnedPartition,
    { readonly offset: UncommittedOffset; readonly atMs: number }
  >()
  /** The value of `unansweredCommits` before the first attempt to commit each partition's start offset. */
  private readonly unansweredAtStart = new WeakMap<OwnedPartition, number>()

  constructor(deps: CommitterDeps) {
    this.deps = deps
  }

  /**
   * Returns the offsets that these partitions have reached but not yet committed. A partition in which no record has
   * been handled yet contributes its start position.
   */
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
   * Commits everything that was handled before the call. Rejects with `KafkaError` if the group no longer knows this
   * member, in which case other members resume its partitions from the last commit.
   */
  commit(owners: readonly OwnedPartition[]): Promise<void> {
    return this.enqueue(owners, () => this.uncommittedOffsets(owners.filter(isUnreleased)))
  }

  /**
   * Like `commit`, but retries beyond the client's retry timeout, until the signal is aborted or an error is permanent.
   * Never rejects.
   */
  async commitUntil(signal: AbortSignal, owners: readonly OwnedPartition[]): Promise<void> {
    while (!signal.aborted && (await this.commit(owners).then(() => false, isRetriable)))
      await sleep(this.deps.world, RETRY_MS, signal)
  }

  /**
   * Commits the start offsets of newly assigned partitions. A partition is skipped if another commit for it succeeds
   * first. Its position may then have moved past handled records, and a transactional consumer must commit those
   * records only in their transaction.
   */
  commitStartOffsets(owners: readonly OwnedPartition[], mode: 'handled' | 'manual'): Promise<void> {
    // Remember how many commits have gone unanswered so far. `fenceLateStart` later compares the count, to learn
    // whether an attempt of this commit may have got no response. This matters only with transactions, which always use
    // manual commits.
    if (mode === 'manual')
      for (const owner of owners)
        if (!this.unansweredAtStart.has(owner)) this.unansweredAtStart.set(owner, this.deps.offsets.unansweredCommits)
    const commit = createCommit(() => this.uncommittedOffsets(owners.filter(({ mustCommitStart }) => mustCommitStart)))
    void this.queue.alone(owners, () => this.send([commit]))
    return this.track(commit.promise)
  }

  /**
   * Commits the given offsets, regardless of which records were handled. An offset is dropped if its topic is recreated
   * in the meantime. An offset that equals this member's last commit is normally skipped. `force` sends it anyway, in
   * case another member has overwritten that commit.
   */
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
      isNew: () => force || (isUnreleased(owner) && (owner.committed !== offset || metadata !== undefined)),
    }))
    const owners = given.map(([owner]) => owner)
    return this.enqueue(owners, () =>
      offsets.filter(({ pending, isNew }) => isOfPresentTopic(pending) && isNew()).map(({ pending }) => pending),
    )
  }

  /** Commits offsets of partitions that this member does not own. It is not retried after a rebalance. */
  async commitUnowned(given: readonly NewOffset[]): Promise<void> {
    if (given.length === 0) return
    const byName = given.map((offset) => ({ ...offset, topicId: ZERO_UUID }))
    const [refused] = await this.track(this.queue.alone(given, () => this.request(() => byName)))
    if (refused !== undefined) throw responseError(refused[1], `commit for ${refused[0]}`)
  }

  /**
   * Commits the group's stored offsets again so that they do not expire, skipping partitions for which `isCurrent` is
   * false. Resolves with false if no response arrived. `ended` does not wait for this commit, because nothing is lost
   * if a rebalance makes it fail.
   */
  renew(stored: readonly UncommittedOffset[], isCurrent: (owner: OwnedPartition) => boolean): Promise<boolean> {
    const { offsets, member } = this.deps
    const derive = (): readonly OffsetInTopic[] =>
      stored.filter((offset) => isOfPresentTopic(offset) && isCurrent(offset.owner)).map(withoutOwner)
    return this.queue.alone(
      stored,
      async () => derive().length === 0 || offsets.commitOnce(derive, () => member.groupMetadata),
    )
  }

  /**
   * Returns when the partition was last committed, on the client's clock, or -Infinity if it has not been committed
   * since it was assigned. Commits by `renew` do not count.
   */
  committedAt(owner: OwnedPartition): number {
    return this.lastCommits.get(owner)?.atMs ?? Number.NEGATIVE_INFINITY
  }

  /** Returns the partition's last commit, or null if there was none or a later one has an unknown outcome. */
  lastCommit(owner: OwnedPartition): UncommittedOffset | null {
    const last = this.lastCommits.get(owner)?.offset
    return last?.offset === owner.committed ? last : null
  }

  /** Records that the group has committed an offset. */
  committed(pending: UncommittedOffset): void {
    if (!isOfPresentTopic(pending)) return
    pending.owner.committed = pending.offset
    pending.owner.mustCommitStart = false
    this.lastCommits.set(pending.owner, { offset: pending, atMs: this.deps.world.now() })
    this.fenceLateStart(pending.owner)
  }

  /**
   * Called once a partition's start offset is committed. If an earlier attempt of that commit got no response, the
   * request could still arrive later and overwrite an offset that a transaction has committed. To have such a request
   * rejected, the member rejoins with a new ID before it delivers the partition's first record.
   */
  private fenceLateStart(owner: OwnedPartition): void {
    const { offsets, member } = this.deps
    const before = this.unansweredAtStart.get(owner)
    this.unansweredAtStart.delete(owner)
    if (before === undefined || before === offsets.unansweredCommits || !owner.isHeld) return
    owner.state = 'stopped'
    void member.replaceIdentity()
  }

  private commitTarget(owner: OwnedPartition): Omit<UncommittedOffset, 'offset'> {
    const { topic, partition, topicId } = owner.cursor
    return { topic, partition, topicId, owner, ...this.deps.groupStart.mark(owner.cursor) }
  }

  private enqueue(owners: readonly OwnedPartition[], derive: Commit['derive']): Promise<void> {
    const commit = createCommit(derive)
    this.queue.merge(owners, commit)
    return this.track(commit.promise)
  }

  private track<T>(committing: Promise<T>): Promise<T> {
    const settled = committing.catch(() => undefined)
    this.ended = this.ended.then(() => settled)
    return committing
  }

  private request(derive: () => readonly OffsetInTopic[]): Promise<ReadonlyMap<string, ErrorFields>> {
    const { offsets, member } = this.deps
    return offsets.commit(derive, () => member.groupMetadata)
  }

  /** Settles each of the commits. Never rejects. */
  private async send(commits: readonly Commit[]): Promise<void> {
    const { world, signal } = this.deps
    const open: OpenCommits = new Map(commits.map((commit) => [commit, []]))
    try {
      for (let sent = mergeOffsets(open); sent.size > 0; sent = mergeOffsets(open)) {
        const refused = await this.request(() => {
          sent = mergeOffsets(open)
          return Array.from(sent.values(), withoutOwner)
        })
        for (const [name, pending] of sent) if (!refused.has(name)) this.committed(pending)
        for (const [commit, own] of open) if (this.settle(commit, own, { sent, refused })) open.delete(commit)
        if (open.size > 0) await sleep(world, RETRY_MS, signal)
      }
    } catch (error) {
      for (const commit of open.keys()) commit.reject(error)
    }
  }

  /** Resolves or rejects a commit from the result of an attempt. Returns false if it must be retried instead. */
  private settle(commit: Commit, own: readonly UncommittedOffset[], { sent, refused }: Attempt): boolean {
    const { member, signal } = this.deps
    let mustRetry = false
    let failure: KafkaError | null = null
    for (const pending of own) {
      const name = partitionKey(pending)
      const result = refused.get(name)
      if (result === undefined) commit.done.add(name)
      // A deleted topic does not fail the commit. Its offset is not marked as committed, because the topic may return.
      if (result === undefined || UNKNOWN_TOPIC_ERRORS.has(result.errorCode)) continue
      const code = result.errorCode
      // Retry ILLEGAL_GENERATION, because this member may be about to learn of a new generation. If the member was
      // removed, the next heartbeat reports that.
      const reaction = code === ErrorCode.ILLEGAL_GENERATION ? 'rebalance' : reactionTo(code)
      if (reaction === 'join' && pending.owner.isHeld) member.fenced()
      const isOfLaterCall =
        code === ErrorCode.OFFSET_METADATA_TOO_LARGE && sent.get(name)?.metadata !== pending.metadata
      if (isOfLaterCall || (reaction === 'rebalance' && !signal.aborted)) mustRetry = true
      else failure ??= responseError(result, describeOperation(pending))
    }
    if (failure !== null) commit.reject(failure)
    else if (mustRetry) return false
    else commit.resolve()
    return true
  }
}

function createCommit(derive: Commit['derive']): Commit {
  return { ...Promise.withResolvers<void>(), derive, done: new Set() }
}

/**
 * Merges the offsets of the pending commit calls for the next attempt. For each partition, the latest call wins. Two
 * kinds of calls are settled here and removed from `open`:
 *
 * - A call with nothing to commit is resolved.
 * - A call that includes a moved partition is rejected. If it is the only call left, its error is thrown instead.
 */
function mergeOffsets(open: OpenCommits): ReadonlyMap<string, UncommittedOffset> {
  const merged = new Map<string, UncommittedOffset>()
  for (const commit of open.keys()) {
    let own: readonly UncommittedOffset[] = []
    try {
      own = commit.derive().filter((pending) => !commit.done.has(partitionKey(pending)))
      own.forEach(checkOwned)
      if (own.length === 0) commit.resolve()
    } catch (error) {
      if (open.size === 1) throw error
      commit.reject(error)
      own = []
    }
    if (own.length === 0) open.delete(commit)
    else open.set(commit, own)
    for (const pending of own) {
      // Treat the committed offset as unknown until the response arrives. Otherwise a later call that commits the
      // previous offset again would be skipped as redundant.
      pending.owner.committed = UNKNOWN_OFFSET
      merged.set(partitionKey(pending), pending)
    }
  }
  return merged
}

export function withoutOwner(pending: UncommittedOffset): OffsetInTopic {
  const { owner: _, ...offset } = pending
  return offset
}

/**
 * A commit without `force` skips a partition that is revoked while it waits, as it skips one that was revoked before
 * the call. An ordinary rebalance thus fails neither the caller nor the commit of its other partitions.
 */
function isUnreleased({ state }: OwnedPartition): boolean {
  return state !== 'released'
}

function isOfPresentTopic({ owner, topicId }: UncommittedOffset): boolean {
  return owner.cursor.topicId === topicId
}

/**
 * Throws unless this member has owned the offset's partition ever since it read the offset.
 * The coordinator does not check who owns a partition, so this could otherwise happen:
 *
 * 1. A commit of offset 100 waits for a retry, and the member is fenced.
 * 2. Another member takes over the partition and commits 500.
 * 3. This member rejoins. The retry carries its new, valid generation, and rewinds the group to 100.
 */
function checkOwned(pending: UncommittedOffset): void {
  if (pending.owner.isHeld) return
  throw new KafkaError(
    pending.owner.state === 'lost' ? ErrorCode.UNKNOWN_MEMBER_ID : ErrorCode.REBALANCE_IN_PROGRESS,
    describeOperation(pending),
    'the group has assigned the partition to another member',
  )
}

function describeOperation({ topic, partition }: UncommittedOffset): string {
  return `commit for topic ${topic} partition ${partition}`
}
