import type { Entry, HardState, RaftStoreState, RaftWrite } from '@millrace/base'
import { LogExtent } from '@millrace/runtime'
import type { RaftMirror } from '../interfaces.ts'

/** The damage that the next start will find. */
interface PendingDamage {
  readonly reason: string
  readonly hardState: HardState | null
}

/** The durable content of a Raft store. */
export class DurableRaft implements RaftMirror {
  readonly path: string
  version = 0
  hardState: HardState | null = null
  damage: string | null = null
  extent = new LogExtent()
  /**
   * `openIn` is the process that has the store open, or null. `opening` is a sequence number: a machine's most recently
   * opened store has the highest.
   */
  openIn: { readonly over: boolean } | null = null
  opening = 0
  private entries: Entry[] = []
  private former: HardState | null = null
  private pendingDamage: PendingDamage | null = null
  private corrupt: number | null = null

  constructor(path: string) {
    this.path = path
  }

  get firstIndex(): number {
    return this.extent.firstIndex
  }

  get lastIndex(): number {
    return this.extent.lastIndex
  }

  get written(): boolean {
    return this.version > 0
  }

  /** Whether there is damage that no node has repaired. */
  get broken(): boolean {
    return this.damage !== null || this.pendingDamage !== null || this.corrupt !== null
  }

  entry(index: number): Entry | undefined {
    return index < this.firstIndex || index > this.lastIndex ? undefined : this.entries[index - this.firstIndex]
  }

  state(): RaftStoreState {
    const { firstIndex, lastIndex, lastTerm } = this.extent
    const damage = this.damage === null ? null : { reason: this.damage }
    return { hardState: this.hardState, firstIndex, lastIndex, lastTerm, damage }
  }

  apply(change: RaftWrite): void {
    this.version++
    if (change.hardState !== undefined) {
      this.former = this.hardState
      this.hardState = change.hardState
    }
    if (change.healed === true) this.damage = null
    this.extent.cut(change)
    this.truncateEntries()
    for (const entry of change.append ?? []) {
      this.extent.add(entry.index, entry.term)
      this.entries.push(entry)
    }
  }

  clone(): DurableRaft {
    const copy = new DurableRaft(this.path)
    copy.version = this.version
    copy.hardState = this.hardState
    copy.former = this.former
    copy.extent = this.extent.copy()
    copy.entries = [...this.entries]
    copy.opening = this.opening
    return copy
  }

  /**
   * Corrupts a log entry. A running node may or may not detect the corruption. The node always detects it at its next
   * start, unless the entry has been removed by then.
   */
  corruptEntry(index: number): void {
    this.corrupt = index
  }

  isCorrupt(from: number, to: number): boolean {
    return this.corrupt !== null && this.corrupt >= from && this.corrupt <= to
  }

  /** Damages the log, so that the next start finds it unreadable. `vote` specifies what remains of the hard state. */
  corruptLog(reason: string, vote: 'kept' | 'old' | 'lost'): void {
    let { hardState } = this
    if (vote !== 'kept') hardState = vote === 'old' ? this.former : null
    this.pendingDamage = { reason, hardState }
  }

  /** Called when a node opens the store. Detects pending damage, in which case the store starts empty. */
  detectDamage(): void {
    if (this.corrupt !== null)
      this.pendingDamage ??= { reason: `entry ${this.corrupt} is corrupt`, hardState: this.hardState }
    const { pendingDamage } = this
    this.pendingDamage = null
    this.corrupt = null
    if (pendingDamage === null) return
    this.version++
    this.hardState = pendingDamage.hardState
    this.damage = pendingDamage.reason
    this.extent = new LogExtent()
    this.entries = []
  }

  private truncateEntries(): void {
    const { entries, extent } = this
    while (entries.length > 0 && (entries.at(-1) as Entry).index > extent.lastIndex) entries.pop()
    const first = entries[0]?.index ?? extent.firstIndex
    if (first < extent.firstIndex) entries.splice(0, extent.firstIndex - first)
    if (this.corrupt !== null && (this.corrupt < extent.firstIndex || this.corrupt > extent.lastIndex))
      this.corrupt = null
  }
}
