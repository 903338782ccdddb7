import type { Address, World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { probeNode } from './probe.ts'

const INTERVAL_US = 100_000
/** After this many intervals a node that is not starting is dialed again. */
const PAUSE = 10

export interface AbsentNodesHooks {
  /** The controllers that are not connected, with their addresses; none if this node belongs to no cluster. */
  absent(): readonly { readonly id: number; readonly addresses: readonly Address[] }[]
  hello(): Hello
}

/**
 * Dials the controllers that are not connected as soon as they listen again. One of them may start with an empty disk and know no other
 * controller. It must learn of the cluster before it creates another one, and before the links reconnect, which can take seconds.
 */
export class AbsentNodes {
  readonly #world: World
  readonly #hooks: AbsentNodesHooks
  /** The nodes that are not dialed for the time being. */
  readonly #resting = new Set<number>()
  #rounds = 0
  #isRunning = false
  #isStopped = false

  constructor(world: World, hooks: AbsentNodesHooks) {
    this.#world = world
    this.#hooks = hooks
  }

  /** To be called when a node may have become absent. */
  watch(): void {
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    this.#world.timers.after(INTERVAL_US, () => this.#round())
  }

  stop(): void {
    this.#isStopped = true
  }

  #round(): void {
    this.#isRunning = false
    const absent = this.#isStopped ? [] : this.#hooks.absent()
    if (absent.length === 0) return
    const round = this.#rounds++
    for (const { id, addresses } of absent) {
      const address = addresses[round % addresses.length]
      if (address !== undefined && !this.#resting.has(id)) this.#probe(id, address)
    }
    this.watch()
  }

  /** The probe is cheap while nothing listens there. A machine that does not respond at all, or whose name does not resolve, is tried less often. */
  #probe(id: number, address: Address): void {
    const { peers, timers } = this.#world
    const rest = (intervals: number): void =>
      void timers.after(intervals * INTERVAL_US, () => void this.#resting.delete(id))
    this.#resting.add(id)
    peers.probe(address, (seen) => {
      if (seen === 'refused') this.#resting.delete(id)
      else if (seen === 'unknown') rest(PAUSE)
      // A node that is starting on a busy machine must be dialed again as soon as it accepts the connection.
      else
        probeNode(this.#world, address, this.#hooks.hello(), (responder) =>
          rest(typeof responder === 'string' ? 0 : PAUSE),
        )
    })
  }
}
