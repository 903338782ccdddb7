import { setTimeout as sleep } from 'node:timers/promises'
import { clearTimeout, setTimeout } from 'node:timers'
import {
  type ByteStreams,
  type Logger,
  MillraceError,
  type RaftStoreFactory,
  RateLimitedLog,
  type Tls,
} from '@millrace/base'
import {
  type DirectNetwork,
  MemoryDisk,
  MemoryObjectStore,
  MemoryRaftStores,
  memoryWorld,
  type KillableWorld,
  killableWorld,
  NodeTls,
  openObjectStore,
  LatencyPath,
  ProcessExit,
  TcpStreams,
} from '@millrace/runtime'
import { type Node, type NodeConfig, startNode } from '@millrace/server'
import { DEFAULTS } from './arguments.ts'
import { FaultyDisk } from './faults/disk.ts'
import { ClientNetwork } from './faults/clients.ts'
import { MEMORY_BUCKET_URL } from './node-settings.ts'
import { withPresentTimestamps } from './present-timestamps.ts'
import type { TestClock } from './test-clock.ts'

/** What the nodes of a cluster share. */
export interface SharedWorld {
  readonly network: DirectNetwork
  readonly clock: TestClock
  /** The contents of the cluster's in-memory bucket. */
  readonly objects: Map<string, Uint8Array>
  /** Wraps a listener's client connections, to rewrite their traffic or inject faults. */
  readonly intercept?: (streams: ByteStreams, log: Logger) => ByteStreams
}

/** Additional plaintext listeners for a single-node cluster. */
export interface ExtraListeners {
  readonly ports: readonly number[]
  intercept(streams: ByteStreams, log: Logger): ByteStreams
}

/** One run of a node, from start to exit. */
interface Incarnation {
  readonly killable: KillableWorld
  /** Rejects if the node cannot start. Never settles if the node is killed during startup. */
  readonly started: Promise<Node>
  /** Null until the node has started. */
  node: Node | null
  /** The fatal error that stopped the node, if there was one. */
  failure: string | null
}

const POLL_INTERVAL_MS = 5

/**
 * A node of a test cluster, together with the state that survives restarts of the node: its disk and its network
 * faults.
 */
export class ClusterNode {
  readonly id: number
  readonly clients = new ClientNetwork(new TcpStreams())
  readonly paths = { network: new LatencyPath(), disk: new LatencyPath() }
  disk: FaultyDisk
  isPaused = false
  /**
   * Whether the node's disk was replaced. The node then starts empty, but may still be a member of the existing
   * cluster.
   */
  private isWiped = false
  private raftStore: RaftStoreFactory
  private readonly config: NodeConfig
  private readonly log: Logger
  private readonly shared: SharedWorld
  /** The current run of the node. It is set when startup begins, so that a starting node can be killed. */
  private running: Incarnation | null = null

  constructor(config: NodeConfig, log: Logger, shared: SharedWorld) {
    this.id = config.nodeId
    this.config = config
    this.log = log
    this.shared = shared
    this.disk = new FaultyDisk(new MemoryDisk({ clock: shared.clock }))
    this.raftStore = new MemoryRaftStores()
  }

  /** The node's host name on the inter-node network. */
  get name(): string {
    return this.config.peer.advertised.host
  }

  /** The running node, or null if it is not running. */
  get node(): Node | null {
    return this.running?.node ?? null
  }

  /** Resolves when the node serves clients and, if it is meant to be a voter, has become one. */
  async start({ wipe = false }: { readonly wipe?: boolean } = {}): Promise<void> {
    this.refusePaused()
    if (this.running === null) {
      if (wipe) this.wipe()
      this.running = this.run()
    }
    await this.untilReady(this.running)
  }

  kill(): void {
    this.running?.killable.die()
    this.shared.network.kill(this.name)
    this.running = null
    this.isPaused = false
  }

  async stop(): Promise<void> {
    this.refusePaused()
    const { running } = this
    if (running === null) return
    // Also wait for the node's exit, because `stop` never resolves if the node is killed or fails during shutdown.
    await Promise.race([running.node?.stop(), new Promise<void>((resolve) => running.killable.atEnd(resolve))])
    if (this.running === running) this.kill()
  }

  pause(): void {
    if (this.running === null) throw notRunning(this.id)
    this.isPaused = true
    this.running.killable.pause()
    this.shared.network.pause(this.name)
  }

  resume(): void {
    if (this.running === null) throw notRunning(this.id)
    this.isPaused = false
    this.running.killable.resume()
    this.shared.network.resume(this.name)
  }

  /** Resumes the node and removes all delays. */
  clearFaults(): void {
    if (this.isPaused) this.resume()
    for (const path of Object.values(this.paths)) path.slow(0)
  }

  private refusePaused(): void {
    if (!this.isPaused) return
    throw new MillraceError('REQUEST_REFUSED', `Node ${this.id} is paused.`, {
      fix: `Call cluster.resume(${this.id}) first, or cluster.kill(${this.id}).`,
    })
  }

  private wipe(): void {
    this.isWiped = true
    this.disk = new FaultyDisk(new MemoryDisk({ clock: this.shared.clock }))
    this.raftStore = new MemoryRaftStores()
  }

  private run(): Incarnation {
    const { clock, network, objects } = this.shared
    const timers = clock.newTimers()
    const world = memoryWorld({
      name: this.name,
      seed: `${this.id}/${process.pid}/${performance.now()}`,
      network,
      clock,
      disk: this.disk.disk,
      raftStore: this.raftStore,
      openObjectStore: (url) => (url === MEMORY_BUCKET_URL ? new MemoryObjectStore(objects) : openObjectStore(url)),
      streams: this.forClients(this.clients),
      log: this.log,
      fatal: (code, cause) => {
        running.failure ??= String(cause)
        if (this.running === running) this.kill()
        // A fault stops only the node. A broken invariant is a bug, which must fail the test.
        if (code !== 'broken-invariant') throw new ProcessExit(`Node ${this.id} stopped: ${running.failure}`)
      },
    })
    const killable = killableWorld({ ...world, timers, tls: this.tls() }, this.paths)
    killable.atEnd(timers.end)
    const running: Incarnation = {
      killable,
      started: startNode(killable.world, this.config, { isNew: !this.isWiped }),
      node: null,
      failure: null,
    }
    return running
  }

  private forClients(streams: ByteStreams): ByteStreams {
    const { clock, intercept } = this.shared
    return withPresentTimestamps(intercept?.(streams, this.log) ?? streams, clock)
  }

  /**
   * Returns a TLS implementation whose client connections are subject to network faults. Nodes communicate in memory,
   * without TLS.
   */
  private tls(): Tls {
    const { clock } = this.shared
    const inner = new NodeTls(this.log, new RateLimitedLog(this.log, clock))
    return {
      streams: async (settings) => this.forClients(this.clients.over(await inner.streams(settings))),
      peers: (settings, nodes) => inner.peers(settings, nodes),
      certificates: () => inner.certificates(),
    }
  }

  /**
   * Whether this node's quorum membership is settled: either it is a committed voter, or the metadata log says that it
   * was removed.
   */
  private isInQuorum({ controller }: Node): boolean {
    const raft = controller?.raft ?? null
    if (controller === null || raft === null || raft.commitIndex < Math.max(1, raft.votersIndex)) return false
    const voters = controller.controllers.length > 0 ? controller.controllers : this.config.voters
    return raft.role !== 'learner' || voters.every(({ id }) => id !== this.id)
  }

  private async untilReady(running: Incarnation): Promise<void> {
    const { id } = this
    // Reject if the node is killed, because `started` and `ready` would then never settle.
    const killed = new Promise<never>((_, reject) =>
      running.killable.atEnd(() => reject(endedBeforeReady(id, running))),
    )
    const orKilled = <T>(promise: Promise<T>): Promise<T> => Promise.race([promise, killed])
    const node = await orKilled(running.started).catch((error: unknown) => {
      if (this.running === running) this.kill()
      throw error
    })
    running.node = node
    await withTimeout(DEFAULTS.readyMs, orKilled(node.ready), `node ${id} did not become ready`)
    const voter = async (): Promise<void> => {
      while (this.running === running && !this.isInQuorum(node)) await sleep(POLL_INTERVAL_MS)
    }
    await withTimeout(DEFAULTS.readyMs, orKilled(voter()), `node ${id} did not become a voter`)
  }
}

export function notRunning(id: number): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `Node ${id} is not running.`, {
    fix: `Start it with cluster.start(${id}).`,
  })
}

function endedBeforeReady(id: number, { failure }: Incarnation): MillraceError {
  return failure === null
    ? new MillraceError('REQUEST_REFUSED', `Node ${id} was killed or stopped before it was ready.`, {
        fix: 'Start it again with cluster.start(id).',
      })
    : new MillraceError('IO_FAILED', `Node ${id} failed before it was ready: ${failure}`)
}

async function withTimeout<T>(timeoutMs: number, promise: Promise<T>, what: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new MillraceError('TIMED_OUT', `${what} within ${timeoutMs} ms`)), timeoutMs)
  })
  try {
    return await Promise.race([promise, late])
  } finally {
    clearTimeout(timer)
  }
}
