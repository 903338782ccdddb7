import type { StateBudgets } from '../memory/state-budgets.ts'
import type { Address } from '../net/address.ts'
import type { OpenObjectStore } from './object-store.ts'
import type { Entry, HardState } from './raft-entry.ts'
import type { IoError } from '../errors/errors.ts'
import type { ListenerCertificate, NodeCertificates, TlsSettings } from '../net/tls.ts'

/**
 * The callback of an asynchronous call. It runs exactly once, never inside the call itself, and
 * never after the node was killed. `value` is valid only if `error` is null.
 */
export type Done<T> = (error: IoError | null, value: T) => void

/**
 * The environment of a node: time, disk, network and so on. Broker and controller use nothing else, so that tests and
 * the simulator can replace it.
 */
export interface World {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly disk: Disk
  readonly peers: Peers
  readonly streams: ByteStreams
  /** The TLS provider, if available. Without it, a node that is configured for TLS does not start. */
  readonly tls?: Tls
  /** Opens an object store. If this function is absent, a node that is configured for tiered storage does not start. */
  readonly openObjectStore?: OpenObjectStore
  readonly raftStore: RaftStoreFactory
  readonly compute: Compute
  readonly log: Logger
  /** Replaces some of `STATE_BUDGETS` for this node. The simulator draws small ones. */
  readonly stateBudgets?: Partial<StateBudgets>
  /** Returns the process's CPU time and its event loop's busy time. Present only if the node has its own process. */
  processTimes?(): { readonly cpuMs: number; readonly busyMs: number }
  /**
   * Called after each step of a coordinator's or share partition's state machine, and before a replica's leader epoch
   * changes. Only the simulator implements it, to check invariants.
   */
  stepped?(machine: { checkInvariants?(): void; readonly leaderEpoch?: number }): void
  /** Stops the node after a broken invariant, a failure of its disk, or an upgrade that cannot go on. */
  fatal(code: FatalCode, cause: unknown): never
}

export type FatalCode = 'broken-invariant' | 'disk-failed' | 'store-failed' | 'mixed-versions'

export interface Clock {
  /** The time on a monotonic clock, in microseconds. Values from different nodes are not comparable. */
  monotonicUs(): number
  /** Milliseconds since 1970, by the clock of the node. */
  wallMs(): number
  /**
   * Returns a lower bound on the true current time, allowing for clock error. Use it to decide whether something has
   * expired. Only clocks that can estimate their error, such as a broker's clock, have this method.
   */
  earliestMs?(): number
  /** Whether the wall clock is correct by definition, as in a test cluster, and is therefore always trusted. */
  readonly isExact?: boolean
}

/**
 * The longest delay of `setTimeout`, about 25 days. Node fires longer ones, such as `Infinity`, after a millisecond.
 */
export const MAX_TIMER_MS = 2 ** 31 - 1

/** Makes a user-supplied duration valid for a Node timer, by rounding it up and capping it at `MAX_TIMER_MS`. */
export function timerMs(ms: number): number {
  return Math.min(Math.ceil(ms), MAX_TIMER_MS)
}

export interface Timers {
  after(delayUs: number, run: () => void): Timer
  /** Calls `run` once all input of this event loop turn has been handled. Writes and messages are batched this way. */
  endOfTurn(run: () => void): void
}

export interface Timer {
  cancel(): void
}

/** Random numbers and bytes. */
export interface Random {
  uint32(): number
  /** An integer from 0 to n - 1. */
  below(n: number): number
  fill(into: Uint8Array): void
  fork(label: string): Random
}

/**
 * How a file is opened:
 * - `read` opens an existing file.
 * - `create` creates or empties the file.
 * - `append` opens or creates the file.
 * - `overwrite` opens or creates a file that is changed only by `writeAt`.
 */
export type OpenMode = 'read' | 'append' | 'create' | 'overwrite'

export interface Disk {
  open(path: string, mode: OpenMode, done: Done<File>): void
  /** Opens a file synchronously, for an append that needs a new file immediately. Throws `IoError`. */
  openBlocking(path: string, mode: OpenMode): File
  /**
   * Lists a directory. Listing a large directory is slow, so the disk may call `progressed` after each batch of
   * entries, to show that it is still working.
   */
  list(path: string, done: Done<readonly DirEntry[]>, progressed?: () => void): void
  /** Creates the directory and its parents. Succeeds if it exists. */
  mkdir(path: string, done: Done<void>): void
  /**
   * Renames a file or directory, replacing any file at `to`. The rename is not durable until `syncDir`. If `to` or a
   * file inside `from` is open, the call may fail with EBUSY and change nothing.
   */
  rename(from: string, to: string, done: Done<void>): void
  /** The synchronous version of `rename`. Throws `IoError`. */
  renameBlocking(from: string, to: string): void
  /** Deletes a file, or a directory with its contents. The deletion is not durable until `syncDir`. */
  remove(path: string, done: Done<void>): void
  /**
   * Like `remove`, but frees the space of a file above `maxBytes` in further steps. A file that is open or has another
   * hard link keeps its content. A disk lacks this method if it cannot do that, or if removals cost nothing.
   */
  readonly removeGradually?: (path: string, maxBytes: number, done: Done<Removal>) => void
  syncDir(path: string, done: Done<void>): void
  /** Reports the space on the file system that contains `path`. */
  volume(path: string, done: Done<Volume>): void
  /**
   * Finds the mount point of the file system that contains `path`. The path need not exist yet. In-memory disks lack
   * this method.
   */
  mountPoint?(path: string, done: Done<string>): void
}

/** The result of one step of `Disk.removeGradually`. */
export interface Removal {
  readonly freedBytes: number
  /** Frees up to `maxBytes` more, and must be called once. It is null after the last step. */
  readonly next: ((maxBytes: number, done: Done<Removal>) => void) | null
}

/** The space of a file system. */
export interface Volume {
  /** The bytes available to this process. */
  readonly freeBytes: number
  readonly totalBytes: number
}

export interface DirEntry {
  readonly name: string
  readonly kind: 'file' | 'directory'
  /** The size in bytes, or 0 for a directory. */
  readonly size: number
  /** The modification time, in milliseconds since the epoch. */
  readonly modifiedMs: number
}

export interface File {
  readonly path: string
  readonly size: number
  /**
   * Returns `size`, or the smaller size of a file that another program has truncated. An implementation omits this
   * method if its `size` already reflects that. Throws `IoError`.
   */
  sizeBlocking?(): number
  /** Appends all parts to the page cache, or throws `IoError` and changes nothing. */
  appendBlocking(parts: readonly Uint8Array[]): void
  /**
   * Writes the parts consecutively from position `at`, overwriting or extending the file. The data is durable once
   * `done` reports success, and the caller must not modify the parts until then. The file must be opened with
   * `overwrite`, and only one `writeAt` may be in progress at a time.
   *
   * After an error, any of the parts may have been written. Unless the error was ENOSPC, all later writes fail too.
   */
  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void
  /**
   * Reads from position `at` into the buffer `into`. `done` receives the number of bytes read, which is less than the
   * buffer's length only at the end of the file.
   */
  read(at: number, into: Uint8Array, done: Done<number>): void
  /** Like `read`, but reads from the device and leaves the page cache alone, where the system allows that. */
  readUncached?(at: number, into: Uint8Array, done: Done<number>): void
  /** The synchronous version of `read`, for a few bytes that are needed immediately. Throws `IoError`. */
  readBlocking(at: number, into: Uint8Array): number
  /** Asks the operating system to read no more of this file than is requested. Returns false if it cannot be asked. */
  disableReadahead?(): boolean
  /**
   * Returns how many bytes the process has read from devices, for all files together. A read during which this count
   * does not rise came from the page cache. It stays 0 where the system does not count.
   */
  deviceReadBytes?(): number
  /** Truncates the file. The change is not durable until `sync`. Throws `IoError`. */
  truncateBlocking(size: number): void
  /** Sets the modification time, in milliseconds since the epoch. Does nothing where the file system refuses that. */
  setModifiedMs(timeMs: number): void
  /** Makes all earlier appends and truncations durable. After an error, every later sync fails too. */
  sync(done: Done<void>): void
  /**
   * Drops the bytes between two positions from the page cache. This is only a hint, which never fails or changes the
   * content. The bytes must be synced, or the call could wait for the device.
   */
  evict?(from: number, to: number): void
  close(done: Done<void>): void
  /**
   * Closes the file synchronously, ignoring errors. Do not use it on a file with unsynced writes, because closing may
   * then block.
   */
  closeBlocking?(): void
}

export interface Listener {
  /** The bound address, with the assigned port if port 0 was requested. */
  readonly address: Address
  close(done: Done<void>): void
}

/** The kinds of streams between nodes. They are separate, so that large amounts of data do not delay heartbeats. */
export type Lane = 'control' | 'replication' | 'bulk'

/**
 * The rejection of an incoming stream, with the reason. The connecting node receives it as `closed('refused', reason)`.
 */
export interface Refusal {
  readonly refused: string
}

/** Accepts or rejects an incoming stream, based on the hello message of the node that opens it. */
export type AcceptPeer = (hello: Uint8Array, lane: Lane, stream: PeerStream) => Accepted | Refusal

/**
 * Streams of messages (frames) between nodes. Frames of a stream arrive in order. There is no automatic reconnect; the
 * node opens a new stream.
 */
export interface Peers {
  /**
   * Listens for streams from other nodes. For each stream, `accept` is called with the hello message of the connecting
   * node. It returns either a rejection, or a handler together with this node's hello message. The connecting node
   * receives that message in its `opened` callback.
   */
  listen(at: Address, accept: AcceptPeer, done: Done<Listener>): void
  open(to: Address, lane: Lane, hello: Uint8Array, handler: PeerHandler): PeerStream
  /**
   * Tries to connect once: `alive` if the connection was accepted, `refused` if nothing listens at the address, else
   * `unknown`. A proxy accepts connections for a dead process too, and then closes them. With `awaitsClose`, the probe
   * waits briefly for that, and reports it as `refused`.
   */
  probe(
    to: Address,
    done: (seen: 'refused' | 'alive' | 'unknown') => void,
    options?: { readonly awaitsClose: boolean },
  ): void
}

export interface Accepted {
  readonly hello: Uint8Array
  readonly handler: PeerHandler
}

export interface PeerStream {
  /**
   * Whether an incoming stream occupies one of the listener's last connections. They are reserved for Raft, replication
   * and coordinators, so a stream that tunnels a client must be refused.
   */
  readonly usesReserve?: boolean
  /**
   * Sends a frame, which the caller must not use afterwards. Returns false if the caller should
   * wait for `drained`. Frames sent before `opened` are queued.
   */
  send(frame: Uint8Array): boolean
  /**
   * Like `send`, for a frame in several parts. The parts are copied or borrowed (see `borrow`) before the call returns,
   * so the caller need not keep them valid.
   */
  sendParts(parts: readonly Uint8Array[]): boolean
  readonly queuedBytes: number
  close(reason: string): void
}

export interface PeerHandler {
  /** Delivers the other node's hello message. Called only on the side that opened the stream. */
  opened(hello: Uint8Array): void
  /** Delivers a frame. The handler owns the bytes and may `recycle` them. */
  frame(bytes: Uint8Array): void
  drained(): void
  /**
   * Called once, as the last event. `busy` means that no connection was tried, because the other node listens, but has
   * yet to accept earlier ones.
   */
  closed(why: 'local' | 'remote' | 'broken' | 'refused' | 'busy', detail: string): void
}

/** Byte streams, for the connections of Kafka clients. */
export interface ByteStreams {
  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void
  connect(to: Address, handler: ByteHandler): ByteStream
}

export interface ByteStream {
  /** The address of the other side, `host:port`. */
  readonly remote: string
  /**
   * The subject of the client's verified certificate, in RFC 2253 format. Undefined before the stream opens, or if the
   * client has no certificate.
   */
  readonly certificateSubject?: string | undefined
  /**
   * The number of written bytes still buffered in this process, if known. It shrinks as long as the peer reads, however
   * slowly.
   */
  readonly unsentBytes?: number | undefined
  /**
   * Writes the parts. Returns false if the socket's buffer is full, in which case `drained` is called once there is
   * room again.
   *
   * The caller must not modify the parts until `written` is called. `written` is called once, asynchronously, when the
   * kernel has the bytes or the stream is closed. That call can come after the `closed` callback.
   */
  write(parts: readonly Uint8Array[], written?: () => void): boolean
  pause(): void
  resume(): void
  close(): void
}

export interface ByteHandler {
  opened(): void
  /** Delivers received bytes. The chunk's memory is reused after the call, so copy anything that is needed later. */
  data(chunk: Uint8Array): void
  /**
   * Lets the stream read directly into the handler's memory. Returns a non-empty buffer for the next bytes, or null if
   * the handler does not know yet where they belong.
   *
   * A stream may call this after delivering a chunk. It then reads into the start of the buffer, and passes a view of
   * those bytes to `data`. Nothing else may use the buffer until then.
   */
  readTarget?(): Uint8Array | null
  drained(): void
  /** Called once, as the last event. */
  closed(why: string): void
}

/** The compression codecs of record batches. */
export type Codec = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** Computations that can run on other threads. */
export interface Compute {
  /**
   * Decompresses bytes. Fails with `IoError` EIO if they are invalid or would expand to more than `limit` bytes, and
   * with ENOMEM for lack of memory.
   */
  inflate(codec: Codec, bytes: Uint8Array, limit: number, done: Done<Uint8Array>): void
  /** Compresses bytes, which must not change until `done` is called. */
  compress(codec: Codec, bytes: Uint8Array, done: Done<Uint8Array>): void
}

export interface RaftStoreFactory {
  open(path: string, done: Done<RaftStore>): void
}

/**
 * Reports that the Raft log was found damaged, during this startup or an earlier one. `open` replaced it with an empty
 * log, so the node must copy the entries from its peers before it can vote.
 */
export interface Damage {
  readonly reason: string
}

/**
 * The marker file that an operator creates in a damaged Raft store's directory to accept the damage. The next `open`
 * removes the file and uses the log if it is readable, even though writes may be missing.
 */
export const ACCEPT_DAMAGED_LOG = 'accept-damaged-log'

export interface RaftStoreState {
  readonly hardState: HardState | null
  /**
   * The first and last index of the log. In an empty log, `lastIndex` is `firstIndex - 1`. In a new store, `firstIndex`
   * is 1 and `lastIndex` is 0.
   */
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly damage: Damage | null
}

/** Raft's log and hard state. Writes complete in order. Each one is atomic, and on disk when `done` is called. */
export interface RaftStore {
  /**
   * Whether writes are currently blocked by a lack of disk space, file descriptors or memory. Such writes wait for the
   * resource instead of failing.
   */
  readonly waitsForSpace: boolean
  load(done: Done<RaftStoreState>): void
  write(change: RaftWrite, done: Done<void>): void
  /**
   * Reads the entries from index `from` through `to`. It stops early at `maxBytes`, but always returns at least one
   * entry. Fails with ENOENT if `from` is below the first index.
   */
  read(from: number, to: number, maxBytes: number, done: Done<readonly Entry[]>): void
  close(done: Done<void>): void
}

/** An atomic change. Its parts are applied in this order: hard state, truncate, trim, restart, append. */
export interface RaftWrite {
  /**
   * The write's sequence number within this process. A `persisted` event with this number tells Raft that the write is
   * on disk.
   */
  readonly token: number
  readonly hardState?: HardState
  /** Removes the entries with this index and above. */
  readonly truncateFrom?: number
  readonly append?: readonly Entry[]
  /** Removes the entries with this index and below. */
  readonly trimTo?: number
  /** Removes all entries; the next one has this index. Used when a snapshot replaces the log. */
  readonly restartAt?: number
  /**
   * Marks a damaged log as repaired. Set it once the node has fetched from its peers every entry that it may have
   * acknowledged, or once it has a new voter identity. Until then `load` keeps reporting the damage, because the store
   * cannot tell whether entries are still missing.
   */
  readonly healed?: boolean
}

/**
 * A structured log. `event` says what happened and what the operator can do; `fields` have the details, such as node,
 * partition and epoch.
 */
export interface Logger {
  /** Logs a detail that is of use only when tracing a problem. */
  debug(fields: LogFields, event: string): void
  /** Logs an event of normal operation. */
  info(fields: LogFields, event: string): void
  /** Logs a problem after which the work continues. */
  warn(fields: LogFields, event: string): void
  /** Logs a failure that needs an operator's attention. */
  error(fields: LogFields, event: string): void
  /** Returns a logger that adds these fields to each entry. */
  child(fields: LogFields): Logger
}

export type LogFields = Readonly<Record<string, unknown>>

/**
 * Provides TLS. Keys and certificates are loaded immediately, and reloaded when their files change. A reload does not
 * affect open connections. If a file cannot be used, both methods reject with a `MillraceError` CONFIG_INVALID that
 * names the setting.
 */
export interface Tls {
  /** Returns byte streams whose `listen` accepts only TLS connections. */
  streams(settings: TlsSettings): Promise<Pick<ByteStreams, 'listen'>>
  /** Connections between nodes with mutual TLS: both sides must present a node certificate. */
  peers(settings: TlsSettings, nodes: NodeCertificates): Promise<Peers>
  /** The current certificates of all listeners that accept connections. */
  certificates(): readonly ListenerCertificate[]
}
