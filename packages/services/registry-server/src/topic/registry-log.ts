import { encodeKey, type SchemaKey } from './schema-key.ts'

/** A record of `_schemas`. */
export interface LoggedRecord {
  readonly offset: number
  /** The exact bytes of the key, because compaction and tombstones compare them. */
  readonly keyBytes: Uint8Array
  readonly key: SchemaKey
  /** Parsed JSON; null for a tombstone. */
  readonly value: unknown
}

export interface NewRecord {
  /** Bytes if the record must replace one whose key was written in another way. */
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
  /** Resolves when everything that was written before this call was applied. */
  current(): Promise<void>
  /**
   * Calls `decide` when everything that was written before is applied and no other instance can write. Writes what it returns atomically, and resolves
   * with `answer` when this instance's reader has applied it. `decide` may be called again, when another instance has fenced this one, and may see changes that
   * are only written together with its own. If it throws, nothing is written, and `write` rejects with its error.
   */
  write<T>(decide: () => Decision<T>): Promise<T>
  close(): Promise<void>
}

/** The key is null if it can't be read either. */
export type BrokenListener = (offset: number, reason: string, key: SchemaKey | null) => void

/**
 * Changes the state as if these records were applied, the first at this offset, for decisions that are written together. The function that it returns
 * rolls that back. Null, without any change, if it can't be rolled back.
 */
export type Preview = (records: readonly NewRecord[], offset: number) => (() => void) | null

/**
 * `apply` gets every record in order, also those of other instances; `broken` those that can't be read. `restarted` is called if the topic was recreated or
 * has lost applied records, and if tombstones may have been missed: the state is reset, and all records that exist now are
 * replayed. Without this function all calls fail from then on. Without `preview` each change is written on its own. `opened` gets the topic's
 * `restoreCount` before its records.
 */
export type OpenRegistryLog = (
  apply: (record: LoggedRecord) => void,
  broken: BrokenListener,
  restarted?: () => void,
  preview?: Preview,
  opened?: (restores: number) => void,
) => Promise<RegistryLog>
