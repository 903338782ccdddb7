import {
  type Address,
  afterTicks,
  formatAddress,
  isUuid,
  type MillraceError,
  randomUuid,
  type Timer,
  type VoterId,
  type World,
} from '@millrace/base'
import { includesVoter } from '@millrace/raft'
import type { Hello } from '@millrace/rpc'
import type { Connections } from './connections.ts'
import type { Formation } from './identity.ts'
import { findDuplicateNode } from './duplicate-node.ts'
import type { PeerLink } from './peer-link.ts'
import type { QuorumConfig } from './types.ts'

/**
 * A new node waits this many timer steps for an existing cluster to contact it, which leaves time for several dial
 * attempts. A single long timer would not work: after a process pause, it would fire before we have read the pending
 * connections.
 */
export const LISTENING_STEPS = 10
export const LISTENING_STEP_US = 50_000

/** How often a waiting node logs what it waits for. */
const WAITING_LOG_US = 10_000_000

/** How a node enters its cluster. */
export type JoinMode = 'creates' | 'joins-as-voter' | 'joins-as-learner'

export interface BootstrapDeps {
  readonly world: World
  readonly config: QuorumConfig
  readonly connections: Connections
  readonly self: VoterId
  hello(): Hello
  /** Called once, when this node creates or joins a cluster. */
  enter(formation: Formation, mode: JoinMode): void
  /** Called with a fatal error that must stop the node. */
  failed(error: MillraceError): void
}

/**
 * Runs a node that has no cluster yet. The node joins an existing cluster if one contacts it, or else creates a new
 * cluster. Creating a second cluster by mistake would hide the real one from this node's clients, so creation requires
 * all of the following:
 *
 * - All nodes in `controller.quorum.voters` are connected, and none belongs to a cluster.
 * - No existing cluster has contacted this node. After a disk replacement, its cluster may have controllers that its
 *   settings do not list.
 * - No other node with our ID responds at our configured address. Getting no response is fine, because some nodes
 *   cannot connect to their own address.
 */
export class Bootstrap {
  readonly #deps: BootstrapDeps
  #hasListened = false
  /** The evidence that a cluster already exists, or null if there is none. */
  #evidence: string | null = null
  #isOver = false
  #log: Timer | null = null

  constructor(deps: BootstrapDeps) {
    this.#deps = deps
  }

  start(): void {
    const { world, config, connections } = this.#deps
    connections.start()
    this.#logWaiting()
    let left = config.isNew === true ? 1 : 2
    const ready = (): void => {
      if (--left > 0) return
      this.#hasListened = true
      this.createIfAllWait()
    }
    if (left === 1) return ready()
    this.#checkForDuplicateNode(ready)
    afterTicks(world.timers, { delayUs: LISTENING_STEPS * LISTENING_STEP_US, tickUs: LISTENING_STEP_US }, ready)
  }

  stop(): void {
    this.#isOver = true
    this.#log?.cancel()
  }

  /**
   * Creates the cluster if this node is the voter with the lowest ID and the conditions listed on `Bootstrap` hold.
   * Call it whenever another node connects.
   */
  createIfAllWait(): void {
    const { world, config } = this.#deps
    const voters = this.#isOver ? null : this.#voters
    if (voters === null) return
    const blocker = config.bootstrapBlocker ?? null
    if (blocker !== null) return this.#deps.failed(blocker)
    const clusterId = randomUuid(world.random)
    world.log.info({ clusterId, voters }, 'creating a new cluster')
    this.stop()
    this.#deps.enter({ clusterId, voters }, 'creates')
  }

  /** Joins an existing cluster after one of its members has sent the cluster ID and initial voters. */
  join(formation: Formation): void {
    const { world, self } = this.#deps
    if (this.#isOver || !isUuid(formation.clusterId)) return
    const bootstrap = includesVoter(formation.voters, self)
    world.log.info({ clusterId: formation.clusterId, founding: bootstrap }, 'joining an existing cluster')
    this.stop()
    this.#deps.enter(formation, bootstrap ? 'joins-as-voter' : 'joins-as-learner')
  }

  /** Called when another controller has connected. */
  connected({ clusterId, nodeId }: Hello): void {
    if (clusterId === '') return this.createIfAllWait()
    this.#evidence ??= `node ${nodeId} belongs to cluster ${clusterId}, which this node joins once it has an active controller`
  }

  /** Records that a node of an existing cluster regards this node as one of its controllers. */
  recordContact({ clusterId, nodeId, controllers, purpose }: Hello): void {
    const { config, connections, world } = this.#deps
    const isMeant = purpose === 'broker' || controllers.some(({ id }) => id === config.nodeId)
    if (this.#isOver || clusterId === '' || !isMeant) return
    if (this.#evidence === null)
      world.log.warn({ clusterId, peer: nodeId }, `node ${nodeId} treats this node as a controller of its cluster`)
    const claim = `node ${nodeId} treats this node as a controller of cluster ${clusterId}`
    const fix = 'To create another cluster, stop that node or empty its directories, too, and start this one again'
    this.#evidence = `${claim}. ${fix}`
    connections.introduce(controllers)
  }

  /**
   * The new cluster's voters if this node should create it now, or else null. The voter with the lowest ID creates the
   * cluster.
   */
  get #voters(): readonly VoterId[] | null {
    const { config, connections, self } = this.#deps
    const ids = config.voters.map(({ id }) => id)
    if (!this.#hasListened || this.#evidence !== null) return null
    if (!ids.includes(self.id) || Math.min(...ids) < self.id) return null
    const links = ids.filter((id) => id !== self.id).map((id) => connections.of(id))
    const isBlank = (link: PeerLink | null): boolean => link?.hello?.blank === true && link.hello.clusterId === ''
    if (!links.every(isBlank) || !connections.all.every(isBlank)) return null
    return [self, ...links.map((link) => link?.peer as VoterId)]
  }

  #logWaiting(): void {
    const { world, config, connections } = this.#deps
    this.#log = world.timers.after(WAITING_LOG_US, () => {
      const others = config.voters.filter(({ id }) => id !== config.nodeId).map(({ id }) => id)
      const missing = others.filter((id) => connections.of(id) === null)
      world.log.info({ missing }, this.#waitingEvent(missing))
      this.#logWaiting()
    })
  }

  #waitingEvent(missing: readonly number[]): string {
    const { nodeId, voters } = this.#deps.config
    if (this.#evidence !== null) return `waiting for the controllers of an existing cluster: ${this.#evidence}`
    if (!voters.some(({ id }) => id === nodeId))
      return 'waiting for a controller of an existing cluster, because controller.quorum.voters does not list this node'
    const reason = missing.length > 0 ? `: no connection to controller ${missing.join(', ')}` : ''
    return `waiting for all nodes of controller.quorum.voters to create a new cluster${reason}`
  }

  /** Probes our own configured address. If the configuration was copied from a running node, that node will respond. */
  #checkForDuplicateNode(done: () => void): void {
    const { config, world, connections } = this.#deps
    const own = config.voters.filter(({ id }) => id === config.nodeId).map(({ address }) => address)
    const found = (address: Address, { clusterId, controllers }: Hello): void => {
      const other = `node ${config.nodeId} is running at ${formatAddress(address)} and belongs to cluster ${clusterId}`
      this.#evidence = `${other}. Give this node a different node.id, or stop that one and start this one again`
      world.log.error({ clusterId }, `another ${this.#evidence}`)
      connections.introduce(controllers)
    }
    findDuplicateNode(world, own, { hello: this.#deps.hello(), found, done })
  }
}
