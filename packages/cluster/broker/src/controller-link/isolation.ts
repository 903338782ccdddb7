import { type Address, everyTick, HEALTH, type PeerStream, type Timer, type World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { Hello, RpcDecodeError } from '@millrace/rpc'
import type { Isolation } from './broker-failures.ts'
import type { KnownController } from './known-controllers.ts'
import { findPeerAddress } from './listener-names.ts'

const TICKS_PER_SESSION = 18
/** Other nodes are probed at this interval, which is also the timeout of a probe. */
const TICKS_PER_PROBE = 4

const EVENTS: Readonly<Record<Isolation, string>> = {
  none: 'this broker is no longer isolated: serving all clients again',
  possible:
    'this broker reaches no controller, and other nodes do not respond: redirecting clients to other brokers, and serving those that come back; check the network and the other nodes',
  certain:
    'this broker cannot reach the active controller, although other brokers can: redirecting all clients to them; check the network between this node and the controllers',
}

export interface IsolationDetectorDeps {
  readonly world: World
  readonly config: { readonly nodeId: number; readonly sessionTimeoutMs: number }
  readonly image: ClusterImage
  readonly session: { readonly active: boolean; readonly voters: readonly KnownController[] }
  /** The detector stores its result in `membership.failures.isolation`. */
  readonly membership: { hello(): Hello; readonly failures: { isolation: Isolation } }
}

/**
 * A node to probe. `purpose` is the kind of stream to open: `requests` to probe a broker, or `broker` (a broker's
 * session) to probe a controller.
 */
interface ProbeTarget {
  readonly purpose: 'requests' | 'broker'
  readonly id: number
  readonly address: Address
}

/**
 * When this broker cannot reach a controller, determines whether the broker is isolated or the cluster has no active
 * controller at all. It probes the other brokers and the voters. A node counts as having no controller if it says so or
 * refuses the connection. A probe that times out proves nothing.
 *
 * Time is counted in timer ticks, so that a pause of this process counts as a single tick.
 */
export class IsolationDetector {
  private readonly deps: IsolationDetectorDeps
  private timer: Timer | null = null
  /** Ticks since the controller last responded. */
  private silentTicks = 0
  /** The number of ticks during which we had no contact with a controller, although one may have been active. */
  private suspectTicks = 0
  /**
   * The number of ticks during which another broker could reach a controller and we could not. Once they add up to a
   * session timeout, we have certainly been fenced.
   */
  private excludedTicks = 0
  /** Whether each probed node has a controller, keyed by `toKey`. Unresponsive nodes have no entry. */
  private readonly results = new Map<string, boolean>()
  private readonly probes = new Map<string, PeerStream>()

  constructor(deps: IsolationDetectorDeps) {
    this.deps = deps
  }

  start(): void {
    const { world, config } = this.deps
    this.timer = everyTick(world.timers, (config.sessionTimeoutMs * 1000) / TICKS_PER_SESSION, () => this.tick())
  }

  end(): void {
    this.timer?.cancel()
    this.cancelProbes()
  }

  /** Records a response from the active controller. */
  recordContact(): void {
    this.silentTicks = 0
    this.suspectTicks = 0
    this.excludedTicks = 0
    this.cancelProbes()
    this.results.clear()
    this.set('none')
  }

  private tick(): void {
    this.silentTicks++
    this.suspectTicks++
    if (this.deps.session.active) return
    if (this.excludedTicks >= TICKS_PER_SESSION) return this.set('certain')
    if (this.silentTicks % TICKS_PER_PROBE === 0) this.probeAll()
    if (this.noBrokerHasController || this.noMajorityIsLeft) this.suspectTicks = 0
    const isExcluded = this.brokers.some((broker) => this.probeResult(broker) === true)
    this.excludedTicks = isExcluded ? this.excludedTicks + 1 : 0
    if (this.suspectTicks < TICKS_PER_SESSION * HEALTH.isolationSessions) return this.set('none')
    this.set(isExcluded ? 'certain' : 'possible')
  }

  /**
   * Whether the probes show that no other broker can reach a controller. A broker that has not responded is assumed to
   * reach one, unless that broker is fenced. False until we have metadata that lists the brokers.
   */
  private get noBrokerHasController(): boolean {
    const { brokers } = this.deps.image
    const mayHaveController = (broker: ProbeTarget): boolean =>
      this.probeResult(broker) ?? brokers.get(broker.id)?.fenced === false
    return brokers.size > 0 && !this.brokers.some(mayHaveController)
  }

  private get noMajorityIsLeft(): boolean {
    const { voters } = this
    return voters.filter((voter) => this.probeResult(voter) !== false).length * 2 <= voters.length
  }

  private get brokers(): readonly ProbeTarget[] {
    const { image, config } = this.deps
    return [...image.brokers.keys()].flatMap((id) => {
      const address = id === config.nodeId ? null : findPeerAddress(image, id)
      return address === null ? [] : [{ purpose: 'requests', id, address }]
    })
  }

  private get voters(): readonly ProbeTarget[] {
    return this.deps.session.voters.map(({ id, address }) => ({ purpose: 'broker', id, address }))
  }

  private probeResult(target: ProbeTarget): boolean | undefined {
    return this.results.get(toKey(target))
  }

  private probeAll(): void {
    this.cancelProbes()
    for (const target of [...this.brokers, ...this.voters]) this.probe(target)
  }

  private cancelProbes(): void {
    for (const [key, stream] of this.probes) {
      this.results.delete(key)
      stream.close('no response')
    }
    this.probes.clear()
  }

  private probe(target: ProbeTarget): void {
    const { peers } = this.deps.world
    const { address, purpose } = target
    const key = toKey(target)
    if (this.probes.has(key)) return
    const responded = (hasController: boolean | null): void => {
      if (hasController === null || this.probes.get(key) !== stream) return
      this.probes.delete(key)
      this.results.set(key, hasController)
      stream.close('probe completed')
    }
    const stream = peers.open(address, 'control', Hello.encode({ ...this.deps.membership.hello(), purpose }), {
      opened: (bytes) => responded(namesController(bytes)),
      frame: () => {},
      drained: () => {},
      closed: (why) => {
        // A node rejects the stream while it starts or stops.
        if (why === 'refused') responded(false)
        else if (this.probes.get(key) === stream)
          peers.probe(address, (seen) => responded(seen === 'refused' ? false : null))
      },
    })
    this.probes.set(key, stream)
  }

  private set(isolation: Isolation): void {
    const { failures } = this.deps.membership
    if (isolation === failures.isolation) return
    failures.isolation = isolation
    this.deps.world.log[isolation === 'none' ? 'info' : 'error']({ isolation }, EVENTS[isolation])
  }
}

function toKey({ purpose, address }: ProbeTarget): string {
  return `${purpose} ${address.host} ${address.port}`
}

/** Whether a node's hello names an active controller. Null if it cannot be decoded. */
function namesController(bytes: Uint8Array): boolean | null {
  try {
    const { leaderId } = Hello.decode(bytes)
    return (leaderId ?? -1) >= 0
  } catch (error) {
    if (!(error instanceof RpcDecodeError)) throw error
    return null
  }
}
