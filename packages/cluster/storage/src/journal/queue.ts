import { LIMITS } from '@millrace/base'
import { groupCount, type JournaledLog, NO_PAYLOAD, type PendingEntry } from './group.ts'

/** The minimum size charged to an entry when space in a group is shared among logs. */
const MIN_TURN_BYTES = 256

/**
 * The queued entries of one partition. A recreated log shares this queue with the deleted log, because a replay relies
 * on the order of their entries.
 */
interface Lane {
  readonly name: string
  entries: number
  /** The total size of the lane's queued batches. */
  bytes: number
  /** The sequence number up to which this partition's queued entries have been synced directly in the segment. */
  syncedSequence: number
  /** Whether the entries after `syncedSequence` are waiting for a segment sync. */
  isHeld: boolean
}

interface Waiting {
  entry: PendingEntry
  readonly lane: Lane
  /** The entry's position in the order of arrival, starting at 1. */
  readonly sequence: number
}

/**
 * Owns the entries that wait for the journal, and decides which of them share the next write. The entries of a
 * partition keep their order, and those of different partitions may overtake each other. It does no I/O.
 */
export class JournalQueue {
  /** The queued entries, in order of arrival. */
  #waiting: Waiting[] = []
  readonly #lanes = new Map<string, Lane>()
  readonly #names = new WeakMap<Uint8Array, string>()
  #added = 0

  /** The number of entries that were ever added. */
  get added(): number {
    return this.#added
  }

  /** All entries up to this number have left the queue. */
  get taken(): number {
    return (this.#waiting[0]?.sequence ?? this.#added + 1) - 1
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  get entries(): PendingEntry[] {
    return this.#waiting.map(({ entry }) => entry)
  }

  get partitionCount(): number {
    return this.#lanes.size
  }

  /** The bytes of the log's batches that the journal would have to write. */
  bytesOf(log: JournaledLog): number {
    return this.#laneOf(log)?.bytes ?? 0
  }

  /** Whether the log has queued enough bytes to sync them directly in its segment instead of journaling them. */
  isLarge(log: JournaledLog): boolean {
    const lane = this.#laneOf(log)
    return lane !== undefined && !lane.isHeld && lane.bytes >= LIMITS.largeAppendBytes
  }

  add(entry: PendingEntry): void {
    const name = this.#nameOf(entry.key)
    let lane = this.#lanes.get(name)
    if (lane === undefined)
      this.#lanes.set(name, (lane = { name, entries: 0, bytes: 0, syncedSequence: 0, isHeld: false }))
    lane.entries++
    lane.bytes += entry.bytes
    this.#waiting.push({ entry, lane, sequence: ++this.#added })
  }

  /**
   * Keeps a log's entries out of journal writes until `release` is called, while its segment is being synced. Entries
   * that an earlier sync covered can still be written.
   */
  hold(log: JournaledLog): void {
    ;(this.#laneOf(log) as Lane).isHeld = true
  }

  release(log: JournaledLog): void {
    ;(this.#laneOf(log) as Lane).isHeld = false
  }

  /** Strips the batches from the log's entries up to the sequence number `until`. Returns the original entries. */
  dropBatches(log: JournaledLog, until: number): PendingEntry[] {
    const dropped: PendingEntry[] = []
    for (const waiting of this.#waiting) {
      const { entry, lane, sequence } = waiting
      if (sequence > until) break
      if (entry.log !== log) continue
      dropped.push(entry)
      waiting.entry = { ...entry, ...NO_PAYLOAD }
      lane.bytes -= entry.bytes
      lane.syncedSequence = sequence
    }
    return dropped
  }

  /**
   * Dequeues the entries for the next group, or none if all are held. `fit` returns how many of the ready bytes the
   * group may contain.
   */
  take(fit: (bytes: number) => number): PendingEntry[] {
    const ready = this.#waiting.filter(({ lane, sequence }) => !lane.isHeld || sequence <= lane.syncedSequence)
    const bytes = totalBytes(ready)
    const maxBytes = fit(Math.min(bytes, LIMITS.journalGroupBytes))
    const group = bytes <= maxBytes && ready.length <= LIMITS.journalGroupEntries ? ready : takeTurns(ready, maxBytes)
    if (group.length === this.#waiting.length) this.#waiting = []
    else {
      const taken = new Set(group)
      this.#waiting = this.#waiting.filter((waiting) => !taken.has(waiting))
    }
    return group.map(({ entry, lane }) => {
      lane.bytes -= entry.bytes
      if (--lane.entries === 0) this.#lanes.delete(lane.name)
      return entry
    })
  }

  clear(): void {
    this.#waiting = []
    this.#lanes.clear()
  }

  #laneOf(log: JournaledLog): Lane | undefined {
    return this.#lanes.get(this.#nameOf(log.journalKey))
  }

  #nameOf(key: Uint8Array): string {
    let name = this.#names.get(key)
    if (name === undefined) this.#names.set(key, (name = String.fromCharCode(...key)))
    return name
  }
}

/**
 * Picks the entries for one journal write fairly. Half of the space goes to the oldest entries, so that none starves.
 * The other half favors entries near the front of their own partition's queue, measured in bytes. A small append
 * therefore does not wait behind another partition's backlog.
 */
function takeTurns(ready: readonly Waiting[], maxBytes: number): Waiting[] {
  const maxEntries = LIMITS.journalGroupEntries
  const oldest = groupCount(ready, { entries: Math.ceil(maxEntries / 2), bytes: maxBytes / 2 })
  const group = ready.slice(0, oldest)
  let freeBytes = Math.max(maxBytes - totalBytes(group), maxBytes / 2)
  const ranks = new Map<Lane, number>()
  const candidates: { readonly waiting: Waiting; readonly rank: number }[] = []
  for (const waiting of ready.slice(oldest)) {
    const { entry, lane } = waiting
    // An `isIncomplete` entry is never picked out of order, because it must be written in the same group as the entries
    // that follow it.
    const rank = entry.isIncomplete === true ? Infinity : (ranks.get(lane) ?? 0) + Math.max(entry.bytes, MIN_TURN_BYTES)
    ranks.set(lane, rank)
    if (rank <= freeBytes + maxEntries * MIN_TURN_BYTES) candidates.push({ waiting, rank })
  }
  for (const { waiting } of candidates.sort((a, b) => a.rank - b.rank)) {
    freeBytes -= waiting.entry.bytes
    if (freeBytes < 0 || group.length >= maxEntries) break
    group.push(waiting)
  }
  return group.sort((a, b) => a.sequence - b.sequence)
}

function totalBytes(entries: readonly Waiting[]): number {
  return entries.reduce((sum, { entry }) => sum + entry.bytes, 0)
}
