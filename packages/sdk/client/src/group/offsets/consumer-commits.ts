import { NEW_OFFSETS, type NewOffset } from '../../cluster/committed-offsets.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import { mayContinue } from '../../errors.ts'
import { check } from '../../options.ts'
import { type ClientWorld, sleep } from '../../world.ts'
import { isInitializing } from '../group-partitions.ts'
import type { Committer } from './committer.ts'

export interface ConsumerCommitsDeps {
  readonly world: ClientWorld
  readonly fetchLoop: FetchLoop
  readonly committer: Committer
  /** Aborted when the consumer begins to close. */
  readonly stopped: AbortSignal
  /** Aborted when the member leaves its group. */
  readonly left: AbortSignal
  readonly fail: (error: unknown) => void
}

/** Chooses the offsets for `GroupConsumer.commit` and for the periodic commit. */
export class ConsumerCommits {
  private readonly deps: ConsumerCommitsDeps

  constructor(deps: ConsumerCommitsDeps) {
    this.deps = deps
  }

  /**
   * Commits all handled records. Inside a `for await` loop, `current` holds the partition of the record being handled.
   * The commit is rejected if that partition has moved to another member.
   */
  async commitHandled(current: readonly OwnedPartition[]): Promise<void> {
    const { fetchLoop, committer } = this.deps
    return committer.commit([...new Set([...fetchLoop.owned, ...current])])
  }

  async commitOffsets(offsets: readonly NewOffset[], options?: { readonly force?: boolean }): Promise<void> {
    const { fetchLoop, committer } = this.deps
    check('consumer.commit', NEW_OFFSETS, offsets)
    const given = offsets.flatMap((offset) => {
      const owner = fetchLoop.find(offset)
      return owner === undefined ? [] : [[owner, { ...offset }] as const]
    })
    // Wait for the committed offsets of newly assigned partitions, which may still be loading.
    const isKnown = (): boolean => !given.some(([owner]) => isInitializing(owner))
    if (!isKnown()) await fetchLoop.until(isKnown)
    if (options?.force === true) {
      const held = given.filter(([owner]) => owner.isHeld)
      const owners = new Set<OwnedPartition | undefined>(held.map(([owner]) => owner))
      const others = offsets.filter((offset) => !owners.has(fetchLoop.find(offset)))
      await Promise.all([committer.commitOffsets(held, options), committer.commitUnowned(others)])
      return
    }
    const isOwn = ([owner, { offset }]: (typeof given)[number]): boolean =>
      owner.isHeld && owner.cursor.range.unresolvedStart !== 'committed' && !owner.isStale(offset)
    return committer.commitOffsets(given.filter(isOwn))
  }

  /** Commits periodically. This continues during close, because a handler may hang until the close timeout. */
  async autoCommit(intervalMs: number): Promise<void> {
    const { world, fetchLoop, committer, stopped, left, fail } = this.deps
    for (;;) {
      await sleep(world, intervalMs, left)
      if (left.aborted) return
      await committer.commit(fetchLoop.owned).catch((error: unknown) => {
        if (!mayContinue(error) && !stopped.aborted) fail(error)
      })
    }
  }
}
