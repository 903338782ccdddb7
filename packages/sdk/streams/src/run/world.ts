import type { ClientClock } from '@millrace/client/internal'

/**
 * The environment of a worker: clocks, timers, random IDs and the local disk. Apart from its client, its snapshot
 * storage and its `QueryPeers`, a worker touches nothing else, so that a simulator can run it in virtual time.
 */
export interface World extends ClientClock {
  uuid(): string
  readonly disk: Disk
}

/** The file system that holds the state directory. A database is a directory of files. */
export interface Disk {
  /**
   * Returns an ID for a directory. Two workers get the same ID only if they use the same directory on the same machine.
   */
  identify(directory: string): string
  /** Creates a directory and its parents, unless it exists. */
  mkdir(directory: string): Promise<void>
  list(directory: string): Promise<string[]>
  /** Resolves with the time of the last change, in milliseconds since 1970. */
  modifiedAt(path: string): Promise<number>
  readFile(path: string): Promise<Uint8Array>
  /** Writes a file and syncs it. */
  writeFile(path: string, content: Uint8Array): Promise<void>
  rename(from: string, to: string): Promise<void>
  /** Deletes a file, or a directory with its content, if it exists. */
  remove(path: string): Promise<void>
  hasDatabase(directory: string): boolean
  /** Opens or creates a database. It rejects with the code `LEVEL_LOCKED` while the database is open elsewhere. */
  openDatabase(directory: string): Promise<Database>
  /** Copies a closed database into a new directory. */
  copyDatabase(from: string, to: string): Promise<void>
}

/** The entries between two keys, at most `limit`. */
export interface KeyRange {
  readonly gte?: Uint8Array
  readonly gt?: Uint8Array
  readonly lte?: Uint8Array
  readonly lt?: Uint8Array
  readonly limit: number
  readonly reverse?: boolean
}

/** A key and its new value. A null value deletes the key. */
export type DatabaseChange = readonly [key: Buffer, value: Buffer | null]

/** An ordered key-value store. An error with the code `LEVEL_CORRUPTION` means that its files are damaged. */
export interface Database {
  readonly isOpen: boolean
  get(key: Buffer): Buffer | undefined
  /**
   * Resolves with the entries of a range, in the byte order of their keys. With `values: false`, it may omit values.
   */
  entries(range: KeyRange & { readonly values?: boolean }): Promise<(readonly [key: Buffer, value: Buffer])[]>
  /**
   * Applies the changes atomically and in order, without syncing them to disk. A write survives a process crash. A
   * power failure can lose any write made since the database was opened, even if later writes survive.
   */
  write(changes: readonly DatabaseChange[]): Promise<void>
  /** Resolves with the approximate number of bytes on disk between two keys. */
  size(gte: Buffer, lt: Buffer): Promise<number>
  close(): Promise<void>
}

/** Resolves in the next turn of the event loop, after pending I/O. */
export function nextTurn(world: World): Promise<void> {
  return new Promise((resolve) => void world.afterReading(resolve))
}
