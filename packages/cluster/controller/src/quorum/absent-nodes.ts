import type { Address, World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { probeNode } from './probe.ts'

const INTERVAL_US = 100_000
/**
 * How long to wait before dialing a node again, in multiples of `INTERVAL_US`. A node that may be starting is retried
 * without this pause.
 */
const PAUSE = 10

export interface AbsentNodesHooks {
  /** Returns the disconnected controllers and their addresses. Empty if this node has not joined a cluster. */
  absent(): readonly { readonly id: number; readonly addresses: readonly Address[] }[]
  hello(): Hello
  replaced(id: number): void
}

/**
 * Dials disconnected controllers as soon as they are listening again. A controller that restarts with an empty disk may
 * know no peers, and would create a new cluster unless we contact it first. The regular reconnect can take seconds,
 * which is too slow to prevent that.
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

  /** Starts probing. Call it whenever a controller may have disconnected. */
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

  /**
   * Probes an address. A refused connection is cheap to retry, but an unresponsive host or unresolvable name is probed
   * less often.
   */
  #probe(id: number, address: Address): void {
    const { peers, timers } = this.#world
    const rest = (intervals: number): void =>
      void timers.after(intervals * INTERVAL_US, () => void this.#resting.delete(id))
    this.#resting.add(id)
    peers.probe(address, (seen) => {
      if (seen === 'refused') this.#resting.delete(id)
      else if (seen === 'unknown') rest(PAUSE)
      // Do not back off for a node that may be starting slowly. It must be redialed as soon as it can accept the
      // connection.
      else
        probeNode(this.#world, address, this.#hooks.hello(), (responder) =>
          responder === 'replaced' ? this.#hooks.replaced(id) : rest(typeof responder === 'string' ? 0 : PAUSE),
        )
    })
  }
}
