import type { ReadMemory } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import type { AbortedRange } from '../format/segment-index.ts'
import type { TieredPartition } from '../format/types.ts'

/**
 * A partition during one leader epoch. Committed records cannot change within an epoch, so cached chunks are tied to
 * this object.
 */
export interface RemoteLog extends TieredPartition {
  /** Returns the current head and offsets. The offsets from `logStart` up to `localStart` are only in the bucket. */
  bounds(): { readonly head: TierHead | null; readonly logStart: number; readonly localStart: number }
  /** Whether the epoch is over, the replica is gone, or an erasure has changed the records. */
  isOver(): boolean
  /** Present while the segments may have erased records. Returns a batch without them, or null if it is unreadable. */
  readonly erase?: ((batch: Uint8Array) => Uint8Array | null) | undefined
  /** Whether chunks must stay off the disk, because they may have erased records. */
  isMemoryOnly?(): boolean
  /** Makes the waiting readers call `prepare` again, asynchronously. */
  wake(): void
}

/** A read of whole batches, from the one that contains `offset`. The first batch may exceed `maxBytes`. */
export interface RemoteRead {
  readonly offset: number
  readonly maxBytes: number
  readonly memory?: ReadMemory | undefined
}

/** The result of a read. */
export interface RemoteSlice {
  readonly parts: readonly Uint8Array[]
  readonly bytes: number
  readonly nextOffset: number
  /** The aborted transactions that overlap the batches, in the order of their markers. */
  readonly aborted: readonly AbortedRange[]
  /** True if the slice is empty because the records are not downloaded yet. */
  readonly isPending?: boolean
}

/** Counts since the start of the broker. */
export interface ReadCounters {
  /** The bytes of record batches served from the remote tier. */
  servedBytes: number
  downloadedBytes: number
  downloadedChunks: number
  /** Reads of a chunk that was cached or read ahead. */
  cacheHits: number
  /** Reads that had waited for the download of their chunk. */
  cacheMisses: number
  /** Failed downloads, lookups and searches. */
  failures: number
  /** Failed calls to the disk of the cache. */
  cacheFailures: number
  lastError: { readonly message: string; readonly atMs: number } | null
}

/** The reads from the remote tier on one broker. */
export interface ReadStatus extends Readonly<ReadCounters> {
  /** The total size of the chunks on disk. */
  readonly cacheBytes: number
  /**
   * The size limit of the disk cache. It is `remote.log.cache.bytes`, or less while the disk is nearly full or failing.
   */
  readonly cacheCapacityBytes: number
  /** The total size of the chunks in memory, including downloads in progress. */
  readonly memoryBytes: number
  readonly activeDownloads: number
  readonly queuedDownloads: number
}
