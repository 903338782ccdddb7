// An automatic commit that overlaps the next batch must arrive before the offsets of that batch's transaction, or it would replace them.

/** The group of each commit in flight. It is shared by the process, because the producer may belong to another `Kafka`, as in NestJS. */
const groups = new Map<Promise<void>, string>()

/** `commit` must not reject. */
export function trackOverlappingCommit(group: string, commit: Promise<void>): void {
  groups.set(commit, group)
  void commit.then(() => groups.delete(commit))
}

export function overlappingCommits(group: string): Promise<void>[] {
  return [...groups.keys()].filter((commit) => groups.get(commit) === group)
}
