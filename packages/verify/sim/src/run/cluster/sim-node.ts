import type { FatalCode, Random, World } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type Node, type NodeConfig, startNode } from '@millrace/server'
import {
  type Incarnation,
  type Network,
  type Schedule,
  type SimClock,
  SimLogger,
  type SimStorage,
  simWorld,
} from '@millrace/sim-world'

/** The principal with which nodes read the source of a mirror topic. */
export const READER = { type: 'User', name: 'migration' }

/** A machine. It outlives the processes on it. */
export interface Machine {
  readonly id: number
  readonly host: string
  readonly config: NodeConfig
  readonly storage: SimStorage
  readonly clock: SimClock
  readonly random: Random
}

/** What the machines of a run share. */
export interface SimNodeDeps {
  readonly schedule: Schedule
  readonly network: Network
}

/** How a process exited. */
export type NodeExit =
  | { readonly how: 'killed' | 'power-cut' | 'stopped' }
  /** The node called `World.fatal`. */
  | { readonly how: 'fatal'; readonly code: FatalCode; readonly cause: unknown }
  /** The node could not start. */
  | { readonly how: 'refused'; readonly cause: unknown }

/** Callbacks for the lifecycle events of a node. */
export interface NodeWatcher {
  /** Called when a process starts. The process uses the returned world. */
  spawned(node: SimNode, incarnation: Incarnation, world: World): World
  started(node: SimNode, running: Node): void
  ready(node: SimNode): void
  ended(node: SimNode, incarnation: Incarnation, end: NodeExit): void
  line(node: SimNode, level: string, text: string): void
}

/** One node of the cluster: a machine, and the process that runs on it, if there is one. */
export class SimNode {
  readonly machine: Machine
  incarnation: Incarnation | null = null
  /** The running node, or null until `startNode` has returned. */
  running: Node | null = null
  isReady = false
  stopping = false
  incarnations = 0
  private readonly deps: SimNodeDeps
  private readonly watcher: NodeWatcher

  constructor(machine: Machine, deps: SimNodeDeps, watcher: NodeWatcher) {
    this.machine = machine
    this.deps = deps
    this.watcher = watcher
  }

  get id(): number {
    return this.machine.id
  }

  get paused(): boolean {
    return this.incarnation?.paused === true
  }

  /** Starts the node's process. Call it only from a scheduled event of another simulated process. */
  spawn(): void {
    const { schedule, network } = this.deps
    const { host, storage, clock, random, config } = this.machine
    this.incarnations++
    network.power(host, true)
    const incarnation = schedule.newIncarnation(`n${this.id}#${this.incarnations}`)
    this.incarnation = incarnation
    const world = simWorld({
      schedule,
      incarnation,
      host,
      clock,
      storage,
      network,
      random: random.fork('incarnation'),
      log: new SimLogger((level, text) => this.watcher.line(this, level, text)),
      fatal: (code, cause) => this.died(incarnation, { how: 'fatal', code, cause }),
    })
    let node: Node | null = null
    // In the simulator, the source of a migration is the cluster itself. Connect as an ordinary user, so that quotas
    // apply to the mirror's reads.
    const openSource = async (): Promise<Client> =>
      (await (node as Node).openCluster()).clientAs({ principal: READER, host })
    const isCopying = config.properties.has('migration.source.config')
    startNode(this.watcher.spawned(this, incarnation, world), config, isCopying ? { openSource } : {}).then(
      (running) => {
        node = running
        this.serves(incarnation, running)
      },
      (cause: unknown) => this.died(incarnation, { how: 'refused', cause }),
    )
  }

  private serves(incarnation: Incarnation, running: Node): void {
    if (incarnation.over) return
    this.running = running
    this.watcher.started(this, running)
    running.ready.then(
      () => {
        if (incarnation.over) return
        this.isReady = true
        this.watcher.ready(this)
      },
      (cause: unknown) => this.died(incarnation, { how: 'refused', cause }),
    )
  }

  private died(incarnation: Incarnation, end: NodeExit): void {
    if (!incarnation.over) this.end(end)
  }

  /** Kills the process. A power cut also loses the page cache. */
  end(end: NodeExit): void {
    const { incarnation } = this
    if (incarnation === null) return
    this.incarnation = null
    this.running = null
    this.isReady = false
    this.stopping = false
    // A machine without power does not close its connections.
    if (end.how === 'power-cut') this.deps.network.power(this.machine.host, false)
    this.deps.schedule.end(incarnation)
    if (end.how === 'power-cut') this.machine.storage.powerCut()
    else this.machine.storage.killed()
    this.watcher.ended(this, incarnation, end)
  }

  /** Stops the process cleanly. A process that is still starting is killed, as a supervisor would do. */
  stop(): void {
    const { incarnation, running } = this
    if (incarnation === null || this.stopping) return
    if (running === null) return this.end({ how: 'killed' })
    this.stopping = true
    running.stop().then(
      () => this.died(incarnation, { how: 'stopped' }),
      (cause: unknown) => this.died(incarnation, { how: 'refused', cause }),
    )
  }
}
