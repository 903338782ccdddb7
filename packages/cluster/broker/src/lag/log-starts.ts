import { getOrInsert, type Timer, type Uuid } from '@millrace/base'
import { BoundsCollector, type BoundsCollectorDeps } from './bounds-collector.ts'

const NO_OFFSETS: ReadonlySet<number> = new Set()
/** Lets the lookups of one expiry round share their requests. */
const QUERY_DELAY_US = 100_000

/** Remembers the log start offsets of partitions on any broker, so that offsets can expire with their records. */
export class LogStarts {
  private readonly deps: BoundsCollectorDeps
  private readonly collector: BoundsCollector
  private readonly known = new Map<Uuid, Map<number, number>>()
  private readonly wanted = new Map<Uuid, Set<number>>()
  /** Set from the first lookup until the leaders have responded. */
  private timer: Timer | null = null

  constructor(deps: BoundsCollectorDeps) {
    this.deps = deps
    this.collector = new BoundsCollector(deps, ({ topicId, partition }, { logStart }) => {
      getOrInsert(this.known, topicId, () => new Map<number, number>()).set(partition, logStart)
    })
  }

  /** Returns the last known log start offset, or 0. If only the leader knows it, a later call gets its response. */
  of(topicId: Uuid, partition: number): number {
    const { topics } = this.deps.membership.image
    if (this.known.size > topics.size) for (const id of this.known.keys()) if (!topics.has(id)) this.known.delete(id)
    if (this.collector.lookUpLocal({ topicId, partition }) === null) {
      getOrInsert(this.wanted, topicId, () => new Set<number>()).add(partition)
      this.timer ??= this.deps.world.timers.after(QUERY_DELAY_US, () => this.query())
    }
    return this.known.get(topicId)?.get(partition) ?? 0
  }

  end(): void {
    this.timer?.cancel()
    this.collector.end()
  }

  private query(): void {
    for (const [topicId, partitions] of this.wanted)
      for (const partition of partitions) this.collector.lookUp({ topicId, partition, offsets: NO_OFFSETS })
    this.wanted.clear()
    this.collector.queryLeaders(() => (this.timer = null))
  }
}
