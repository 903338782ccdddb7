import type { ConsumedRecord } from '../records/record.ts'

/** Records that are dispatched together: a single one, or a batch. */
export class Entry {
  /** The entry's records. Empty for control records and gaps, and once the records are handled. */
  records: ConsumedRecord[]
  count = 0
  /** The offset at which this entry begins. It can be committed when all earlier entries are done. */
  readonly from: number
  readonly fromEpoch: number
  /** The offset after the records. */
  next: number
  bytes = 0
  /**
   * The memory that the entry uses in addition to its records. It is 0 until the entry has to wait, either for a retry
   * or for another entry with the same key.
   */
  overhead = 0
  isDone = false
  isRunning = false
  /** The key, if records with the same key are handled in order. */
  key: string | null = null
  /** The number of failed attempts, and when the next one is due. */
  failures = 0
  dueMs = 0
  /** How many of the failures were not the record's fault, and so used up no attempt. */
  waits = 0
  /** The neighbors in an `EntryList`, and the successor in `KeyQueues`. */
  older: Entry | null = null
  newer: Entry | null = null
  nextOfKey: Entry | null = null

  constructor(records: ConsumedRecord[], from: number, fromEpoch: number) {
    this.records = records
    this.from = from
    this.fromEpoch = fromEpoch
    this.next = from
  }
}

/**
 * A partition's unfinished entries in offset order. A finished entry is unlinked wherever it is in the list, which
 * frees its memory.
 */
export class EntryList {
  oldest: Entry | null = null
  newest: Entry | null = null
  size = 0

  add(entry: Entry): void {
    entry.older = this.newest
    if (this.newest === null) this.oldest = entry
    else this.newest.newer = entry
    this.newest = entry
    this.size++
  }

  remove(entry: Entry): void {
    const { older, newer } = entry
    if (older === null) this.oldest = newer
    else older.newer = newer
    if (newer === null) this.newest = older
    else newer.older = older
    entry.older = null
    entry.newer = null
    this.size--
  }
}

/**
 * Holds the entries that must wait because an earlier entry with the same key is unfinished. There is one queue per
 * key. The queues are linked lists because they can grow long.
 */
export class KeyQueues {
  private readonly queues = new Map<string, { first: Entry | null; last: Entry | null }>()

  /** Adds an entry, and returns whether it must wait for an earlier entry or a running call with its key. */
  add(entry: Entry, key: string, running: ReadonlySet<string>): boolean {
    const queue = this.queues.get(key)
    if (queue === undefined) {
      const first = running.has(key) ? entry : null
      this.queues.set(key, { first, last: first })
      return first !== null
    }
    if (queue.last === null) queue.first = entry
    else queue.last.nextOfKey = entry
    queue.last = entry
    return true
  }

  /** Returns the entry that may start now that the previous one with this key has ended. */
  release(key: string): Entry | null {
    const queue = this.queues.get(key)
    const entry = queue?.first ?? null
    if (queue === undefined || entry === null) {
      this.queues.delete(key)
      return null
    }
    queue.first = entry.nextOfKey
    if (queue.first === null) queue.last = null
    return entry
  }

  /** Removes the entries that a seek has discarded. They are always at the tail of their key's queue. */
  prune(remaining: EntryList): void {
    const newestOfKey = new Map<string | null, Entry>()
    for (let entry = remaining.oldest; entry !== null; entry = entry.newer) newestOfKey.set(entry.key, entry)
    for (const [key, queue] of this.queues) {
      const last = newestOfKey.get(key)
      if (last === undefined) this.queues.delete(key)
      else {
        last.nextOfKey = null
        this.queues.set(key, queue.first?.isDone === false ? { first: queue.first, last } : { first: null, last: null })
      }
    }
  }
}
