import { encodeKey, type SchemaKey } from './schema-key.ts'

/** A record of `_schemas`. */
export interface LoggedRecord {
  readonly offset: number
  /** The key's exact bytes. A tombstone must repeat these bytes, because compaction compares keys byte by byte. */
  readonly keyBytes: Uint8Array
  readonly key: SchemaKey
  /** Parsed JSON; null for a tombstone. */
  readonly value: unknown
}

export interface NewRecord {
  /** The record's key. Pass raw bytes to replace an existing record whose key has a different encoding. */
  readonly key: SchemaKey | Uint8Array
  /** Serialized as JSON; null writes a tombstone. */
  readonly value: unknown
}

/** The key and the value as they are written to the topic. */
export function encodeRecord({ key, value }: NewRecord): { readonly key: Uint8Array; readonly value: string | null } {
  return {
    key: key instanceof Uint8Array ? key : encodeKey(key),
    value: value === null ? null : JSON.stringify(value),
  }
}

export interface Decision<T> {
  readonly records: readonly NewRecord[]
  readonly answer: T
}

export interface RegistryLog {
  /** Resolves once all records written before this call have been applied. */
  current(): Promise<void>
  /** Whether the records are being copied from another cluster, which may have newer ones. */
  isMirrored(): Promise<boolean>
  /**
   * Calls `decide` once the state is up to date and no other instance can write. The records that `decide` returns are
   * written atomically, and the call resolves with its `answer` once they are applied locally. If `decide` throws,
   * nothing is written and the call rejects with that error.
   *
   * `decide` is called again if another instance fences this instance. Several writes can share a transaction, so
   * `decide` may see their uncommitted changes.
   */
  write<T>(decide: () => Decision<T>): Promise<T>
  close(): Promise<void>
}

/** Receives each unreadable record. `key` is null if the key is unreadable too. */
export type BrokenListener = (offset: number, reason: string, key: SchemaKey | null) => void

/**
 * Temporarily applies records, starting at `offset`, so that later decisions in the same transaction see them. Returns
 * an undo function. If the change would be irreversible, it applies nothing and returns null.
 */
export type Preview = (records: readonly NewRecord[], offset: number) => (() => void) | null

/**
 * Opens a registry's log with these callbacks:
 * - `apply` receives every record in order, including those of other instances.
 * - `broken` receives the unreadable records.
 * - `restarted` resets the state before a full replay. It is called if the topic was recreated or lost applied records,
 *   or if tombstones may have been missed. If it is omitted, all later calls fail instead.
 * - `preview` lets changes share a transaction. If it is omitted, each is written separately.
 * - `opened` receives the topic's `restoreCount` before any record, and its ID if it is or was a mirror topic.
 */
export type OpenRegistryLog = (
  apply: (record: LoggedRecord) => void,
  broken: BrokenListener,
  restarted?: () => void,
  preview?: Preview,
  opened?: (restores: number, mirrorId?: string | null) => void,
) => Promise<RegistryLog>
