import type { Entry, HardState, RaftWrite, VoterId } from '@millrace/base'

/** A Raft log entry. `checksum` covers the entry's kind and payload. */
export interface HeldEntry {
  readonly term: number
  readonly kind: Entry['kind']
  readonly checksum: number
}

/** The content of an open Raft store, and how much of it is durable. */
export class RaftStoreMirror {
  /** The log's index range, including writes that are not durable yet. */
  firstIndex = 1
  lastIndex = 0
  /** The last durable log index, and the durable hard state. */
  durableLast = 0
  hardState: HardState | null = null
  private readonly entries = new Map<number, HeldEntry>()

  loaded(hardState: HardState | null, firstIndex: number, lastIndex: number): void {
    this.hardState = hardState
    this.firstIndex = firstIndex
    this.lastIndex = lastIndex
    this.durableLast = lastIndex
    this.entries.clear()
  }

  /** The term of an entry; null if the store does not have it or has not read it yet. */
  term(index: number): number | null {
    return this.entries.get(index)?.term ?? null
  }

  entry(index: number): HeldEntry | null {
    return index < this.firstIndex || index > this.lastIndex ? null : (this.entries.get(index) ?? null)
  }

  hold(index: number, entry: HeldEntry): void {
    this.entries.set(index, entry)
  }

  /** Removes the entries that a write truncates or trims. The entries that the write appends are added separately. */
  cut({ truncateFrom, trimTo, restartAt }: Omit<RaftWrite, 'token'>): void {
    if (truncateFrom !== undefined) this.dropFrom(truncateFrom)
    if (trimTo !== undefined && trimTo >= this.firstIndex) {
      for (let index = this.firstIndex; index <= trimTo; index++) this.entries.delete(index)
      this.firstIndex = trimTo + 1
    }
    if (restartAt === undefined) return
    this.entries.clear()
    this.firstIndex = restartAt
    this.lastIndex = restartAt - 1
  }

  /** Marks a write as durable. Writes complete in order. */
  answered({ hardState, truncateFrom, restartAt, append }: Omit<RaftWrite, 'token'>): void {
    if (hardState !== undefined) this.hardState = hardState
    if (truncateFrom !== undefined) this.durableLast = Math.min(this.durableLast, truncateFrom - 1)
    if (restartAt !== undefined) this.durableLast = restartAt - 1
    this.durableLast = append?.at(-1)?.index ?? this.durableLast
  }

  private dropFrom(index: number): void {
    for (let at = this.lastIndex; at >= index; at--) this.entries.delete(at)
    this.lastIndex = Math.min(this.lastIndex, index - 1)
  }
}

/** The key of a voter: its id and directory id. */
export function keyOfVoter({ id, directoryId }: VoterId): string {
  return `${id}/${directoryId}`
}

/** Whether `text` begins with any of this node's voter keys, past or present. */
export function isVoterOf(node: number, text: string): boolean {
  return text.startsWith(`${node}/`)
}
