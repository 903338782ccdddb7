// Tracks automatic commits that are still in flight when the next batch starts. A transaction in that batch must wait
// for these commits, or a late commit could overwrite the transaction's newer offsets.

/**
 * Maps each commit in flight to its group ID. The map is process-wide, because the consumer and the transactional
 * producer may come from different `Kafka` instances, as in NestJS.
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
