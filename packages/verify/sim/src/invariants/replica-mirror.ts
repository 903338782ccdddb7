import { type Uuid, totalLength } from '@millrace/base'
import type { ReplicaInspection } from '@millrace/broker'
import {
  BATCH_HEADER_BYTES,
  batchBytes,
  baseOffset,
  crcMatches,
  leaderEpoch,
  nextOffset,
  storedCrc,
} from '@millrace/records'
import { BatchList, batchText } from './batch-list.ts'
import { CoordinatedTransactions } from './coordinated-transactions.ts'
import { LoggedTransactions } from './logged-transactions.ts'

/**
 * Reads a node's file, with the content that a process on that node would see. Returns the number of bytes read, or -1
 * if the file does not exist.
 */
export type Peek = (node: number, path: string, at: number, into: Uint8Array) => number

/** Access to the files of nodes. */
export interface Files {
  readonly peek: Peek
  /** Whether the node has unrepaired disk damage, so that its files cannot be trusted. */
  damaged(node: number): boolean
  /** How often the node's disk was wiped. */
  wipes(node: number): number
}

/**
 * The checker's view of one replica's log, updated from the segment files after every change. This view survives
 * restarts of the node.
 */
export class ReplicaMirror {
  readonly node: number
  list = new BatchList()
  /** The transactions according to the batches in `list`. */
  transactions = new LoggedTransactions()
  /** The transaction outcomes in a `__transaction_state` log. Null for other topics. */
  coordinated: CoordinatedTransactions | null = null
  /** Called for each batch that is read. */
  onBatch: ((batch: Uint8Array) => void) | null = null
  problem: string | null = null
  directoryId: Uuid
  logStart = 0
  durableEnd = 0
  /**
   * Records above this offset may be missing, because the previous process may have been truncating the log when it
   * stopped itself.
   */
  private truncatedAbove = Number.POSITIVE_INFINITY
  /** The durable end before the log was reopened. Everything below must still be there. */
  durableBefore = 0
  /**
   * The state of the replica:
   * - `live`: a running broker serves it.
   * - `down`: the node is not running, or has not opened the log yet. Its durable records must still exist.
   * - `suspect`: the broker has quarantined it.
   * - `lost`: a power cut may have lost acknowledged records, because brokers do not sync.
   */
  state: 'live' | 'down' | 'suspect' | 'lost' = 'live'
  private readonly files: Files
  /** The number of wipes of the disk when the log was opened. */
  private wipes: number
  /** Whether the files were read while the disk was damaged. */
  private tainted = false
  private log: ReplicaInspection['log'] | null = null
  private generation = -1
  /** The position up to which the files were read. */
  private segmentBase = -1
  private position = 0
  private scratch = new Uint8Array(4096)

  constructor(node: number, directoryId: Uuid, files: Files) {
    this.node = node
    this.directoryId = directoryId
    this.files = files
    this.wipes = files.wipes(node)
  }

  /** Whether the disk was damaged or wiped since the log was opened, so that its content cannot be trusted. */
  get damaged(): boolean {
    return this.tainted || this.wiped || this.files.damaged(this.node)
  }

  /** Whether the disk was wiped and the log has not been opened since. */
  get wiped(): boolean {
    return this.wipes !== this.files.wipes(this.node)
  }

  /** Whether the disk was ever wiped. */
  get everWiped(): boolean {
    return this.files.wipes(this.node) > 0
  }

  /**
   * Whether the checks expect this replica to have its records. The result ignores disk damage that the broker has not
   * detected, so a caller that finds records missing must also check `damaged`.
   */
  get counts(): boolean {
    return this.state === 'live' || this.state === 'down'
  }

  /**
   * Classifies the log's change since the last read: appended (`on`), truncated (`cut`), reopened (`opened`) or
   * repaired (`recovered`).
   */
  next(log: ReplicaInspection['log']): 'on' | 'cut' | 'opened' | 'recovered' {
    if (this.tainted && !this.files.damaged(this.node)) return 'recovered'
    if (log !== this.log) return 'opened'
    // Detect a gap left by batches that were written and deleted within one event, and so were never read.
    const [first] = log.inspection.segments
    const unseen = this.list.length > 0 && first !== undefined && first.baseOffset > this.list.end
    return log.generation === this.generation && !unseen ? 'on' : 'cut'
  }

  /**
   * Updates this view from the log's files. Normally reads only the new batches and returns null. If the log was
   * truncated, replaced or reopened, rereads the whole log and returns the batches that it had before. Sets `problem`
   * if the files are invalid.
   */
  follow(log: ReplicaInspection['log']): BatchList | null {
    const how = this.next(log)
    let before: BatchList | null = null
    if (how !== 'on') {
      if (how === 'opened') {
        this.durableBefore = Math.min(this.durableEnd, this.truncatedAbove)
        this.truncatedAbove = Number.POSITIVE_INFINITY
        this.wipes = this.files.wipes(this.node)
      }
      before = this.list
      this.list = new BatchList()
      this.transactions = new LoggedTransactions()
      if (this.coordinated !== null) this.coordinated = new CoordinatedTransactions()
      this.segmentBase = -1
      this.log = log
      this.generation = log.generation
      this.tainted = this.files.damaged(this.node)
      this.problem = this.readOn(log, how !== 'cut')
    } else if (log.endOffset > this.list.end) {
      this.problem = this.readOn(log, false)
      // The skipped part is read when the damage has been repaired.
      this.tainted ||= this.problem !== null && this.files.damaged(this.node)
    }
    this.logStart = log.logStart
    this.durableEnd = log.durableEnd
    return before
  }

  /**
   * Allows the records above `committed` to be missing, because a process that stopped itself may have been truncating.
   */
  mayBeTruncated(committed: number): void {
    this.truncatedAbove = committed
  }

  /** Called when the process ends. A power cut loses the data that was not durable. */
  ended(powerCut: boolean, fsync: boolean): void {
    this.log = null
    if (!this.counts) return
    this.state = powerCut && !fsync ? 'lost' : 'down'
  }

  /** Reads the batches from the last position to the end of the log. */
  private readOn(log: ReplicaInspection['log'], check: boolean): string | null {
    const { segments, delayed } = log.inspection
    let at = this.segmentBase === -1 ? 0 : segments.findLastIndex(({ baseOffset }) => baseOffset <= this.segmentBase)
    if (at < 0) at = 0
    let problem: string | null = null
    for (; at < segments.length; at++) {
      const segment = segments[at] as (typeof segments)[number]
      if (segment.baseOffset !== this.segmentBase) {
        this.segmentBase = segment.baseOffset
        this.position = 0
      }
      const found = this.readSegment(segment.logPath, segment.size, at === segments.length - 1 ? delayed : [], check)
      problem ??= found
      // Skip the unreadable part, and resume checking with later writes.
      this.position = segment.size
    }
    const { end } = this.list
    if (problem !== null) return problem
    return this.list.length === 0 || end === log.endOffset
      ? null
      : `the segment files end at offset ${end}, but the broker has the log end at ${log.endOffset}`
  }

  /**
   * Reads a segment's new batches. `delayed` holds the bytes at the end of the segment that have not been written to
   * the file yet.
   */
  // oxlint-disable-next-line max-params -- one segment, and how to read it.
  private readSegment(path: string, size: number, delayed: readonly Uint8Array[], check: boolean): string | null {
    const length = size - this.position
    if (length <= 0) return null
    if (this.scratch.length < length) this.scratch = new Uint8Array(length * 2)
    const bytes = this.scratch.subarray(0, length)
    const written = Math.max(0, size - this.position - totalLength(delayed))
    const read = written === 0 ? 0 : this.files.peek(this.node, path, this.position, bytes.subarray(0, written))
    if (read < written)
      return `${path} has only ${read} bytes after position ${this.position}, but ${written} were written`
    copyEnd(delayed, bytes.subarray(written))
    let wrong: string | null = null
    let at = 0
    while (at < length) {
      if (length - at < BATCH_HEADER_BYTES) return `${path} ends with an incomplete batch`
      const batch = batchBytes(bytes, at)
      if (batch < BATCH_HEADER_BYTES || at + batch > length)
        return `${path} has an incomplete batch at position ${this.position + at}`
      if (check && !crcMatches(bytes, at))
        wrong ??= `${path} has a batch with a wrong CRC at position ${this.position + at}`
      const base = baseOffset(bytes, at)
      this.list.push({ base, next: nextOffset(bytes, at), epoch: leaderEpoch(bytes, at), crc: storedCrc(bytes, at) })
      this.transactions.read(bytes, at)
      this.onBatch?.(bytes.subarray(at, at + batch))
      // Skip a damaged log, because its records cannot be decoded.
      if (this.coordinated !== null && !this.damaged) this.coordinated.read(bytes, at)
      at += batch
    }
    return wrong
  }

  /**
   * Looks for a committed batch in this log. Returns null if the batch is present or was legitimately deleted.
   * Otherwise describes what the log has at that offset instead.
   */
  missing(committed: BatchList, at: number): string | null {
    const base = committed.bases[at] as number
    const held = this.list.find(base)
    // A log that starts in the middle of a batch may lack that batch.
    if (held === -1 && base < this.logStart) return null
    if (held !== -1 && committed.same(at, this.list, held)) return null
    return `${batchText(this.list, held)} at offset ${base} instead of the committed ${batchText(committed, at)}`
  }
}

/** Fills `into` with the last bytes of `parts`. */
function copyEnd(parts: readonly Uint8Array[], into: Uint8Array): void {
  let end = into.length
  for (let at = parts.length - 1; at >= 0 && end > 0; at--) {
    const part = parts[at] as Uint8Array
    const taken = Math.min(part.length, end)
    into.set(part.subarray(part.length - taken), end - taken)
    end -= taken
  }
}
