import { type Done, ErrorCode, concatBytes, LIMITS, type ReadMemory } from '@millrace/base'
import {
  baseOffset,
  batchBytes,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
} from '@millrace/records'
import type { DeliveryMachine, LogBatch } from '@millrace/share'
import { UNPOOLED_MEMORY } from '@millrace/storage'
import type { AbortedRange } from '@millrace/tiering'
import type { Replica, ReplicaSlice } from '../types.ts'

/** The estimated memory size of one `SliceBatch` object. */
const BATCH_OBJECT_BYTES = 64

export interface SliceBatch extends LogBatch {
  readonly position: number
}

/** The result of one log read. Its bytes are immutable, so responses can reference them without copying. */
export interface Slice {
  readonly from: number
  readonly nextOffset: number
  readonly bytes: Uint8Array
  readonly batches: readonly SliceBatch[]
}

interface ReadOptions {
  readonly isolation: 0 | 1
  readonly admit: ReadMemory['admit']
}

type Kind = 'new' | 'again'

/** Limits the memory of all slices by dropping the oldest ones. */
export class SliceBudget {
  private readonly owners = new Map<Slice, LogSlices>()
  private bytes = 0

  add(slice: Slice, owner: LogSlices): void {
    this.bytes += retainedBytes(slice)
    for (const [oldest, itsOwner] of this.owners) {
      if (this.bytes <= LIMITS.shareCacheBytes) break
      itsOwner.dropIf((each) => each === oldest)
    }
    this.owners.set(slice, owner)
  }

  remove(slice: Slice): void {
    if (this.owners.delete(slice)) this.bytes -= retainedBytes(slice)
  }
}

/**
 * Caches the parts of the log that a share partition is delivering, so that all readers share one read. New records and
 * redeliveries have separate slices, so a redelivery does not evict the read-ahead.
 */
export class LogSlices {
  private readonly replica: Replica
  private readonly budget: SliceBudget
  private readonly slices = new Map<Kind, Slice>()
  /** Incremented when the slices are invalidated, so that a read in progress is discarded too. */
  private generation = 0
  /**
   * The value of `replica.revision` at the last read, if the requested records were still being downloaded. Otherwise
   * null.
   */
  private pendingRevision: number | null = null

  constructor(replica: Replica, budget: SliceBudget) {
    this.replica = replica
    this.budget = budget
  }

  /**
   * Whether the records are still being downloaded. Reading again is pointless until the replica notifies its watchers.
   */
  get isPending(): boolean {
    return this.pendingRevision !== null && this.pendingRevision === this.replica.revision
  }

  find(offset: number): Slice | undefined {
    for (const slice of this.slices.values()) if (slice.from <= offset && offset < slice.nextOffset) return slice
    return undefined
  }

  /** Reads from the state machine's next offset. Calls `done` once, possibly synchronously. */
  read(machine: DeliveryMachine, { isolation, admit }: ReadOptions, done: (error: ErrorCode) => void): void {
    const { generation } = this
    const { revision } = this.replica
    const from = machine.nextOffset
    const kind = from < machine.endOffset ? 'again' : 'new'
    const ended: Done<ReplicaSlice> = (error, read) => {
      if (error !== null) return done(ErrorCode.KAFKA_STORAGE_ERROR)
      this.pendingRevision = read.isPending === true ? revision : null
      if (generation === this.generation && read.bytes > 0) this.keep(kind, this.toSlice(read, from, isolation))
      done(ErrorCode.NONE)
    }
    const maxBytes = kind === 'new' ? LIMITS.shareReadBytes : LIMITS.shareRereadBytes
    const memory = admit === undefined ? UNPOOLED_MEMORY : { ...UNPOOLED_MEMORY, admit }
    const read = this.replica.read(from, { maxBytes, currentLeaderEpoch: -1, isolation, memory }, ended)
    if (read !== null) ended(null, read)
  }

  dropIf(isUnused: (slice: Slice) => boolean): void {
    for (const [kind, slice] of this.slices) {
      if (!isUnused(slice)) continue
      this.slices.delete(kind)
      this.budget.remove(slice)
    }
  }

  clear(): void {
    this.generation++
    this.dropIf(() => true)
  }

  private keep(kind: Kind, slice: Slice): void {
    this.dropIf((each) => each === this.slices.get(kind))
    this.budget.add(slice, this)
    this.slices.set(kind, slice)
  }

  private toSlice(
    { parts, nextOffset, aborted: overlapping = [] }: ReplicaSlice,
    from: number,
    isolation: 0 | 1,
  ): Slice {
    const bytes = concatBytes(parts)
    const aborted = isolation === 1 ? overlapping : []
    const abortedOf = Map.groupBy(aborted, (transaction) => transaction.producerId)
    const batches: SliceBatch[] = []
    for (let position = 0; position < bytes.length;) {
      const size = batchBytes(bytes, position)
      const firstOffset = baseOffset(bytes, position)
      const hasRecords = !isControl(bytes, position) && recordCount(bytes, position) > 0
      const isAborted =
        isTransactional(bytes, position) && covers(abortedOf.get(producerId(bytes, position)), firstOffset)
      const isDeliverable = hasRecords && !isAborted
      batches.push({ firstOffset, lastOffset: lastOffset(bytes, position), bytes: size, isDeliverable, position })
      position += size
    }
    return { from, nextOffset, bytes, batches }
  }
}

/** Returns the bytes of the given batches, without copying if they are adjacent. */
export function bytesOf({ bytes }: Slice, batches: readonly SliceBatch[]): Uint8Array {
  const parts: Uint8Array[] = []
  let start = batches[0]?.position ?? 0
  let end = start
  for (const { position, bytes: size } of batches) {
    if (position !== end) {
      parts.push(bytes.subarray(start, end))
      start = position
    }
    end = position + size
  }
  parts.push(bytes.subarray(start, end))
  return concatBytes(parts)
}

function covers(transactions: readonly AbortedRange[] | undefined, offset: number): boolean {
  return transactions?.some((each) => each.firstOffset <= offset && offset <= each.lastOffset) ?? false
}

function retainedBytes({ bytes, batches }: Slice): number {
  return bytes.length + batches.length * BATCH_OBJECT_BYTES
}
