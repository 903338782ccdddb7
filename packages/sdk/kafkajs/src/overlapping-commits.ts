// Tracks automatic commits that overlap the next batch. That batch's transaction must wait for such a commit, which
// could otherwise overwrite the transaction's offsets.

/**
 * Maps each commit in flight to its group. The map is process-wide, because the producer may belong to another `Kafka`
 * instance, as in NestJS.
 */
const groups = new Map<Promise<void>, string>()

/** Registers a commit in flight. `commit` must not reject. */
export function trackOverlappingCommit(group: string, commit: Promise<void>): void {
  groups.set(commit, group)
  void commit.then(() => groups.delete(commit))
}

export function overlappingCommits(group: string): Promise<void>[] {
  return [...groups.keys()].filter((commit) => groups.get(commit) === group)
}
