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
 * The environment of a node: time, disk, network and so on. Broker and controller use nothing else, so that tests and the simulator can replace it.
 */
export interface World {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly disk: Disk
  readonly peers: Peers
  readonly streams: ByteStreams
  /** Absent where TLS is unavailable. A node that is configured for TLS does not start there. */
  readonly tls?: Tls
  /** Absent where object stores are unavailable. A node that is configured for tiered storage does not start there. */
  readonly openObjectStore?: OpenObjectStore
  readonly raftStore: RaftStoreFactory
  readonly compute: Compute
  readonly log: Logger
  /** Returns the CPU time of the process and the busy time of its event loop. Only a node's own process has this. */
  processTimes?(): { readonly cpuMs: number; readonly busyMs: number }
  /** A state machine has made a step. Only the simulator has this, and checks the invariants of the machine. */
  stepped?(machine: { checkInvariants?(): void }): void
  /** Stops the node after a broken invariant or a failure of its disk. */
  fatal(code: FatalCode, cause: unknown): never
}

export type FatalCode = 'broken-invariant' | 'disk-failed' | 'store-failed'

export interface Clock {
  /** Microseconds of a monotonic clock. Its values differ between nodes. */
  monotonicUs(): number
  /** Milliseconds since 1970, by the clock of the node. */
  wallMs(): number
  /** The earliest that the true time can be, if the clock knows its error, as a broker's does. Use it to decide that something has expired. */
  earliestMs?(): number
  /** The wall clock defines the true time, as that of a test cluster does, so it is never doubted. */
  readonly isExact?: boolean
}

/** The longest delay of `setTimeout`, about 25 days. Node fires longer ones, such as `Infinity`, after a millisecond. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/** Converts a duration from an application to integer milliseconds for a Node timer. */
export function timerMs(ms: number): number {
  return Math.min(Math.ceil(ms), MAX_TIMER_MS)
}

export interface Timers {
  after(delayUs: number, run: () => void): Timer
  /** Runs when all input of this turn of the event loop has been handled. Writes and messages are batched this way. */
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
 * `read` opens an existing file. `create` creates or empties the file. `append` opens or creates it.
 * `overwrite` does the same, for a file that is changed only by `writeAt`.
 */
export type OpenMode = 'read' | 'append' | 'create' | 'overwrite'

export interface Disk {
  open(path: string, mode: OpenMode, done: Done<File>): void
  /** The same synchronously, for an append that needs a new file at once. Throws `IoError`. */
  openBlocking(path: string, mode: OpenMode): File
  /** A large directory takes long. `progressed` may be called meanwhile, whenever the disk has returned a part of it. */
  list(path: string, done: Done<readonly DirEntry[]>, progressed?: () => void): void
  /** Creates the directory and its parents. Succeeds if it exists. */
  mkdir(path: string, done: Done<void>): void
  /**
   * Replaces an existing file at `to`. Lost in a power failure until `syncDir` of the directory. May fail with EBUSY, and then changes nothing, while the file at
   * `to` or a file in the directory `from` is open.
   */
  rename(from: string, to: string, done: Done<void>): void
  /** The same synchronously. Throws `IoError`. */
  renameBlocking(from: string, to: string): void
  /** Deletes a file, or a directory with its content. Undone by a power failure until `syncDir` of the directory. */
  remove(path: string, done: Done<void>): void
  syncDir(path: string, done: Done<void>): void
  /** The file system that has this path. */
  volume(path: string, done: Done<Volume>): void
  /** The mount point of the file system of `path`, which may not exist yet. A disk in memory does not have this method. */
  mountPoint?(path: string, done: Done<string>): void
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
  /** Bytes; 0 for a directory. */
  readonly size: number
  /** Milliseconds since 1970 of the last change. */
  readonly modifiedMs: number
}

export interface File {
  readonly path: string
  readonly size: number
  /** Asks the system for the size, if `size` does not show what other programs have done to the file. Throws `IoError`. */
  sizeBlocking?(): number
  /** Appends all parts to the page cache, or throws `IoError` and changes nothing. */
  appendBlocking(parts: readonly Uint8Array[]): void
  /**
   * Writes all parts one after another from byte `at` on. It overwrites existing bytes and can extend the file. The bytes are on disk when `done` is
   * called without an error. The parts must not change until then, and a file can have only one such write at a time. After an error any part may
   * have been written; after any error but ENOSPC all later writes fail. Only for files opened with `overwrite`.
   */
  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void
  /** Reads from position `at` into `into`. The value is the number of bytes read, which is lower than requested only at the end of the file. */
  read(at: number, into: Uint8Array, done: Done<number>): void
  /** The same synchronously, for a few bytes that are needed at once. Throws `IoError`. */
  readBlocking(at: number, into: Uint8Array): number
  /** Undone by a power failure until `sync`. Throws `IoError`. */
  truncateBlocking(size: number): void
  /** Writes everything that was appended or truncated before to the disk. After an error every later sync fails too. */
  sync(done: Done<void>): void
  close(done: Done<void>): void
  /** Frees the descriptor within the call, and ignores errors. Only for a file without unsynced writes, for which a close may wait. */
  closeBlocking?(): void
}

export interface Listener {
  /** With the actual port if port 0 was requested. */
  readonly address: Address
  close(done: Done<void>): void
}

/** The kinds of streams between nodes. They are separate, so that large amounts of data do not delay heartbeats. */
export type Lane = 'control' | 'replication' | 'bulk'

/** Rejects a stream. The opener receives the text as `closed('refused', text)`. */
export interface Refusal {
  readonly refused: string
}

/** Accepts or rejects a stream by the hello of the node that opens it. */
export type AcceptPeer = (hello: Uint8Array, lane: Lane, stream: PeerStream) => Accepted | Refusal

/** Streams of messages (frames) between nodes. Frames of a stream arrive in order. There is no automatic reconnect; the node opens a new stream. */
export interface Peers {
  /**
   * `accept` is called with the hello of every node that opens a stream. It returns the handler of the stream
   * and this node's hello, which the opener receives as `opened(hello)`, or a rejection.
   */
  listen(at: Address, accept: AcceptPeer, done: Done<Listener>): void
  open(to: Address, lane: Lane, hello: Uint8Array, handler: PeerHandler): PeerStream
  /** Tries to connect once: `alive` if the connection was accepted, `refused` if nothing listens at the address, else `unknown`. */
  probe(to: Address, done: (seen: 'refused' | 'alive' | 'unknown') => void): void
}

export interface Accepted {
  readonly hello: Uint8Array
  readonly handler: PeerHandler
}

export interface PeerStream {
  /**
   * Sends a frame, which the caller must not use afterwards. Returns false if the caller should
   * wait for `drained`. Frames sent before `opened` are queued.
   */
  send(frame: Uint8Array): boolean
  /** The same for one frame in several parts. They are copied before the call returns, so the caller can reuse them. */
  sendParts(parts: readonly Uint8Array[]): boolean
  readonly queuedBytes: number
  close(reason: string): void
}

export interface PeerHandler {
  /** Called only for the opener, with the hello of the other node. */
  opened(hello: Uint8Array): void
  /** The bytes belong to the handler, which may `recycle` them. */
  frame(bytes: Uint8Array): void
  drained(): void
  /** Called once, as the last event. */
  closed(why: 'local' | 'remote' | 'broken' | 'refused', detail: string): void
}

/** Byte streams, for the connections of Kafka clients. */
export interface ByteStreams {
  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void
  connect(to: Address, handler: ByteHandler): ByteStream
}

export interface ByteStream {
  /** The address of the other side, `host:port`. */
  readonly remote: string
  /** The subject of the client's valid certificate, as in RFC 2253. Missing if it has none, and until the stream is opened. */
  readonly certificateSubject?: string | undefined
  /** How much of what was written has not left the process, where the host knows it. It shrinks as long as the other side reads, however slowly. */
  readonly unsentBytes?: number | undefined
  /**
   * Returns false if the socket's buffer is full; `drained` follows. The parts must not change until `written` runs, which happens once and
   * never inside the call: when the kernel has the bytes, or when the stream is closed. This can be after `closed`.
   */
  write(parts: readonly Uint8Array[], written?: () => void): boolean
  pause(): void
  resume(): void
  close(): void
}

export interface ByteHandler {
  opened(): void
  /** The chunk is valid only during the call, because its memory is reused. Copy what is needed later. */
  data(chunk: Uint8Array): void
  /**
   * The memory to which the next bytes would be copied, if that is known; never empty. A stream may ask after a chunk, and read into it. The
   * next chunk is then a view of its beginning. Until that chunk, the memory must not be used for anything else.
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
  /** Decompresses bytes. Fails with `IoError` EIO if they are invalid or would expand to more than `limit` bytes, and with ENOMEM for lack of memory. */
  inflate(codec: Codec, bytes: Uint8Array, limit: number, done: Done<Uint8Array>): void
  /** Compresses bytes, which must not change until `done` is called. */
  compress(codec: Codec, bytes: Uint8Array, done: Done<Uint8Array>): void
}

export interface RaftStoreFactory {
  open(path: string, done: Done<RaftStore>): void
}

/**
 * The damage that `open` found, now or at an earlier start. The log was replaced by an empty
 * one, so the node must copy it from the others before it can vote.
 */
export interface Damage {
  readonly reason: string
}

/**
 * The file that an operator creates in the directory of a damaged Raft store. The next `open` removes it, and continues with the damaged log if
 * that can be read, although it may lack writes.
 */
export const ACCEPT_DAMAGED_LOG = 'accept-damaged-log'

export interface RaftStoreState {
  readonly hardState: HardState | null
  /** The first and last index of the log; `lastIndex` is `firstIndex - 1` if it is empty. A new store has 1 and 0. */
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly damage: Damage | null
}

/** Raft's log and hard state. Writes complete in order. Each one is atomic, and on disk when `done` is called. */
export interface RaftStore {
  /** Disk space, file descriptors or memory are missing, and writes wait for them. They do not fail. */
  readonly waitsForSpace: boolean
  load(done: Done<RaftStoreState>): void
  write(change: RaftWrite, done: Done<void>): void
  /** Reads the entries [from, to], as many as fit into `maxBytes`, at least one. Fails with ENOENT if `from` is below the first index. */
  read(from: number, to: number, maxBytes: number, done: Done<readonly Entry[]>): void
  close(done: Done<void>): void
}

/** An atomic change. Its parts are applied in this order: hard state, truncate, trim, restart, append. */
export interface RaftWrite {
  /** The number of the write since the start of the process. Raft's `persisted` input refers to it. */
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
   * The log is complete again: the node has copied everything that it may have acknowledged before the damage, or has become another voter.
   * Until this is written `load` reports the damage, because a partly copied log cannot be distinguished from a complete one.
   */
  readonly healed?: boolean
}

/** A structured log. `event` says what happened and what the operator can do; `fields` have the details, such as node, partition and epoch. */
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
 * Provides TLS. Keys and certificates are read at once, and again when their files change; open connections stay as they are. Both methods
 * reject with a `MillraceError` CONFIG_INVALID that names the setting if a file cannot be used.
 */
export interface Tls {
  /** Streams of which `listen` accepts only connections with TLS. */
  streams(settings: TlsSettings): Promise<Pick<ByteStreams, 'listen'>>
  /** Connections between nodes with mutual TLS: both sides must present a node certificate. */
  peers(settings: TlsSettings, nodes: NodeCertificates): Promise<Peers>
  /** The current certificates of all listeners that accept connections. */
  certificates(): readonly ListenerCertificate[]
}
