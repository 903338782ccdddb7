import { BrokenInvariant } from '@millrace/base'
import type {
  Clock,
  Disk,
  FatalCode,
  Logger,
  OpenObjectStore,
  Peers,
  RaftStoreFactory,
  ByteStreams,
  Random,
  World,
} from '@millrace/base'
import { SystemClock } from './clock.ts'
import { NodeCompute } from './compute.ts'
import { MemoryDisk } from './disk/memory-disk.ts'
import { MemoryLogger } from './memory-logger.ts'
import { openObjectStore } from './objects/open-object-store.ts'
import { DirectNetwork } from './peers/direct-network.ts'
import { MemoryRaftStores } from './raft-store/memory-raft-store.ts'
import { SeededRandom } from './random.ts'
import { TcpStreams } from './streams/tcp-streams.ts'
import { SystemTimers } from './timers.ts'

/**
 * Options for `memoryWorld`. Pass the parts that the node should share with other nodes or keep across a restart. Any
 * omitted part is created.
 */
export interface MemoryWorldOptions {
  /** The node's name on the network. It is combined with `seed` to seed the node's random numbers. */
  readonly name: string
  readonly seed?: string
  /** The in-memory network. Nodes that share it can connect to each other. */
  readonly network?: DirectNetwork
  /** The node's disk. To restart a node with its data, pass the same `disk` and `raftStore` again. */
  readonly disk?: Disk
  readonly raftStore?: RaftStoreFactory
  readonly log?: Logger
  /** The transport for client connections. Defaults to TCP. */
  readonly streams?: ByteStreams
  /** Opens an object store. By default, real buckets and directories are used. */
  readonly openObjectStore?: OpenObjectStore
  readonly clock?: Clock
  readonly random?: Random
  /** Called on a fatal error, just before `world.fatal` throws. Tests use it to remove the node. */
  readonly fatal?: (code: FatalCode, cause: unknown) => void
}

/**
 * Creates the world of a node that shares this process with other nodes. Time is real, while disks and peer connections
 * are in memory.
 */
export function memoryWorld(options: MemoryWorldOptions): World {
  const clock = options.clock ?? new SystemClock()
  const log = options.log ?? new MemoryLogger()
  return {
    clock,
    timers: new SystemTimers(clock),
    random: options.random ?? new SeededRandom(`${options.seed ?? 'millrace'}/${options.name}`),
    disk: options.disk ?? new MemoryDisk({ clock }),
    peers: createPeers(options),
    streams: options.streams ?? new TcpStreams(),
    openObjectStore: options.openObjectStore ?? openObjectStore,
    raftStore: options.raftStore ?? new MemoryRaftStores(),
    compute: new NodeCompute(),
    log,
    fatal: (code, cause) => {
      log.error({ node: options.name, code, cause }, 'the node is stopping because of an error')
      options.fatal?.(code, cause)
      throw new BrokenInvariant(`node ${options.name} stopped because of an error: ${code}: ${String(cause)}`)
    },
  }
}

function createPeers({ name, network }: MemoryWorldOptions): Peers {
  return (network ?? new DirectNetwork()).peers(name)
}
