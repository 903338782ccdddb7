import type { ByteStreams, Disk, Entry, HardState, IoErrorCode, Peers, RaftStoreFactory, Timer } from '@millrace/base'

/**
 * One run of a node's process, or of a client, from start to exit. Every event belongs to an incarnation, and none runs
 * after the incarnation has ended.
 */
export interface Incarnation {
  /** The name used in output and the digest. `n2#3` is the third process of node 2. */
  readonly name: string
  readonly over: boolean
  readonly paused: boolean
  /** Registers a callback that runs once, when the incarnation ends. */
  atEnd(run: () => void): void
}

/**
 * The event queue of a run. Each timer or I/O callback is one event. After it, the callbacks registered with
 * `endOfTurn` run, and then all microtasks.
 *
 * Simultaneous events run in random order, unless they were posted with the same `lane` argument, which keeps them in
 * order. A paused process's events wait until it resumes.
 */
export interface Schedule {
  readonly nowUs: number
  /** The number of events that have run. */
  readonly events: number
  /**
   * The process that ran the last event, or null if no event has run. After an event, only the invariants of this
   * process's node need to be checked again.
   */
  readonly lastIncarnation: Incarnation | null
  post(delayUs: number, incarnation: Incarnation, run: () => void, lane?: string): Timer
  endOfTurn(incarnation: Incarnation, run: () => void): void
  /**
   * Adds an event to the run's digest, a hash of everything that has happened. Two runs have the same digest if they
   * noted the same events in the same order.
   */
  note(what: string, value?: number | Uint8Array): void
  readonly digest: string
  newIncarnation(name: string): Incarnation
  end(incarnation: Incarnation): void
  pause(incarnation: Incarnation): void
  resume(incarnation: Incarnation): void
}

/** The fault rates of a network, per 10,000 messages. */
export interface NetworkFaults {
  readonly delayMinUs: number
  readonly delayMeanUs: number
  /** The bandwidth of each link. The default is 125, which is 1 Gbit/s. */
  readonly bytesPerUs?: number
  /** The rate of messages that are lost and never retransmitted, which breaks their stream. */
  readonly breakPer10k: number
  /**
   * The rate of messages that are lost and retransmitted by TCP, which delays them by `retransmitMeanUs` on average.
   */
  readonly retransmitPer10k: number
  readonly retransmitMeanUs: number
  /**
   * The chance that in-flight data still arrives after its stream breaks. If the sender resends that data on another
   * connection, it then arrives twice.
   */
  readonly deliverAfterBreakPercent: number
}

/**
 * A simulated network of named hosts, whose links can be partitioned. Byte streams are split into chunks at random
 * positions.
 */
export interface Network {
  faults: NetworkFaults
  peers(host: string, incarnation: Incarnation): Peers
  streams(host: string, incarnation: Incarnation): ByteStreams
  /** Blocks all traffic from `from` to `to`. Streams stay open and silent until `heal`, or until they time out. */
  cut(from: string, to: string): void
  heal(from: string, to: string): void
  healAll(): void
  /** Delays everything that is sent from `from` to `to` until this time. */
  clog(from: string, to: string, untilUs: number): void
  /** Adds latency between two hosts, half in each direction. Healing does not remove it. */
  addRoundTrip(a: string, b: string, roundTripUs: number): void
  /**
   * Powers a machine off or on. A machine without power does not respond to connection attempts. To simulate a power
   * cut, call this before ending the machine's processes, so that their sockets go silent instead of closing.
   */
  power(host: string, on: boolean): void
  /** Breaks all streams between two hosts at once. */
  breakStreams(a: string, b: string): void
  /** Makes connections between nodes fail in one direction, until `healAll` or the returned function is called. */
  failConnections(fault: ConnectionFault): () => void
}

/** Unlike a cut, this fault depends on which end opens a connection. Clients are not affected. */
export interface ConnectionFault {
  readonly host: string
  /** Whether the connections to the host fail, or those that it opens. */
  readonly direction: 'inbound' | 'outbound'
  /** With a wrong certificate, the port accepts connections, but no stream opens. */
  readonly how: 'dropped' | 'rejected' | 'wrong-certificate' | { readonly resolvesTo: string }
  /** Whether the existing connections break. A stateful firewall keeps them. */
  readonly breaksStreams: boolean
}

/** The fault rates of a disk, per 100,000 calls. */
export interface DiskFaults {
  readonly delayMinUs: number
  readonly delayMeanUs: number
  /** The rate of calls that take a thousand times longer than usual. */
  readonly slowPer100k: number
  readonly readErrorPer100k: number
  readonly writeErrorPer100k: number
  readonly syncErrorPer100k: number
  readonly fullPer100k: number
  /** The chance that an unsynced sector, file name or file size survives a power cut. */
  readonly survivesPercent: number
  /** The chance that a lost unsynced sector contains garbage afterwards. */
  readonly garbagePercent: number
}

/**
 * The speed limits of a disk that serves requests in order. Each request occupies the disk for the data's transfer time
 * or for 1/`iops` seconds, whichever is longer.
 */
export interface DiskSpeed {
  readonly bytesPerSecond: number
  readonly iops: number
  /** Extra latency per request, during which the disk can serve other requests. */
  readonly latencyUs: number
  /** The size of the page cache for clean pages. Reads of cached and of dirty pages do not reach the disk. */
  readonly cacheBytes: number
}

/** Decides which disks may be damaged, so that a good copy of everything committed is left. */
export interface FaultBudget {
  /** Whether this node's disk may lose synced data: by bit rot, a misdirected write or a wipe. */
  mayDamage(node: number): boolean
  /**
   * Whether I/O errors may be injected into this node's disk. A failed write or sync makes the node take the log
   * directory offline, or stop.
   */
  mayFail(node: number): boolean
  /** Records that a node's disk was damaged. The node counts as having lost its data until `recovered` is called. */
  damaged(node: number): void
  /** Records that a node's disk was replaced by an empty disk. */
  wiped(node: number): void
  /** Whether the disk was damaged since its last wipe, and so may not contain what was written. */
  isCorrupt(node: number): boolean
  wipeCount(node: number): number
  /**
   * Records that a node has all data again: it is in all its ISRs, its Raft store is complete, and its storage is
   * `intact`.
   */
  recovered(node: number): void
  /** The ids of the nodes that were damaged and have not recovered, in ascending order. */
  readonly damagedNodes: readonly number[]
  /** Whether the last good copy of some data may be lost. The cluster must then stop rather than serve wrong data. */
  readonly expectsHalt: boolean
}

/** The durable content of a Raft store. It may contain one write more than was acknowledged to the node. */
export interface RaftMirror {
  readonly path: string
  /** A counter that increases with every change to the store. */
  readonly version: number
  readonly hardState: HardState | null
  readonly firstIndex: number
  readonly lastIndex: number
  /** Why the store was found damaged; null if it was not. */
  readonly damage: string | null
  entry(index: number): Entry | undefined
}

/** A backup of a disk that was made while its node ran. */
export interface DiskCopy {
  /** See `SimStorage.peek`. */
  peek(path: string, at: number, into: Uint8Array): number
  /**
   * Updates a random subset of the backup's files to their current content. This simulates a slow backup that copies
   * each file at a different time.
   */
  recopySome(): void
  /**
   * Restores the backup onto the disk that it was taken from, or onto the disk `onto`. Call this at most once, while
   * the node is stopped. The node then counts as damaged.
   */
  restore(onto?: SimStorage): void
}

/** A persistent fault of a part of a disk, which affects every call. */
export interface PersistentFault {
  affects(path: string): boolean
  /** The latency added to each asynchronous call. `Infinity` makes calls hang until the fault ends. */
  readonly extraUs?: number
  /** The kind of call that always fails with EIO. */
  readonly fails?: 'append' | 'sync'
}

/**
 * How a file is damaged: all reads fail (`unreadable`), at least half is cut off (`shortened`), the first byte is wrong
 * (`garbled`), the last write's content is lost (`torn`), any bit is wrong (`flipped`), a bit that the first batch's
 * CRC does not cover is wrong (`flipped-header`), or the file is gone (`lost`).
 */
export type Corruption = 'unreadable' | 'shortened' | 'garbled' | 'torn' | 'flipped' | 'flipped-header' | 'lost'

/** The disk and the Raft store of one node. Their content survives restarts of the node's process. */
export interface SimStorage {
  disk(incarnation: Incarnation): Disk
  raftStores(incarnation: Incarnation): RaftStoreFactory
  /**
   * Simulates a process crash, in which the page cache survives. The caller must end the process's `Incarnation` first.
   * The same applies to `powerCut` and `wipe`.
   */
  killed(): void
  /** Simulates a power cut, which loses a random part of the unsynced data. */
  powerCut(): void
  /** Replaces the disk with an empty disk. */
  wipe(): void
  /**
   * Damages something durable: flips a bit, writes a sector to the wrong place, loses a file, or loses Raft's vote
   * together with its log. Returns a description, or null if there is nothing to damage or the fault budget does not
   * allow it.
   */
  damage(kind: 'bit-rot' | 'misdirected-write' | 'lost-file' | 'lost-vote'): string | null
  /** Damages this file. Its node is then treated as damaged. Returns false if there is no such file. */
  corrupt(path: string, how: Corruption): boolean
  /** Whether all reads of this file fail. */
  isUnreadable(path: string): boolean
  /** The paths of the files that nodes have written and that are not empty, in ascending order. */
  readonly files: readonly string[]
  /**
   * Limits the speed of the machine's disk. With `path`, that directory instead gets a separate disk with the given
   * speed. The disk's page cache starts out empty. A null `speed` removes the limit.
   */
  setSpeed(speed: DiskSpeed | null, path?: string): void
  /** Sets the disk's persistent fault, or clears it with null. */
  setPersistentFault(persistentFault: PersistentFault | null): void
  /** Simulates other programs that fill the disk, so that at most this many bytes are free. */
  limitFreeSpace(bytes: number): void
  /** Fails the disk at `path`. Every call inside that directory returns EIO until `repairDirectory`. */
  failDirectory(path: string): void
  /**
   * Brings a failed directory back, either with its old content (`whole`) or `empty`. For `empty`, the node must be
   * stopped, and the fault budget must allow the data loss.
   */
  repairDirectory(path: string, how: 'whole' | 'empty'): void
  /**
   * Unmounts the disk at `path`, leaving an empty directory. Returns a function that remounts it, discarding anything
   * written meanwhile. Both steps need a stopped node, which then counts as damaged.
   *
   * Returns null if the directory does not exist, or the machine already has damage or a failed disk.
   */
  unmount(path: string): (() => void) | null
  /** Backs up the whole disk. Returns null if any part of the disk is damaged or has failed. */
  copy(): DiskCopy | null
  /**
   * Simulates another program that writes to the disk. It creates a small file at `path`, or copies the directory
   * `original` there. Returns false if `path` already exists, or if `original` is missing.
   */
  addForeign(path: string, original?: string): boolean
  /** Simulates an operator who deletes a directory with foreign files. Returns false if there is none at `path`. */
  removeForeign(path: string): boolean
  /** The paths of the files that `addForeign` has created. */
  readonly foreignFiles: readonly string[]
  /**
   * Describes the changes that nodes made to the files created by `addForeign`. Reading or moving such a file does not
   * count as a change.
   */
  readonly foreignChanges: readonly string[]
  /**
   * Injects an error into the next `operation` on a path that contains `within`, as soon as the fault budget allows it.
   */
  failNext(operation: 'read' | 'append' | 'sync' | 'open', code: IoErrorCode, within?: string): void
  faults: DiskFaults
  /**
   * Reads a file as processes see it, without delay or faults. Returns the number of bytes, or -1 if there is no such
   * file.
   */
  peek(path: string, at: number, into: Uint8Array): number
  /**
   * Lists a directory's subdirectories as processes see them. Subdirectories that contain files from `addForeign` are
   * omitted.
   */
  directories(path: string): readonly string[]
  /** Whether a directory, which must exist, has no entries. */
  isEmpty(path: string): boolean
  /** Whether all damage is gone because it was overwritten, removed or repaired. */
  readonly intact: boolean
  /**
   * The most recently opened Raft store, as a list with at most one element. The list is empty before the first start,
   * after a wipe, or if the store was lost.
   */
  readonly raftMirrors: readonly RaftMirror[]
}
