import type { ByteStreams, Disk, Entry, HardState, IoErrorCode, Peers, RaftStoreFactory, Timer } from '@millrace/base'

/** One run of a node's process, or of a client, from start to exit. Every event belongs to an incarnation, and none runs after the incarnation has ended. */
export interface Incarnation {
  /** For output and for the digest: `n2#3` is the third process of node 2. */
  readonly name: string
  readonly over: boolean
  readonly paused: boolean
  /** Runs once, when the incarnation ends. */
  atEnd(run: () => void): void
}

/**
 * The event queue of a run. Every callback of the outside world is one event. After it run the callbacks that it registered for the end of the turn,
 * then all microtasks. The order of events at the same microsecond is random, except that events with the same `lane` keep the order in which they
 * were posted. The events of a paused incarnation wait until it is resumed.
 */
export interface Schedule {
  readonly nowUs: number
  /** The number of events that have run. */
  readonly events: number
  /** The owner of the last event, so that invariants need to check only one node after each event. Null before the first. */
  readonly lastIncarnation: Incarnation | null
  post(delayUs: number, incarnation: Incarnation, run: () => void, lane?: string): Timer
  endOfTurn(incarnation: Incarnation, run: () => void): void
  /** Adds something that happened to the digest. Two runs have the same digest if the same things happened in the same order. */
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
  /** The speed of each link. The default is 125, which is 1 Gbit/s. */
  readonly bytesPerUs?: number
  /** A message is lost and never retransmitted, which breaks its stream. */
  readonly breakPer10k: number
  /** A message is lost and retransmitted by TCP. It arrives late by `retransmitMeanUs` on average. */
  readonly retransmitPer10k: number
  readonly retransmitMeanUs: number
  /** After a break the receiver may still get data that was on its way, which the sender may send a second time on another connection. */
  readonly deliverAfterBreakPercent: number
}

/** Hosts by name, and links between them that can be partitioned. Byte streams are split into chunks at random positions. */
export interface Network {
  faults: NetworkFaults
  peers(host: string, incarnation: Incarnation): Peers
  streams(host: string, incarnation: Incarnation): ByteStreams
  /** Stops everything from `from` to `to`. Streams stay open and silent until `heal`, or until they time out. */
  cut(from: string, to: string): void
  heal(from: string, to: string): void
  healAll(): void
  /** Delays everything that is sent from `from` to `to` until this time. */
  clog(from: string, to: string, untilUs: number): void
  /** Moves two hosts apart: each direction between them takes half of this time longer. Healing does not undo it. */
  addRoundTrip(a: string, b: string, roundTripUs: number): void
  /**
   * Turns the power of a machine off or on. Turn it off before the incarnations on the machine end. Then its sockets are not closed: the peers receive
   * nothing more, and new connections are not even refused.
   */
  power(host: string, on: boolean): void
  /** Breaks all streams between two hosts at once. */
  breakStreams(a: string, b: string): void
}

/** The fault rates of a disk, per 100,000 calls. */
export interface DiskFaults {
  readonly delayMinUs: number
  readonly delayMeanUs: number
  /** The call takes a thousand times longer. */
  readonly slowPer100k: number
  readonly readErrorPer100k: number
  readonly writeErrorPer100k: number
  readonly syncErrorPer100k: number
  readonly fullPer100k: number
  /** In percent: an unsynced sector, file name or file size survives a power cut. */
  readonly survivesPercent: number
  /** In percent: an unsynced sector that was lost contains garbage afterwards. */
  readonly garbagePercent: number
}

/** The limits of a disk that serves its requests in order. A request occupies it for the longer of its two costs. */
export interface DiskSpeed {
  readonly bytesPerSecond: number
  readonly iops: number
  /** The time that each request takes in addition, without occupying the disk. */
  readonly latencyUs: number
  /** The size of the page cache for clean pages. Reads of cached and of dirty pages do not reach the disk. */
  readonly cacheBytes: number
}

/** Decides which disks may be damaged, so that a good copy of everything committed is left. */
export interface FaultBudget {
  /** Whether this node's disk may lose synced data: by bit rot, a misdirected write or a wipe. */
  mayDamage(node: number): boolean
  /** Whether calls of this node's disk may fail. After a failed write or sync the node takes the directory out of service, or stops. */
  mayFail(node: number): boolean
  /** The disk was damaged. Until `recovered` the node is treated as having lost its data. */
  damaged(node: number): void
  /** The disk was replaced by an empty one. */
  wiped(node: number): void
  /** Whether the disk was damaged after the last wipe. Its content may differ from what was written to it then. */
  isCorrupt(node: number): boolean
  wipeCount(node: number): number
  /** The node has all data again: it is in the ISR of all its partitions, its Raft store is complete, and its storage is `intact`. */
  recovered(node: number): void
  /** The ids of the nodes that were damaged and have not recovered, in ascending order. */
  readonly damagedNodes: readonly number[]
  /** The last good copy of something may be lost. Then the cluster must stop rather than serve other data. */
  readonly expectsHalt: boolean
}

/** The durable content of a Raft store. It may contain one write more than was acknowledged to the node. */
export interface RaftMirror {
  readonly path: string
  /** Increases with every change. */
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
  /** Simulates a file-by-file backup that has taken until now: a random subset of the files is copied again. */
  recopySome(): void
  /**
   * Replaces the content of the disk, or of that of another machine, with the backup. Can be called once, while no process runs on the machine. Its node
   * is treated as damaged from then on.
   */
  restore(onto?: SimStorage): void
}

/** A persistent fault of a part of a disk, which affects every call. */
export interface PersistentFault {
  affects(path: string): boolean
  /** The latency added to each asynchronous call. With `Infinity` it hangs as long as the fault lasts. */
  readonly extraUs?: number
  /** Each call of this kind fails with EIO. */
  readonly fails?: 'append' | 'sync'
}

/** Every read of a file fails, at least half of it is truncated, its first byte is wrong, or it ends with a write whose content was lost. */
export type Corruption = 'unreadable' | 'shortened' | 'garbled' | 'torn'

/** The disk and the Raft store of one node. They outlive its processes. */
export interface SimStorage {
  disk(incarnation: Incarnation): Disk
  raftStores(incarnation: Incarnation): RaftStoreFactory
  /** The process has died. What it wrote is kept by the machine. End its incarnation first, also before a power cut and a wipe. */
  killed(): void
  /** The machine has lost its power. A random part of what was not synced is lost. */
  powerCut(): void
  /** The disk is replaced by an empty one. */
  wipe(): void
  /**
   * Damages something durable: flips a bit, writes a sector to the wrong place, loses a file, or loses Raft's vote together with its log. Returns a
   * description, or null if there is nothing to damage or the fault budget does not allow it.
   */
  damage(kind: 'bit-rot' | 'misdirected-write' | 'lost-file' | 'lost-vote'): string | null
  /** Damages this file. Its node is then treated as damaged. Returns false if there is no such file. */
  corrupt(path: string, how: Corruption): boolean
  /** The paths of the files that nodes have written and that are not empty, in ascending order. */
  readonly files: readonly string[]
  /**
   * Limits the speed of the machine's disk, or gives the directory `path` a limited disk of its own. Its page cache is
   * empty at first. Null removes the limit.
   */
  setSpeed(speed: DiskSpeed | null, path?: string): void
  /** Gives the disk a persistent fault until the next call; null for none. */
  setPersistentFault(persistentFault: PersistentFault | null): void
  /** The disk with this directory fails: every call for something in the directory fails with EIO until `repairDirectory`. */
  failDirectory(path: string): void
  /** The directory works again, with its old content or empty. `empty` needs a stopped node and the permission of the fault budget. */
  repairDirectory(path: string, how: 'whole' | 'empty'): void
  /**
   * Leaves the disk with this directory unmounted: the directory is empty. Returns a function that mounts the disk again, with its old content; what was written
   * meanwhile is gone then. Both need a stopped node, which is treated as damaged afterwards. Null if there is no such directory, or if something on the machine is
   * damaged or has failed.
   */
  unmount(path: string): (() => void) | null
  /** Makes a backup of the whole disk. Null while something on it is damaged or has failed. */
  copy(): DiskCopy | null
  /** Another program creates a small file, or a copy of the directory `original`. Returns false if the name exists, or the original does not. */
  addForeign(path: string, original?: string): boolean
  /** What processes have done to such files, other than reading and moving them. */
  readonly foreignChanges: readonly string[]
  /** Lets the next call of this kind fail, for a path that contains `within`, as soon as the fault budget allows it. */
  failNext(operation: 'read' | 'append' | 'sync' | 'open', code: IoErrorCode, within?: string): void
  faults: DiskFaults
  /** Reads a file as processes see it, without delay or faults. Returns the number of bytes, or -1 if there is no such file. */
  peek(path: string, at: number, into: Uint8Array): number
  /** The names of the directories in a directory, as processes see them, without those that have foreign files. */
  directories(path: string): readonly string[]
  /** Whether a directory, which must exist, has no entries. */
  isEmpty(path: string): boolean
  /** Whether all damage is gone because it was overwritten, removed or repaired. */
  readonly intact: boolean
  /** The Raft store that was opened last. Empty before the first start, after a wipe, or if the store was lost. */
  readonly raftMirrors: readonly RaftMirror[]
}
