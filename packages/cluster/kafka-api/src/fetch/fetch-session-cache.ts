import { brokerConfigValue } from '@millrace/settings'
import { type Clock, LIMITS, type Random } from '@millrace/base'
import { FetchSession } from './fetch-session.ts'

/**
 * A session that has been idle for this long can be evicted by any new session. An active session that is at least this
 * old can be evicted only by a new session with more partitions.
 */
const EVICTION_US = 120_000_000
const MAX_ID = 0x7fff_ffff

/** The value of `max.incremental.fetch.session.cache.slots`. */
export function sessionSlots(properties: ReadonlyMap<string, string>): number {
  return Number(brokerConfigValue(properties, 'max.incremental.fetch.session.cache.slots'))
}

/** What a new session would hold. */
export interface SessionRequest {
  readonly partitions: number
  readonly usesTopicIds: boolean
}

/**
 * A broker's fetch sessions, limited and evicted by Kafka's rules. When all slots are taken, a new session evicts the
 * least recently used session, provided that it has been idle for two minutes. Failing that, the new session evicts a
 * session that has fewer partitions and is at least two minutes old. If neither exists, no session is created.
 */
export class FetchSessionCache {
  private readonly clock: Clock
  private readonly random: Random
  private readonly slots: number
  private readonly maxPartitions: number
  /** The sessions by id, least recently used first. */
  private readonly sessions = new Map<number, FetchSession>()
  /** How many partitions of each session are included in `partitionCount`. */
  private readonly counted = new Map<FetchSession, number>()
  private partitionCount = 0

  constructor(
    world: { readonly clock: Clock; readonly random: Random },
    slots: number,
    maxPartitions = LIMITS.fetchSessionPartitions,
  ) {
    this.clock = world.clock
    this.random = world.random
    this.slots = slots
    this.maxPartitions = maxPartitions
  }

  get size(): number {
    return this.sessions.size
  }

  /** The number of partitions in all sessions. */
  get partitions(): number {
    return this.partitionCount
  }

  get(id: number): FetchSession | null {
    return this.sessions.get(id) ?? null
  }

  /** A new session without partitions yet; null when there is no room for it. */
  create({ partitions, usesTopicIds }: SessionRequest): FetchSession | null {
    const now = this.clock.monotonicUs()
    if (!this.tryEvict(partitions, now)) return null
    const session = new FetchSession(this.unusedId(), usesTopicIds, now)
    this.sessions.set(session.id, session)
    this.count(session, partitions)
    return session
  }

  /** Whether the cache has room for this many more partitions. */
  hasCapacityFor(partitions: number): boolean {
    return this.partitionCount + partitions <= this.maxPartitions
  }

  /** Marks the session as recently used, and recounts its partitions. */
  touch(session: FetchSession): void {
    session.lastUsedUs = this.clock.monotonicUs()
    if (!this.sessions.delete(session.id)) return
    this.sessions.set(session.id, session)
    this.count(session, session.size)
  }

  remove(id: number): void {
    const session = this.sessions.get(id)
    if (session === undefined) return
    this.sessions.delete(id)
    this.count(session, 0)
    this.counted.delete(session)
  }

  private tryEvict(partitions: number, now: number): boolean {
    while (this.sessions.size >= this.slots || !this.hasCapacityFor(partitions)) {
      const evicted =
        this.idleSession(now) ?? (this.sessions.size >= this.slots ? this.smallerSession(partitions, now) : null)
      if (evicted === null) return false
      this.remove(evicted.id)
    }
    return true
  }

  private idleSession(now: number): FetchSession | null {
    for (const session of this.sessions.values()) return now - session.lastUsedUs > EVICTION_US ? session : null
    return null
  }

  /** Returns the smallest session that is old enough to evict and has fewer than `partitions` partitions. */
  private smallerSession(partitions: number, now: number): FetchSession | null {
    let found: FetchSession | null = null
    for (const session of this.sessions.values()) {
      if (now - session.createdUs <= EVICTION_US || session.size >= partitions) continue
      if (found === null || session.size < found.size) found = session
    }
    return found
  }

  private unusedId(): number {
    for (;;) {
      const id = this.random.uint32() & MAX_ID
      if (id !== 0 && !this.sessions.has(id)) return id
    }
  }

  private count(session: FetchSession, partitions: number): void {
    this.partitionCount += partitions - (this.counted.get(session) ?? 0)
    this.counted.set(session, partitions)
  }
}
