import { crc32 } from 'node:zlib'
import { LIMITS, type Logger, type PeerStream } from '@millrace/base'
import type { Register } from '@millrace/rpc'
import { isOutsideTerms } from '@millrace/metadata'
import type { CommittedMetadata } from './committed-metadata.ts'
import type { Quorum } from './quorum/types.ts'
import type { SharedSnapshot } from './shared-snapshot.ts'

interface FedBroker {
  readonly log: Logger
  /** Whether the broker is starting, meaning that it had no broker epoch when it connected. */
  readonly isStarting: boolean
}

/**
 * Sends the committed metadata entries to one broker in order, as fast as the connection accepts them. If the broker
 * needs entries that are no longer in the history, it gets a snapshot first.
 */
export class MetadataFeed {
  private readonly stream: PeerStream
  private readonly committed: CommittedMetadata
  private readonly broker: FedBroker
  /** The index of the last sent entry; null before the broker registered, and -1 while it needs a snapshot. */
  private sent: number | null = null
  /**
   * The snapshot being sent. We release it only when the broker has also been sent the entries after it. Holding a
   * snapshot raises the history's size limit, which helps to keep those entries available.
   */
  private snapshot: SharedSnapshot | null = null
  private sentChunks = 0
  /** The last committed index that was sent. */
  private sentCommitted = -1

  constructor(stream: PeerStream, committed: CommittedMetadata, broker: FedBroker) {
    this.stream = stream
    this.committed = committed
    this.broker = broker
  }

  /**
   * The index of the last metadata entry sent to the broker. It is -1 until the feed starts, and while a snapshot is
   * being sent.
   */
  get sentIndex(): number {
    return this.sent ?? -1
  }

  /** Starts sending metadata after the broker's `appliedIndex`, which is negative if it has none. */
  start({ appliedIndex }: Register): void {
    // Send a snapshot if the broker has no metadata or is ahead of our image. Our image's index stops at the last entry
    // with metadata records. The broker may have loaded another controller's snapshot that also covers later, empty
    // entries.
    const known = appliedIndex >= 0 && appliedIndex <= this.committed.index
    this.sent = known ? appliedIndex : -1
    this.pump()
  }

  /** Sends as much as the connection and this turn's budget allow, and schedules the rest. */
  pump(): void {
    const { turns, history } = this.committed
    while (this.sent !== null && !this.isCurrent) {
      if (turns.budget.isSpent) return turns.awaitTurn(this)
      if (this.stream.queuedBytes >= LIMITS.metadataQueuedBytes) return turns.awaitDrain(this)
      if (this.sent !== -1 && !history.continues(this.sent)) {
        this.leaveSnapshot()
        this.sent = -1
      }
      if (this.sent !== -1) this.sendEntries(this.sent)
      else if (turns.mayTransfer(this)) this.sendChunk()
      else return
    }
    this.leaveSnapshot()
  }

  overtaken(): void {
    const event = 'a broker receives its metadata snapshot slowly: it continues after the waiting brokers'
    this.broker.log.warn({ sentChunks: this.sentChunks }, event)
  }

  stop(): void {
    this.sent = null
    this.leaveSnapshot()
    this.committed.turns.forget(this)
  }

  /** Whether the broker has been sent all entries and the latest committed index. */
  private get isCurrent(): boolean {
    const { index } = this.committed
    return this.sent === index && this.sentCommitted === index
  }

  private sendChunk(): void {
    const snapshot = (this.snapshot ??= this.committed.joinSnapshot(this.broker))
    const frame = snapshot.frame(this.sentChunks)
    if (frame === null) {
      snapshot.encodePart()
      if (!snapshot.isComplete) this.committed.turns.budget.spend()
      return
    }
    this.send(frame)
    if (!snapshot.endsAt(++this.sentChunks)) return
    this.sent = snapshot.index
    this.sentCommitted = snapshot.index
    this.committed.turns.endTransfer(this)
  }

  private leaveSnapshot(): void {
    if (this.snapshot !== null) this.committed.leaveSnapshot(this.snapshot)
    this.snapshot = null
    this.sentChunks = 0
  }

  private sendEntries(sent: number): void {
    const { bytes, lastIndex } = this.committed.frameAfter(sent)
    this.send(bytes)
    this.sent = lastIndex
    this.sentCommitted = this.committed.index
  }

  /** Sends a frame. The stream must copy it, because other feeds share the same bytes. */
  private send(frame: Uint8Array): void {
    this.stream.sendParts([frame])
    this.committed.turns.budget.spend(frame.length)
  }
}

/**
 * Whether a broker has applied an entry that is not in this leader's committed log. If so, either this leader has been
 * replaced or the controllers have lost the entry. Confirming the leadership with a majority rules out the first case.
 *
 * We also compare checksums, because a lost entry's index and term may have been reused for a different entry.
 */
export function hasUnknownEntry(frame: Register, quorum: Quorum, { history, image }: CommittedMetadata): boolean {
  const { appliedIndex, appliedTerm, appliedChecksum } = frame
  const { commitIndex, term } = quorum.status
  if (appliedIndex < 0) return false
  // Compare with the Raft commit index, not our image's index, which stops at the last entry with metadata records. A
  // healthy broker can be past that entry if it loaded another controller's snapshot.
  if (appliedIndex > commitIndex) return true
  if (appliedTerm === null) return false
  if (isOutsideTerms(image, { index: appliedIndex, term: appliedTerm, termId: frame.appliedTermId })) return true
  const entry = history.at(appliedIndex)
  const ownTerm = entry?.term ?? quorum.raft?.termAt(appliedIndex) ?? null
  if (ownTerm === null ? appliedTerm > term : appliedTerm !== ownTerm) return true
  if (appliedChecksum === null || !history.continues(appliedIndex - 1)) return false
  return entry === null || crc32(entry.payload) !== appliedChecksum
}
