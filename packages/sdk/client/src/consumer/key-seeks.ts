import type { Entry, EntryList } from './entries.ts'

/**
 * Works out what a `seek` is meant to do while records with different keys are handled concurrently. If a handler seeks
 * to its own record, it wants that record redelivered, so earlier unfinished records must be kept. Any other seek is
 * taken as a request to skip earlier records that are stuck, for example because their handler keeps failing.
 */
export class KeySeeks {
  /** The entries whose handlers were running at the last seek, including entries that a seek has discarded. */
  private calls: readonly Entry[] = []
  private readonly sought = new WeakSet<Entry>()

  /**
   * Returns the entries that a seek to `offset` skips. Returns null if the seek must be ignored: another handler has
   * already rewound the partition to `position`, and seeking forward would undo that.
   */
  interpret(list: EntryList, offset: number, position: number): readonly Entry[] | null {
    const entries: Entry[] = []
    for (let entry = list.oldest; entry !== null; entry = entry.newer) entries.push(entry)
    this.calls = [...new Set([...this.calls, ...entries].filter(({ isRunning }) => isRunning))]
    const earlier = entries.filter((entry) => offsetOf(entry) < offset)
    const previous = earlier.find((entry) => offsetOf(entry) === offset - 1)
    const own = this.calls.filter((call) => offsetOf(call) === offset)
    const first = own.find((call) => !this.sought.has(call))
    if (first !== undefined) this.sought.add(first)
    // Guess whether the seek comes from the handler of the record at `offset`. While that handler runs, assume so for
    // the first seek to `offset`. Assume so for later seeks too, unless the preceding record is failing: they are then
    // probably attempts to skip it.
    const isOwn = first !== undefined || (own.length > 0 && (previous?.failures ?? 0) === 0)
    if (isOwn) return offset >= position ? null : []
    if (offset > position + 1 && this.calls.some((call) => offsetOf(call) === offset - 1)) return null
    const isStuck = (entry: Entry): boolean => entry.failures > 0 || (entry === previous && entry.isRunning)
    const stuckKeys = new Set(earlier.filter(isStuck).map(({ key }) => key))
    return earlier.filter((entry) => isStuck(entry) || (entry.key !== null && stuckKeys.has(entry.key)))
  }
}

/** Returns an entry's offset, or infinity for a skipped entry, which no longer holds its record. */
function offsetOf({ records }: Entry): number {
  return records[0]?.offset ?? Number.POSITIVE_INFINITY
}
