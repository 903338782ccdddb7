import { assert, partitionKey } from '@millrace/base'
import type { TopicPartition } from '../../records/topic-partition.ts'

/**
 * The limit of concurrent commits. A broker handles a connection's requests one at a time, so more would only delay
 * heartbeats.
 */
const MAX_IN_FLIGHT = 5

interface Turn<Commit> {
  readonly partitions: Set<string>
  /** The commits that are merged into this request, or null if the request cannot be shared. */
  readonly commits: Commit[] | null
  /** Sends the request. It must not reject. */
  readonly send: () => Promise<void>
}

/**
 * Orders and merges commits. A partition is in only one request at a time, so that a retry of an older offset never
 * overwrites a newer one. Commits of other partitions proceed concurrently. Waiting commits are merged, so a slow
 * coordinator receives larger requests rather than more of them.
 */
export class CommitQueue<Commit> {
  private readonly send: (commits: readonly Commit[]) => Promise<void>
  private readonly waiting: Turn<Commit>[] = []
  private readonly busy = new Set<string>()
  private inFlight = 0

  /** `send` receives commits in the order in which they were added, and must not reject. */
  constructor(send: (commits: readonly Commit[]) => Promise<void>) {
    this.send = send
  }

  /** Queues a commit that can share a request. `partitions` must list every partition that it might include. */
  merge(partitions: readonly TopicPartition[], commit: Commit): void {
    const last = this.waiting.at(-1)
    if (last === undefined || last.commits === null) {
      const commits = [commit]
      return this.add(partitions, commits, () => this.send(commits))
    }
    last.commits.push(commit)
    for (const partition of partitions) last.partitions.add(partitionKey(partition))
  }

  /** Queues a request that cannot be merged with others, and returns its result. */
  alone<T>(partitions: readonly TopicPartition[], send: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => this.add(partitions, null, () => send().then(resolve, reject)))
  }

  private add(partitions: readonly TopicPartition[], commits: Commit[] | null, send: () => Promise<void>): void {
    this.waiting.push({ partitions: new Set(partitions.map(partitionKey)), commits, send })
    void Promise.resolve().then(() => this.dispatch())
  }

  private dispatch(): void {
    while (this.inFlight < MAX_IN_FLIGHT) {
      const [turn] = this.waiting
      if (turn === undefined || [...turn.partitions].some((name) => this.busy.has(name))) return
      this.waiting.shift()
      void this.run(turn)
    }
  }

  private async run({ partitions, send }: Turn<Commit>): Promise<void> {
    this.inFlight++
    const others = this.busy.size
    for (const name of partitions) this.busy.add(name)
    assert(this.busy.size === others + partitions.size, 'a partition is in only one commit request at a time')
    await send()
    for (const name of partitions) this.busy.delete(name)
    this.inFlight--
    this.dispatch()
  }
}
