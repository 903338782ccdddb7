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
 * For this many steps a node waits for incoming connections. The nodes of an existing cluster dial a missing controller several
 * times in this period. A paused process runs its timers before it reads what has arrived meanwhile, so one long step would not do.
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
  /** The node belongs to this cluster from now on. Called once. */
  enter(formation: Formation, mode: JoinMode): void
  /** The node must stop. */
  failed(error: MillraceError): void
}

/**
 * A node that belongs to no cluster. It waits until a node of a cluster contacts it, and joins that cluster, or until it may create one. A
 * second cluster would hide the first one from all clients that start at this node, so all of these must hold:
 *
 * - All nodes of `controller.quorum.voters` are connected, and none belongs to a cluster.
 * - No node of a cluster contacts this one. Its disk may have been replaced, and its configuration may not name the controllers that were
 *   added.
 * - No other node with this node's id responds at the address that the configuration has for it. No response is required: not every node
 *   reaches itself.
 */
export class Bootstrap {
  readonly #deps: BootstrapDeps
  #hasListened = false
  /** Why there is a cluster that this node must join. */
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

  /** Creates the cluster if this node must do it, and all conditions hold. To be called when another node has connected. */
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

  /** A member of an existing cluster has sent its formation. */
  join(formation: Formation): void {
    const { world, self } = this.#deps
    if (this.#isOver || !isUuid(formation.clusterId)) return
    const bootstrap = includesVoter(formation.voters, self)
    world.log.info({ clusterId: formation.clusterId, founding: bootstrap }, 'joining an existing cluster')
    this.stop()
    this.#deps.enter(formation, bootstrap ? 'joins-as-voter' : 'joins-as-learner')
  }

  /** A node of a cluster treats this one as one of its controllers. */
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

  /** The voters of the new cluster, if this node must create it now: it has the lowest id. Otherwise null. */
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

  /** The addresses in a copied configuration file lead to the node from which it comes. */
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
