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

/** Parts of a node's world that it shares with other nodes or keeps when it restarts. Missing parts are created. */
export interface MemoryWorldOptions {
  /** The node's name on the network. Together with `seed` it is the seed of the node's random numbers. */
  readonly name: string
  readonly seed?: string
  /** Shared by the nodes that can connect to each other. */
  readonly network?: DirectNetwork
  /** Passed on when a node restarts, as is `raftStore`. */
  readonly disk?: Disk
  readonly raftStore?: RaftStoreFactory
  readonly log?: Logger
  /** For the connections of clients; default: TCP. */
  readonly streams?: ByteStreams
  /** Default: real buckets and directories. */
  readonly openObjectStore?: OpenObjectStore
  readonly clock?: Clock
  readonly random?: Random
  /** Called when the node stops because of an error, before the call throws. A test removes the node here. */
  readonly fatal?: (code: FatalCode, cause: unknown) => void
}

/** The world of a node that runs in this process with others: real time, connections and disks in memory. */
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
