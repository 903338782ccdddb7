import { type Address, formatAddress, type Timer, type World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { probeNode, isMember, type ProbeResult } from './probe.ts'

export interface ControllerSearchHooks {
  /** Returns true while this node has no connection to any controller. */
  shouldContinue(): boolean
  hello(): Hello
  /** Called when a controller responds. Its hello lists the other controllers. */
  found(hello: Hello, address: Address): void
}

const INTERVAL_US = 500_000
const LOG_US = 10_000_000
/**
 * A generous timeout, so that a controller on a busy machine is still found. For an unreachable host, the transport
 * times out sooner.
 */
const RESPONSE_TIMEOUT_US = 10_000_000

/**
 * Discovers the controllers by querying each address in `controller.quorum.bootstrap.servers` in turn. These addresses
 * have no node IDs, and may belong to former controllers.
 */
export class ControllerSearch {
  readonly #world: World
  readonly #addresses: readonly Address[]
  readonly #hooks: ControllerSearchHooks
  #next = 0
  #timer: Timer | null = null
  #loggedUs: number

  constructor(world: World, addresses: readonly Address[], hooks: ControllerSearchHooks) {
    this.#world = world
    this.#addresses = addresses
    this.#hooks = hooks
    this.#loggedUs = world.clock.monotonicUs()
  }

  /** Starts the search. It runs until `stop`, but sends queries only while `shouldContinue` returns true. */
  start(): void {
    if (this.#addresses.length === 0) return
    if (this.#hooks.shouldContinue()) this.#query(this.#addresses[this.#next++ % this.#addresses.length] as Address)
    this.#timer = this.#world.timers.after(INTERVAL_US, () => this.start())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #query(address: Address): void {
    this.#log()
    const responded = (responder: ProbeResult): void => {
      if (isMember(responder) && this.#hooks.shouldContinue()) this.#hooks.found(responder, address)
    }
    probeNode(this.#world, address, this.#hooks.hello(), responded, RESPONSE_TIMEOUT_US)
  }

  #log(): void {
    const nowUs = this.#world.clock.monotonicUs()
    if (nowUs - this.#loggedUs < LOG_US) return
    this.#loggedUs = nowUs
    const addresses = this.#addresses.map(formatAddress)
    this.#world.log.warn(
      { addresses },
      'no controller of an existing cluster responds at controller.quorum.bootstrap.servers; a new cluster needs controller.quorum.voters',
    )
  }
}
