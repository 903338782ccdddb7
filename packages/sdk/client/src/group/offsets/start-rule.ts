import type { StartPosition } from '../../cluster/list-offsets.ts'

/**
 * How long a handled record is delivered again to an application that has never tried to commit. No fact tells one that
 * buffers records from one that never commits, whose replay needs a bound. `commitStart` avoids the question.
 */
export const FIRST_COMMIT_MS = 300_000

/** When a group began to read a topic. Commits and rebalances spread it, and the lowest value of each field wins. */
export interface Origin {
  /** How many partitions the topic had then. */
  readonly partitions: number
  /** The time in milliseconds since the Unix epoch, or infinity if the group begins only now. */
  readonly sinceMs: number
}

/** What a member knows about a partition without a committed offset. */
export interface StartFacts extends Origin {
  readonly partition: number
  /** Whether the group has tried to commit in the topic, may still do so, or has let `FIRST_COMMIT_MS` pass. */
  readonly commits: 'yes' | 'not yet' | 'never'
  /** Where the partition's first owner began, and where the last one wants a group without commits to continue. */
  readonly handedOver: { readonly first: number; readonly offset: number } | undefined
  /** How long ago a remaining member got its first record of the topic, or 0 if none has got one. */
  readonly readMs: number
  readonly hasLeader: boolean
  readonly wallMs: number
}

/**
 * Decides where a group with `from: 'latest'` starts in a partition without a committed offset: at the first record
 * that was written after the group began, as exactly as that is known. Only a group that never commits moves on.
 */
export function startOf(facts: StartFacts): StartPosition {
  const { commits, handedOver, sinceMs, readMs, wallMs } = facts
  const offset = commits === 'never' ? handedOver?.offset : handedOver?.first
  if (offset !== undefined) return offset === 0 ? 'earliest' : { offset }
  // Producers may write to the next leader before this member can look up the end.
  const end = facts.hasLeader ? 'latest' : { timestamp: wallMs }
  if (commits === 'never') return end
  // Producers may write to an added partition before the group discovers it (KIP-1327).
  if (facts.partition >= facts.partitions) return 'earliest'
  if (sinceMs === Infinity) return end
  // The owner that has stopped may have been the only member to know that the group never commits. The bound
  // stands still from the first delivery on, so that an outage of any length does not move it.
  return { timestamp: commits === 'yes' ? sinceMs : Math.max(sinceMs, wallMs - readMs - FIRST_COMMIT_MS) }
}

export function earlierOrigin(a: Origin, b: Origin = a): Origin {
  return { partitions: Math.min(a.partitions, b.partitions), sinceMs: Math.min(a.sinceMs, b.sinceMs) }
}
