import type { IoError } from '../errors/errors.ts'

/**
 * The callback of an object store call. It runs once, asynchronously, unless the call hangs or is cancelled. `value` is
 * valid only if `error` is null.
 */
export type ObjectDone<T> = (error: IoError | null, value: T) => void

/** A call in progress. Cancelling frees its resources and suppresses its callback. */
export interface ObjectCall {
  cancel(): void
}

/** An object in a listing. If it was removed during the listing, its size may be 0. */
export interface ObjectEntry {
  readonly key: string
  readonly bytes: number
}

/** One page of a listing. Some stores, such as S3 Express, sort neither the pages nor their entries. */
export interface ObjectPage {
  readonly objects: readonly ObjectEntry[]
  /**
   * For a `delimited` query, the distinct prefixes up to and including the next slash. Objects under them are omitted
   * from `objects`. Some stores also list prefixes that have become empty.
   */
  readonly commonPrefixes: readonly string[]
  /** The `cursor` for the next page; null on the last one. */
  readonly cursor: string | null
}

/** What to list. `prefix` is empty or ends with a slash. */
export interface ObjectQuery {
  readonly prefix: string
  readonly delimited?: boolean
  readonly cursor?: string | null
}

/** A part of an object. */
export interface ByteRange {
  readonly at: number
  readonly bytes: number
  /**
   * An optional buffer for the result, whose length must equal `bytes`. The read fills and returns this buffer. A read
   * that has failed or was cancelled may still write to it.
   */
  readonly into?: Uint8Array | undefined
}

/**
 * Supplies the next bytes of an object that is being uploaded, or null at the end. The store takes ownership of the
 * bytes, and does not ask for more until `done` has been called.
 */
export type ObjectSource = (done: ObjectDone<readonly Uint8Array[] | null>) => void

/** The content of an object as a sequence of pieces. Object store implementations use this form internally. */
export type ObjectContent = AsyncIterable<readonly Uint8Array[]> | Iterable<readonly Uint8Array[]>

/**
 * The objects under a prefix in a bucket or directory. An object appears atomically. Once its write has succeeded, it
 * is durable and shows up in listings. Any call may hang, so callers set deadlines. A write or removal that failed or
 * was cancelled may still take effect, at any later time.
 *
 * Errors:
 * - ENOENT: the store exists, but the object does not.
 * - EACCES: the credentials were rejected.
 * - EAGAIN: throttling, a timeout or a network failure.
 * - EIO: the range is beyond the object's end.
 * - EOTHER: anything else, such as a missing or full bucket.
 */
export interface ObjectStore {
  /** The store's URL without credentials, for use in messages. */
  readonly url: string
  /** Writes an object. The caller may reuse the bytes once the call has succeeded. */
  put(key: string, bytes: Uint8Array, done: ObjectDone<void>): ObjectCall
  /** Writes an object of any size with bounded memory. The upload fails if `source` reports an error. */
  upload(key: string, source: ObjectSource, done: ObjectDone<void>): ObjectCall
  /** Reads exactly the given range, or the whole object if `range` is null. */
  get(key: string, range: ByteRange | null, done: ObjectDone<Uint8Array>): ObjectCall
  list(query: ObjectQuery, done: ObjectDone<ObjectPage>): ObjectCall
  /** Deletes an object. Succeeds even if the object does not exist. */
  remove(key: string, done: ObjectDone<void>): ObjectCall
  /**
   * Aborts the unfinished uploads under the prefix that are older than `ageMs`, to free their space. 0 aborts all of
   * them, regardless of clock skew.
   */
  abortUploads(prefix: string, ageMs: number, done: ObjectDone<void>): ObjectCall
  /** Cancels all calls. */
  close(): void
}

/**
 * Opens the store of an `s3://` or `file://` URL without contacting it. Throws a `MillraceError` CONFIG_INVALID for an
 * invalid URL.
 */
export type OpenObjectStore = (url: string) => ObjectStore
