// A broker without logs or clients. It uses the production controller session, with its real timeouts and retries.
import { type Address, randomUuid, type Uuid } from '@millrace/base'
import type { AlterPartitionItem, ControllerFrame, Heartbeat, Hello, Register } from '@millrace/rpc'
import { SeededRandom } from '@millrace/runtime'
import type { IsrExpansions } from './isr-expansions.ts'
import { Host, type Network } from './network.ts'
import type { Product } from './product.ts'
import type { SharedImage } from './shared-image.ts'
import { createWorld } from './world.ts'

export const RACKS = 3
export const SESSION_TIMEOUT_MS = 9000
// The same intervals as in a real broker.
const HEARTBEAT_MS = 2000
const STOPPING_HEARTBEAT_MS = 100
const ALTER_AGAIN_US = 100_000

type Frame<K extends ControllerFrame['kind']> = Extract<ControllerFrame, { kind: K }>

export interface StubDeps {
  readonly product: Product
  readonly network: Network
  readonly controllers: readonly { readonly id: number; readonly address: Address }[]
  readonly shared: SharedImage
  readonly expansions: IsrExpansions
  /** Called when a broker has applied this entry. */
  applied(index: number): void
}

export class StubBroker {
  readonly id: number
  readonly host: Host
  readonly directoryId: Uuid
  readonly image = { index: 0 }
  incarnationId: Uuid = ''
  epoch = -1
  state: 'running' | 'stopping' | 'stopped' = 'stopped'
  snapshots = 0
  registrations = 0
  readonly #deps: StubDeps
  readonly #random: SeededRandom
  #session: InstanceType<Product['ControllerSession']> | null = null
  #stamp = 0
  /** Metadata waiting to be applied: the CPU cost of each piece, and the resulting index. */
  #backlog: { readonly us: number; readonly index: number | null }[] = []
  #altering: readonly AlterPartitionItem[] = []
  readonly #forwarded = new Map<number, (reply: Frame<'forwardReply'> | null) => void>()
  #replies: Frame<'forwardReply'>[] = []
  #requests = 0

  constructor(id: number, deps: StubDeps) {
    this.id = id
    this.#deps = deps
    this.#random = new SeededRandom(`broker-${id}`)
    this.host = new Host(deps.network, `broker-${id}`)
    this.directoryId = randomUuid(this.#random)
  }

  get rack(): number {
    return this.id % RACKS
  }

  get isReachable(): boolean {
    return this.state !== 'stopped' && !this.host.isCut
  }

  /** Whether the broker is reachable and has applied its own registration, so that it serves its partitions. */
  get isServing(): boolean {
    return this.isReachable && this.epoch !== -1 && this.image.index >= this.epoch
  }

  get followedIndex(): number {
    return this.image.index
  }

  get isConnected(): boolean {
    return this.#session?.active === true
  }

  get isAltering(): boolean {
    return this.#altering.length > 0
  }

  /** Starts a new process, which has no metadata yet. */
  start(): void {
    const { host } = this
    const { product, controllers } = this.#deps
    host.restart()
    this.incarnationId = randomUuid(this.#random)
    this.state = 'running'
    this.epoch = -1
    this.image.index = 0
    const world = createWorld(this.incarnationId, host.process, { peers: host })
    const config = { nodeId: this.id, controllers, logDirs: [], sessionTimeoutMs: SESSION_TIMEOUT_MS }
    const session = (this.#session = new product.ControllerSession(world, config, this))
    host.listen(
      host.address,
      () => ({ refused: 'a stub has no logs' }),
      () => session.start(),
    )
  }

  kill(): void {
    this.state = 'stopped'
    this.host.kill()
    this.#session = null
    this.#backlog = []
    this.lost()
  }

  /** Begins a controlled shutdown. */
  stop(): void {
    this.state = 'stopping'
    this.#session?.heartbeatSoon()
  }

  /**
   * Increments and reports the directory generation, a counter that reveals a disk restored from a backup. A real
   * broker does this once a minute while it receives writes.
   */
  stamp(): void {
    this.#stamp++
    this.beat()
  }

  /**
   * Ignores the clock readings in the controller's heartbeat responses. A stub broker has nothing to expire, so it does
   * not need the time.
   */
  clocksReported(): void {}

  beat(): void {
    this.#session?.heartbeatSoon()
  }

  /**
   * Forwards a request to the controller. `done` receives the response once this broker has applied the change, or null
   * if the session ends.
   */
  forward(request: { apiKey: number; apiVersion: number; body: Uint8Array }, done: (body: Uint8Array | null) => void) {
    const requestId = ++this.#requests
    if (!this.#session?.send({ kind: 'forward', requestId, clientId: '', principal: '', ...request })) return done(null)
    this.#forwarded.set(requestId, (reply) => done(reply?.error === 0 ? reply.body : null))
  }

  // The data that the controller session sends.

  hello(): Hello {
    const { Hello, PROTOCOL_VERSION: version } = this.#deps.product
    const { id: nodeId, incarnationId, epoch: brokerEpoch } = this
    return { ...Hello.fallback, purpose: 'broker', nodeId, incarnationId, brokerEpoch, version }
  }

  register(): Register {
    const { Register, PROTOCOL_VERSION: version } = this.#deps.product
    return {
      ...Register.fallback,
      brokerId: this.id,
      incarnationId: this.incarnationId,
      rack: `rack-${this.rack}`,
      listeners: ['PLAINTEXT', 'PEER'].map((name) => ({ name, ...this.host.address, securityProtocol: 'PLAINTEXT' })),
      directories: [this.directoryId],
      flushMode: 'fsync',
      previousBrokerEpoch: -1,
      appliedIndex: this.image.index === 0 ? -1 : this.image.index,
      version,
    }
  }

  heartbeat(): Heartbeat {
    const generations = this.#stamp === 0 ? [] : [{ directoryId: this.directoryId, generation: this.#stamp }]
    // Also set the fields under their Millrace 0.1 names, because `--before` can run the benchmark with that version's
    // code.
    const released = { stamps: generations.map(({ directoryId, generation }) => ({ directoryId, stamp: generation })) }
    return {
      ...this.#deps.product.Heartbeat.fallback,
      brokerEpoch: this.epoch,
      appliedIndex: this.image.index,
      wantShutdown: this.state === 'stopping',
      generations,
      ...released,
    }
  }

  heartbeatMs(): number {
    return this.state === 'stopping' ? STOPPING_HEARTBEAT_MS : HEARTBEAT_MS
  }

  // Callbacks from the controller session.

  registered({ brokerEpoch }: Frame<'registered'>): null {
    this.epoch = brokerEpoch
    this.registrations++
    return null
  }

  registrationRefused({ retriable, message }: Frame<'registrationRefused'>): void {
    if (!retriable) throw new Error(`the controller refused broker ${this.id}: ${message}`)
  }

  replaced(): void {
    throw new Error(`the cluster of broker ${this.id} was replaced`)
  }

  active(): void {
    this.#expandIsrs()
  }

  lost(): void {
    this.#endAlteration()
    for (const done of this.#forwarded.values()) done(null)
    this.#forwarded.clear()
  }

  connectionLost(): void {}
  keptAlive(): void {}
  epochConfirmed(): void {}
  metadataConfirmed(): void {}

  heartbeatAcknowledged(): void {
    this.#expandIsrs()
  }

  mayShutDown(): void {
    // Postpone the shutdown while a forwarded request is pending. The next heartbeat repeats the shutdown request.
    if (this.#forwarded.size === 0) this.#deps.network.simulation.at(0, () => this.state === 'stopping' && this.kill())
  }

  received(frame: ControllerFrame): void {
    const { applyUs, loadCost } = this.#deps.shared
    if (frame.kind === 'records') for (const { index } of frame.entries) this.#work(applyUs.get(index) ?? 0, index)
    else if (frame.kind === 'snapshot') {
      this.#work(loadCost.usPerChunk, null)
      if (!frame.last) return
      this.snapshots++
      for (const us of loadCost.lastUs) this.#work(us, null)
      this.#work(0, frame.index)
    } else if (frame.kind === 'alterReply') this.host.process.after(ALTER_AGAIN_US, () => this.#alterAgain())
    else if (frame.kind === 'handOver') this.#handOver(frame)
    else if (frame.kind === 'forwardReply') {
      this.#replies.push(frame)
      this.#respond()
    }
  }

  #work(us: number, index: number | null): void {
    if (this.#backlog.push({ us, index }) === 1) this.host.process.post(() => this.#applyNext())
  }

  /** Applies one piece of the backlog per event loop turn. */
  #applyNext(): void {
    const { us, index } = this.#backlog.shift() ?? { us: 0, index: null }
    this.#deps.network.simulation.charge(us)
    const { process } = this.host
    if (index !== null) process.endOfTurn(() => this.#applied(index))
    if (this.#backlog.length > 0) process.post(() => this.#applyNext())
  }

  #applied(index: number): void {
    if (index <= this.image.index) return
    const { isServing } = this
    this.image.index = index
    if (isServing) this.#deps.applied(index)
    else if (this.isServing) this.#session?.heartbeatSoon()
    this.#respond()
    this.#expandIsrs()
  }

  #respond(): void {
    const replies = this.#replies
    this.#replies = replies.filter(({ index }) => index > this.image.index)
    for (const reply of replies.filter(({ index }) => index <= this.image.index)) {
      this.#forwarded.get(reply.requestId)?.(reply)
      this.#forwarded.delete(reply.requestId)
    }
  }

  /**
   * Requests the pending ISR expansions. Does nothing while this broker's metadata is behind, because a real broker
   * would not know about those expansions yet.
   */
  #expandIsrs(): void {
    const { expansions } = this.#deps
    if (this.#backlog.length === 0 && expansions.has(this.id)) this.#alter(() => expansions.take(this.id))
  }

  /** Hands over at once, because the logs are empty. The controller repeats a request that a busy broker ignores. */
  #handOver({ handovers }: Frame<'handOver'>): void {
    this.#alter(() => this.#deps.expansions.offers(handovers))
  }

  #alter(takeItems: () => readonly AlterPartitionItem[]): void {
    if (this.isAltering || !this.isServing) return
    const items = (this.#altering = this.#deps.network.simulation.free(takeItems))
    if (items.length > 0 && !this.#session?.send({ kind: 'alterPartitions', brokerEpoch: this.epoch, items }))
      this.#endAlteration()
  }

  #alterAgain(): void {
    this.#endAlteration()
    this.#expandIsrs()
  }

  #endAlteration(): void {
    this.#deps.network.simulation.free(() => this.#deps.expansions.checkAgain(this.#altering))
    this.#altering = []
  }
}
