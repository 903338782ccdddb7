import { crc32 } from 'node:zlib'
import { LIMITS, type PeerStream, type Timer, type Timers } from '@millrace/base'
import { ControllerFrame, type Register } from '@millrace/rpc'
import type { Committed } from './committed.ts'
import type { History } from './history.ts'
import type { Quorum } from './quorum/types.ts'

/** A connection reports that it is writable again only after it was full, which takes too long. So it is checked at this interval. */
const CHECK_INTERVAL_US = 2000

/**
 * Sends the committed metadata to one broker: a snapshot if the entries that it needs were removed, and then entries in order, as fast as
 * the connection accepts them.
 */
export class Feed {
  private readonly stream: PeerStream
  private readonly committed: Committed
  /** The index of the last sent entry; null before the broker registered. */
  private sent: number | null = null
  private snapshot: { readonly bytes: Uint8Array; readonly index: number; readonly term: number; at: number } | null =
    null
  /** The last committed index that was sent. */
  private sentCommitted = -1
  private readonly timers: Timers
  private again: Timer | null = null

  constructor(stream: PeerStream, committed: Committed, timers: Timers) {
    this.stream = stream
    this.committed = committed
    this.timers = timers
  }

  /** The index up to which the broker was sent the metadata; -1 before that, and while a snapshot is being sent. */
  get sentIndex(): number {
    return this.snapshot === null ? (this.sent ?? -1) : -1
  }

  /** The broker has the state at `appliedIndex`; if that is negative, it has none. */
  start(appliedIndex: number): void {
    // The snapshot of another controller may end at a later entry without records.
    const known = appliedIndex >= 0 && appliedIndex <= this.committed.index
    this.sent = known ? appliedIndex : -1
    this.pump()
  }

  /** Sends all that the connection accepts now. */
  pump(): void {
    if (this.sent === null) return
    while (this.stream.queuedBytes < LIMITS.metadataQueuedBytes) if (!this.step()) return
    this.again ??= this.timers.after(CHECK_INTERVAL_US, () => {
      this.again = null
      this.pump()
    })
  }

  /** The connection closed. */
  stop(): void {
    this.sent = null
    this.snapshot = null
    this.again?.cancel()
    this.again = null
  }

  private step(): boolean {
    if (this.snapshot === null && (this.sent === -1 || !this.committed.history.continues(this.sent as number)))
      this.snapshot = {
        bytes: this.committed.snapshot(),
        index: this.committed.index,
        term: this.committed.term,
        at: 0,
      }
    return this.snapshot === null ? this.sendEntries() : this.sendChunk(this.snapshot)
  }

  private sendChunk(snapshot: NonNullable<Feed['snapshot']>): boolean {
    const { bytes, index, term, at } = snapshot
    const end = Math.min(bytes.length, at + LIMITS.metadataFrameBytes)
    const last = end === bytes.length
    this.stream.send(ControllerFrame.encode({ kind: 'snapshot', index, term, data: bytes.subarray(at, end), last }))
    snapshot.at = end
    if (last) {
      this.snapshot = null
      this.sent = index
      this.sentCommitted = index
    }
    return true
  }

  private sendEntries(): boolean {
    const sent = this.sent as number
    const entries = this.committed.history.after(sent, LIMITS.metadataFrameBytes)
    // A broker that has all entries is still sent the committed index once.
    if (entries.length === 0 && this.sentCommitted === this.committed.index) return false
    this.stream.send(
      ControllerFrame.encode({ kind: 'records', entries, committedIndex: this.committed.index, lost: null }),
    )
    this.sent = entries.at(-1)?.index ?? sent
    this.sentCommitted = this.committed.index
    return entries.length > 0
  }
}

/**
 * Whether a broker has applied an entry that this leader has not committed. A leader that was replaced may only be behind. If a majority
 * confirms the leadership afterwards, the controllers have lost that entry, and may have used its index again, even in the same term.
 */
export function hasUnknownEntry(frame: Register, quorum: Quorum, history: History): boolean {
  const { appliedIndex, appliedTerm, appliedChecksum } = frame
  const { commitIndex, term } = quorum.status
  if (appliedIndex < 0) return false
  // Not the index of the image: a snapshot of another controller may end at a later entry without records.
  if (appliedIndex > commitIndex) return true
  if (appliedTerm === null) return false
  const entry = history.at(appliedIndex)
  const ownTerm = entry?.term ?? quorum.raft?.termAt(appliedIndex) ?? null
  if (ownTerm === null ? appliedTerm > term : appliedTerm !== ownTerm) return true
  if (appliedChecksum === null || !history.continues(appliedIndex - 1)) return false
  return entry === null || crc32(entry.payload) !== appliedChecksum
}
