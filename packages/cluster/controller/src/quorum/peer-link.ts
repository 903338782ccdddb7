import {
  exponentialBackoff,
  type Accepted,
  type Address,
  type PeerHandler,
  type PeerStream,
  type Refusal,
  type Timer,
  type VoterId,
  type World,
} from '@millrace/base'
import { Hello, RaftFrame, REPLACED, RpcDecodeError } from '@millrace/rpc'

/** What a link needs from its node. */
export interface PeerLinkHooks {
  /** Returns this node's current hello. */
  hello(): Hello
  /** The reason to reject this peer; null to accept it. */
  rejectionReason(hello: Hello): string | null
  up(link: PeerLink): void
  frame(link: PeerLink, frame: RaftFrame): void
  /** Called when the connection to this peer closes. */
  down(peer: VoterId): void
  /** Called when node `id` responds that its cluster was recovered from a node of ours. */
  replaced(id: number): void
}

/**
 * The reason for a rejection during startup. It is not logged, because it is transient. Nodes of all releases compare
 * this text, so it must not change.
 */
export const NOT_OPEN_YET = 'the quorum is not open yet'
/** The rejection reason of a node that is stopping. Other nodes match this exact text, so it must not change. */
export const STOPPING = 'the controller is stopping'

const FIRST_DELAY_US = 50_000
const MAX_DELAY_US = 1_000_000
/** How long a node that expects to be dialed waits before it dials the peer instead. */
const FALLBACK_DELAY_US = 4_000_000
const MAX_WARNINGS = 10

/**
 * The connection to one other controller. We try its addresses from both the metadata log and the settings, because
 * either may be stale.
 *
 * Normally only the node with the lower ID dials, so that each pair has one connection. It retries with a backoff from
 * 50 ms to 1 s. That node may not know the other node or its current address, so after 2 to 4 s without a connection,
 * the node with the higher ID dials too. A new connection from the same node replaces the old one, which is assumed to
 * be broken.
 */
export class PeerLink {
  readonly id: number
  readonly #world: World
  readonly #hooks: PeerLinkHooks
  /** The peer's addresses, which are tried in turn. Empty if we wait for the peer to dial us. */
  #addresses: readonly Address[] = []
  /** Whether this node dials immediately, instead of first waiting for the peer to dial. */
  #eager = false
  #stream: PeerStream | null = null
  #hello: Hello | null = null
  #failures = 0
  #retry: Timer | null = null
  #stopped = false
  /** The number of connection attempts, across all addresses, since the peer was last connected. */
  #attempts = 0
  readonly #warnings = new Set<string>()

  constructor(world: World, id: number, hooks: PeerLinkHooks) {
    this.#world = world
    this.#hooks = hooks
    this.id = id
  }

  /** The hello of the peer; null while it is not connected. */
  get hello(): Hello | null {
    return this.#hello
  }

  /** Whether there is no connection, not even one that is being opened. */
  get isIdle(): boolean {
    return this.#stream === null
  }

  get peer(): VoterId | null {
    return this.#hello === null ? null : toVoterId(this.#hello)
  }

  /** Records that the peer has joined the cluster since it sent its hello. */
  noLongerBlank(): void {
    if (this.#hello !== null) this.#hello = { ...this.#hello, blank: false }
  }

  /** Sets the addresses at which to dial the peer. With an empty list, waits for the peer to dial. */
  connectTo(addresses: readonly Address[], eager: boolean): void {
    const isSame =
      addresses.length === this.#addresses.length &&
      addresses.every((address, at) => sameAddress(address, this.#addresses[at]))
    if (isSame && this.#eager === eager) return
    this.#addresses = addresses
    this.#eager = eager
    this.#failures = 0
    this.#attempts = 0
    if (this.#stream !== null) return
    this.#retry?.cancel()
    this.#retry = null
    if (addresses.length > 0 && eager) this.#dial()
    else this.#retryLater()
  }

  /** Takes over an incoming connection from the peer. */
  accept(hello: Hello, stream: PeerStream): Accepted | Refusal {
    if (this.#stopped) return { refused: STOPPING }
    this.#drop('a newer connection of this node replaces it')
    this.#stream = stream
    // Defer bringing the link up, because our hello is sent when this call returns and must precede all other messages.
    this.#world.timers.endOfTurn(() => {
      if (this.#stream === stream) this.#becomeUp(hello)
    })
    return { hello: Hello.encode(this.#hooks.hello()), handler: this.#handler(stream) }
  }

  /** Sends a frame, or drops it if the peer is not connected. Raft resends anything that it still needs. */
  send(frame: RaftFrame): void {
    if (this.#hello !== null) this.#stream?.send(RaftFrame.encode(frame))
  }

  /** Closes the connection if the peer would be rejected now. */
  checkAgain(): void {
    const reason = this.#hello === null ? null : this.#hooks.rejectionReason(this.#hello)
    if (reason === null) return
    this.#warnOnce(reason)
    this.#stream?.close(reason)
  }

  stop(): void {
    this.#stopped = true
    this.#retry?.cancel()
    this.#stream?.close('this node is stopping')
    this.#stream = null
    this.#hello = null
  }

  #dial(): void {
    this.#retry = null
    const address = this.#addresses[this.#attempts++ % this.#addresses.length]
    if (this.#stopped || address === undefined || this.#stream !== null) return
    let stream: PeerStream | null = null
    const handler: PeerHandler = {
      opened: (bytes) => this.#opened(stream as PeerStream, bytes),
      frame: (bytes) => this.#frame(stream as PeerStream, bytes),
      drained: () => {},
      closed: (why, detail) => this.#closed(stream as PeerStream, why, detail),
    }
    stream = this.#world.peers.open(address, 'control', Hello.encode(this.#hooks.hello()), handler)
    this.#stream = stream
  }

  #handler(stream: PeerStream): PeerHandler {
    return {
      opened: () => {},
      frame: (bytes) => this.#frame(stream, bytes),
      drained: () => {},
      closed: (why, detail) => this.#closed(stream, why, detail),
    }
  }

  #opened(stream: PeerStream, bytes: Uint8Array): void {
    if (stream !== this.#stream) return
    const hello = decodeHello(bytes)
    const rejectionReason = hello === null ? 'cannot decode its first message' : this.#hooks.rejectionReason(hello)
    if (hello === null || rejectionReason !== null) {
      this.#warnOnce(rejectionReason ?? '')
      stream.close(rejectionReason ?? '')
      return
    }
    this.#becomeUp(hello)
  }

  #becomeUp(hello: Hello): void {
    this.#hello = hello
    this.#failures = 0
    this.#attempts = 0
    this.#warnings.clear()
    this.#hooks.up(this)
  }

  #frame(stream: PeerStream, bytes: Uint8Array): void {
    if (stream !== this.#stream) return
    let frame: RaftFrame
    try {
      frame = RaftFrame.decode(bytes)
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      this.#warnOnce(`cannot decode a message from it: ${error.message}`)
      stream.close('cannot decode a message')
      return
    }
    if (this.#hello === null) this.#world.timers.endOfTurn(() => this.#later(stream, frame))
    else this.#hooks.frame(this, frame)
  }

  /** Delivers a message that was deferred because it arrived in the same turn as its connection. */
  #later(stream: PeerStream, frame: RaftFrame): void {
    if (stream === this.#stream && this.#hello !== null) this.#hooks.frame(this, frame)
  }

  #closed(stream: PeerStream, why: string, detail: string): void {
    if (why === 'refused' && detail === REPLACED) return this.#hooks.replaced(this.id)
    if (why === 'refused' && detail !== NOT_OPEN_YET) this.#warnOnce(`it rejected the connection: ${detail}`)
    if (stream !== this.#stream) return
    this.#drop('')
    this.#retryLater()
  }

  #drop(reason: string): void {
    const { peer } = this
    const stream = this.#stream
    this.#stream = null
    this.#hello = null
    if (reason !== '') stream?.close(reason)
    if (peer !== null) this.#hooks.down(peer)
  }

  #retryLater(): void {
    if (this.#stopped || this.#addresses.length === 0) return
    const isRoundOver = this.#attempts % this.#addresses.length === 0
    const quick = exponentialBackoff({ first: FIRST_DELAY_US, max: MAX_DELAY_US }, this.#failures)
    const delay = isRoundOver ? (this.#eager ? quick : FALLBACK_DELAY_US) : FIRST_DELAY_US
    if (isRoundOver) this.#failures++
    // Half of the delay is random, so that nodes which lost each other do not all connect at the same moment.
    const jittered = delay / 2 + this.#world.random.below(delay / 2)
    this.#retry?.cancel()
    this.#retry = this.#world.timers.after(jittered, () => this.#dial())
  }

  /** Logs a warning, at most once per reason until the peer connects. */
  #warnOnce(reason: string): void {
    if (this.#warnings.has(reason)) return
    if (this.#warnings.size >= MAX_WARNINGS) this.#warnings.clear()
    this.#warnings.add(reason)
    this.#world.log.warn({ peer: this.id }, `no connection to controller ${this.id}: ${reason}`)
  }
}

export function sameAddress(a: Address | null | undefined, b: Address | null | undefined): boolean {
  return a?.host === b?.host && a?.port === b?.port
}

export function toVoterId(hello: Hello): VoterId {
  return { id: hello.nodeId, directoryId: hello.incarnationId }
}

export function decodeHello(bytes: Uint8Array): Hello | null {
  try {
    return Hello.decode(bytes)
  } catch (error) {
    if (error instanceof RpcDecodeError) return null
    throw error
  }
}
