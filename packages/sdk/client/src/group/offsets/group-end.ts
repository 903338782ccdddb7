import { partitionKey } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import type { IdentifiedPartition } from '../../cluster/committed-offsets.ts'
import type { ConnectionPool } from '../../cluster/connection-pool.ts'
import { EARLIEST, LATEST, listOffsets } from '../../cluster/list-offsets.ts'
import type { FetchRange } from '../../consumer/cursor.ts'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { sleep } from '../../world.ts'
import type { Member } from '../membership/member.ts'
import type { GroupSettings } from '../options.ts'
import type { GroupOffsets } from './group-offsets.ts'

const CHECK_MS = 250
/** The longest session that brokers allow by default in a KIP-848 group, whose members are not told its length. */
const MAX_SESSION_MS = 60_000

interface GroupEndDeps {
  readonly cluster: Cluster
  readonly pool: ConnectionPool
  readonly fetchLoop: FetchLoop
  readonly offsets: GroupOffsets
  readonly signal: AbortSignal
}

/** Decides when a member with `until: 'end'` stops. */
export class GroupEnd {
  private readonly deps: GroupEndDeps
  private readonly settings: GroupSettings
  private readonly ends = new Map<string, IdentifiedPartition & { readonly end: number; readonly isEmpty: boolean }>()
  /** How many partitions the member owned at the last check, or null if it had to wait for the other ones. */
  private settledCount: number | null = null

  constructor(deps: GroupEndDeps, settings: GroupSettings) {
    this.deps = deps
    this.settings = settings
  }

  get isReached(): boolean {
    return this.settledCount !== null && this.settledCount === this.deps.fetchLoop.owned.length && this.hasReadOwn
  }

  /** Looks up the end offsets. Called before the member joins its group. */
  async lookUp(topics: readonly string[]): Promise<void> {
    const { cluster, pool, signal } = this.deps
    for (const topic of topics) {
      const { topicId, partitions } = await cluster.topicWith(Infinity, topic, signal)
      const all = partitions.map(({ partition }) => ({ topic, topicId, partition }))
      const options = { pool, signal, committedOnly: this.settings.committedOnly }
      const find = (timestamp: number) =>
        listOffsets(
          cluster,
          all.map((entry) => ({ ...entry, timestamp })),
          options,
        )
      const ends = await find(LATEST)
      const starts = await find(EARLIEST)
      for (const [at, entry] of all.entries()) {
        const end = ends[at]?.offset ?? 0
        this.ends.set(partitionKey(entry), { ...entry, end, isEmpty: (starts[at]?.offset ?? 0) >= end })
      }
    }
  }

  range(topicPartition: TopicPartition): Pick<FetchRange, 'end' | 'untilEnd'> {
    const known = this.ends.get(partitionKey(topicPartition))
    return { end: known === undefined || this.deps.cluster.isRecreated(known) ? 0 : known.end, untilEnd: true }
  }

  /**
   * Calls `onReached` when the member has read its partitions, and the group has committed the others. Until then, they
   * may be on their way to this member.
   *
   * Members whose application does not commit would wait for each other forever. Such a member stops after two
   * sessions, and the remaining members take over its partitions.
   */
  async watch(member: Member, onReached: () => void): Promise<void> {
    const { cluster, fetchLoop, signal } = this.deps
    const { protocol, sessionTimeoutMs } = this.settings
    const sessionMs = Math.max(sessionTimeoutMs, protocol === 'classic' ? 0 : MAX_SESSION_MS)
    for (let idleMs = 0; !signal.aborted; await sleep(cluster.world, CHECK_MS, signal)) {
      idleMs = member.isJoined && member.outage === null && this.hasReadOwn ? idleMs + CHECK_MS : 0
      const { length } = fetchLoop.owned
      const isStuck = idleMs > 2 * sessionMs && this.lacksOwnCommits
      const isSettled = isStuck || (idleMs > 0 && (await this.areOthersCommitted()))
      this.settledCount = isSettled ? length : null
      if (this.isReached) onReached()
    }
  }

  private get hasReadOwn(): boolean {
    return this.deps.fetchLoop.owned.every((owner) => owner.isAtEnd && !owner.mustCommitStart)
  }

  /** The partitions that had records at the start, and whose topics still exist. */
  private get required(): readonly (IdentifiedPartition & { readonly end: number })[] {
    const { cluster } = this.deps
    const isGone = (entry: IdentifiedPartition): boolean =>
      cluster.cachedTopic(entry.topic) === null || cluster.isRecreated(entry)
    return [...this.ends.values()].filter((entry) => !entry.isEmpty && !isGone(entry))
  }

  private get lacksOwnCommits(): boolean {
    if (this.settings.commit !== 'manual') return false
    return this.required.some((entry) => (this.deps.fetchLoop.find(entry)?.committed ?? entry.end) < entry.end)
  }

  private async areOthersCommitted(): Promise<boolean> {
    const others = this.required.filter((entry) => this.deps.fetchLoop.find(entry) === undefined)
    const committed = others.length === 0 ? null : await this.deps.offsets.fetch(others).catch(() => null)
    return others.every((entry) => {
      const found = committed?.get(partitionKey(entry))
      return found !== undefined && 'offset' in found && found.offset >= entry.end
    })
  }
}
