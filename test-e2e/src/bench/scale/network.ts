// Simulates machines connected to a switch. Each machine has one full-duplex link. The machine's streams share the
// link's bandwidth, as with Linux's fair queueing.
import type { AcceptPeer, Address, Lane, PeerHandler, Peers, PeerStream } from '@millrace/base'
import { Process, type Simulation, Usage } from './simulation.ts'

export interface Link {
  readonly megabits: number
  /** The one-way latency. */
  readonly latencyUs: number
}

/** The bytes that a stream may send before the next stream is served. */
const QUANTUM_BYTES = 64 * 1024
/** The headers of gRPC, HTTP/2, TCP, IP and Ethernet. */
const HEADER_BYTES = 80
// The limits and timeouts of the real transport.
const HIGH_WATER_BYTES = 256 * 1024
const LOW_WATER_BYTES = 32 * 1024
const KEEPALIVE_US = 8_000_000
const OPEN_TIMEOUT_US = 5_000_000
const PROBE_TIMEOUT_US = 500_000

type CloseReason = Parameters<PeerHandler['closed']>[0]

export class Network {
  readonly simulation: Simulation
  readonly hosts = new Map<string, Host>()
  link: Link

  constructor(simulation: Simulation, link: Link) {
    this.simulation = simulation
    this.link = link
  }

  transferUs(bytes: number): number {
    return (bytes * 8) / this.link.megabits
  }
}

/** A machine, which runs one process at a time. */
export class Host implements Peers {
  readonly address: Address
  readonly usage = new Usage()
  readonly network: Network
  readonly ends = new Set<End>()
  process: Process
  isCut = false
  #accept: AcceptPeer | null = null
  /** Streams that were idle until now. They are served before streams with a backlog. */
  readonly #fresh: End[] = []
  readonly #backlogged: End[] = []
  /** The stream whose turn it is to send, and how many more bytes it may send in this turn. */
  #turn: { readonly end: End; readonly leftBytes: number } | null = null
  #isSending = false
  #receivingUntilUs = 0

  constructor(network: Network, name: string) {
    this.network = network
    this.address = { host: name, port: 9093 }
    this.process = new Process(network.simulation, this.usage)
    network.hosts.set(name, this)
  }

  /** Kills the process and resets its connections, as the kernel would. */
  kill(): void {
    this.process.kill()
    this.#accept = null
    for (const end of this.ends) end.break(this.network.link.latencyUs)
  }

  restart(): void {
    this.process = new Process(this.network.simulation, this.usage)
  }

  /** Drops all packets until `isCut` is reset. Both sides detect this through keepalives. */
  cut(): void {
    this.isCut = true
    for (const end of this.ends) end.break(KEEPALIVE_US)
  }

  listen(at: Address, accept: AcceptPeer, done: Parameters<Peers['listen']>[2]): void {
    this.#accept = accept
    this.process.post(() => done(null, { address: at, close: (closed) => this.process.post(() => closed(null)) }))
  }

  open(to: Address, lane: Lane, hello: Uint8Array, handler: PeerHandler): PeerStream {
    const { simulation, link } = this.network
    const target = this.#hostAt(to)
    const near = new End(this, handler)
    const accept = target.#accept
    if (this.isCut || target.isCut) near.closeIn(OPEN_TIMEOUT_US, 'broken')
    else if (accept === null) near.closeIn(2 * link.latencyUs, 'refused')
    else {
      const far = new End(target, null)
      near.peer = far
      far.peer = near
      target.process.at(simulation.nowUs + 3 * link.latencyUs, () => far.accepted(accept(hello, lane, far)))
    }
    return near
  }

  probe(to: Address, done: Parameters<Peers['probe']>[1]): void {
    const target = this.#hostAt(to)
    if (this.isCut || target.isCut) return void this.process.after(PROBE_TIMEOUT_US, () => done('unknown'))
    const seen = target.#accept === null ? 'refused' : 'alive'
    this.process.after(2 * this.network.link.latencyUs, () => done(seen))
  }

  /** Queues an idle stream that now has data to send. */
  schedule(end: End): void {
    this.#fresh.push(end)
    if (this.#isSending) return
    this.#isSending = true
    this.network.simulation.at(this.network.simulation.nowUs, this.#sendNext)
  }

  /** Returns the time at which bytes that left the sender at `sentUs` have also crossed this machine's link. */
  receive(bytes: number, sentUs: number): number {
    const { network } = this
    this.#receivingUntilUs = Math.max(sentUs, this.#receivingUntilUs + network.transferUs(bytes))
    return this.#receivingUntilUs + network.link.latencyUs
  }

  readonly #sendNext = (): void => {
    const { network } = this
    const end = this.#turn?.end ?? this.#fresh.shift() ?? this.#backlogged.shift()
    this.#isSending = end !== undefined
    if (end === undefined) return
    const { bytes, untilUs } = end.transmit()
    this.usage.sentBytes += bytes
    const leftBytes = (this.#turn?.leftBytes ?? QUANTUM_BYTES) - bytes
    this.#turn = end.isScheduled && bytes > 0 && leftBytes > 0 ? { end, leftBytes } : null
    if (end.isScheduled && this.#turn === null) this.#backlogged.push(end)
    network.simulation.at(untilUs, this.#sendNext)
  }

  #hostAt({ host }: Address): Host {
    const found = this.network.hosts.get(host)
    if (found === undefined) throw new Error(`the simulated network has no machine ${host}`)
    return found
  }
}

interface Packet {
  leftBytes: number
  /** When the packet was sent. This may be well after the sending callback started. */
  readonly sentUs: number
  readonly arrive: (peer: End) => void
}

/** One side of a stream. */
class End implements PeerStream {
  peer: End | null = null
  queuedBytes = 0
  isScheduled = false
  readonly #host: Host
  readonly #process: Process
  #handler: PeerHandler | null
  #packets: Packet[] = []
  #isOpen = true
  #isFull = false

  constructor(host: Host, handler: PeerHandler | null) {
    this.#host = host
    this.#process = host.process
    this.#handler = handler
    host.ends.add(this)
  }

  accepted(result: ReturnType<AcceptPeer>): void {
    if ('refused' in result) {
      this.#enqueue(0, (peer) => peer.#closed('refused', result.refused))
      return this.#closed('local', result.refused)
    }
    this.#handler = result.handler
    this.#enqueue(result.hello.length, (peer) => peer.#handler?.opened(result.hello))
  }

  send(frame: Uint8Array): boolean {
    if (this.#isOpen) this.#enqueue(frame.length, (peer) => void (peer.#isOpen && peer.#handler?.frame(frame)))
    this.#isFull ||= this.queuedBytes >= HIGH_WATER_BYTES
    return !this.#isFull
  }

  sendParts(parts: readonly Uint8Array[]): boolean {
    // Avoid copying, since a controller never modifies these frames. Copying a snapshot for every broker would trigger
    // hundreds of full garbage collections.
    return this.send(parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts))
  }

  close(reason: string): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#enqueue(0, (peer) => peer.#closed('remote', reason))
    this.closeIn(0, 'local')
  }

  closeIn(delayUs: number, why: CloseReason): void {
    if (this.#process.isAlive) this.#process.after(delayUs, () => this.#closed(why, why))
    else this.#closed(why, why)
  }

  /** Breaks the stream immediately, and notifies both sides after `delayUs`. */
  break(delayUs: number): void {
    for (const end of this.peer === null ? [this] : [this, this.peer]) {
      end.peer = null
      end.#packets = []
      end.closeIn(delayUs, 'broken')
    }
  }

  /** Transmits up to `QUANTUM_BYTES` on the link. */
  transmit(): { readonly bytes: number; readonly untilUs: number } {
    const { network } = this.#host
    const { peer } = this
    const packet = this.#packets[0]
    const { nowUs } = network.simulation
    this.isScheduled = false
    if (peer === null || packet === undefined) return { bytes: 0, untilUs: nowUs }
    if (packet.sentUs > nowUs) {
      this.isScheduled = true
      return { bytes: 0, untilUs: Math.min(packet.sentUs, nowUs + 100) }
    }
    const bytes = Math.min(packet.leftBytes, QUANTUM_BYTES)
    const untilUs = nowUs + network.transferUs(bytes)
    const arrivalUs = peer.#host.receive(bytes, untilUs)
    packet.leftBytes -= bytes
    this.queuedBytes -= bytes
    if (packet.leftBytes === 0) {
      this.#packets.shift()
      peer.#process.at(arrivalUs, Object.assign(packet.arrive.bind(null, peer), { source: 'a message from a peer' }))
    }
    if (this.#isFull && this.queuedBytes <= LOW_WATER_BYTES) {
      this.#isFull = false
      this.#process.at(untilUs, () => this.#handler?.drained())
    }
    this.isScheduled = this.#packets.length > 0
    return { bytes, untilUs }
  }

  #enqueue(bytes: number, arrive: Packet['arrive']): void {
    const { simulation, link } = this.#host.network
    this.queuedBytes += bytes + HEADER_BYTES
    if (this.peer === null) return
    // Delay data that is sent right after opening, so that it does not overtake the stream's hello message.
    const sentUs = simulation.nowUs + (this.peer.#handler === null ? 3 * link.latencyUs : 0)
    this.#packets.push({ leftBytes: bytes + HEADER_BYTES, sentUs, arrive })
    if (this.isScheduled) return
    this.isScheduled = true
    this.#host.schedule(this)
  }

  #closed(why: CloseReason, detail: string): void {
    const handler = this.#handler
    this.#handler = null
    this.#isOpen = false
    this.#host.ends.delete(this)
    if (this.#process.isAlive) handler?.closed(why, detail)
  }
}
