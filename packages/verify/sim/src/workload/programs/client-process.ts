import { getEventListeners } from 'node:events'
import {
  type Address,
  formatAddress,
  type ByteStreams,
  type Codec,
  Draw,
  type Random,
  type Timer,
  timerMs,
} from '@millrace/base'
import type { Client, ClientOptions } from '@millrace/client'
import {
  type ClientSocket,
  type ClientTimer,
  type ClientWorld,
  createClientIn,
  type SocketHandler,
} from '@millrace/client/internal'
import { compress } from '@millrace/records'
import { type Incarnation, type ProcessClock, SimClock, SimTimers } from '@millrace/sim-world'
import type { SimEnv } from '../client.ts'
import { type ResponseErrorOptions, ResponseErrors } from './response-errors.ts'
import { SimSocket } from './sim-socket.ts'

export interface ProcessDeps extends ResponseErrorOptions {
  readonly env: SimEnv
  readonly bootstrap: readonly Address[]
  /** The wall-clock time at virtual time 0. */
  readonly epochMs: number
  readonly host: string
  /** The name of the process, which is unique in the run. */
  readonly name: string
  /** Called for each connection that is opened. */
  readonly connecting: (to: string) => void
  /** Returns the network for the next connection. Defaults to the network in `env`. */
  readonly streams?: () => ByteStreams
}

/**
 * A simulated process for the real client. It provides clocks, timers, random numbers and sockets, all of which end
 * with the process.
 */
export class ClientProcess implements ClientWorld {
  readonly name: string
  readonly incarnation: Incarnation
  /** How long the process was paused, in milliseconds. The deadlines for its promises are extended by this time. */
  stalledMs = 0
  /** Called just before the process sends a request. */
  onRequest: ((request: readonly Uint8Array[]) => void) | null = null
  private readonly deps: ProcessDeps
  private readonly clock: ProcessClock
  private readonly timers: SimTimers
  private readonly numbers: Random
  private readonly errors: Draw
  private readonly streams: ByteStreams
  /** The timers and sockets that the client has not closed, each with a description. */
  private readonly open = new Map<object, string>()

  constructor(deps: ProcessDeps) {
    const { env, host, name } = deps
    const random = env.random.fork(name)
    this.deps = deps
    this.name = name
    this.incarnation = env.schedule.newIncarnation(name)
    this.clock = new SimClock(env.schedule).ofProcess()
    this.timers = new SimTimers(env.schedule, this.incarnation, this.clock, random.fork('timers'))
    this.numbers = random.fork('numbers')
    this.errors = new Draw(random.fork('errors'))
    this.streams = env.network.streams(host, this.incarnation)
  }

  /** Connects to the cluster. */
  client(options: Partial<ClientOptions> = {}): Client {
    return createClientIn(this, { bootstrap: this.deps.bootstrap.map(formatAddress), clientId: this.name, ...options })
  }

  /** Runs `work` as an event of this process, in call order. The promise never settles if the process is killed. */
  run<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.deps.env.schedule.post(1, this.incarnation, () => void work().then(resolve, reject), this.name)
    })
  }

  /** Sleeps in virtual time. Never resolves if the process exits first. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.timers.after(ms * 1_000, resolve))
  }

  kill(): void {
    this.deps.env.schedule.end(this.incarnation)
  }

  /** Breaks all connections between this process and the nodes. */
  disconnect(): void {
    const { env, bootstrap, host } = this.deps
    for (const node of bootstrap) env.network.breakStreams(host, node.host)
  }

  /** The timers and sockets that the client has not closed. */
  get left(): readonly string[] {
    return [...this.open.values()]
  }

  // The implementation of `ClientWorld`.

  now(): number {
    return this.clock.monotonicUs() / 1_000
  }

  wallMs(): number {
    const { env, epochMs } = this.deps
    return epochMs + Math.floor(env.schedule.nowUs / 1_000)
  }

  random(): number {
    return this.numbers.uint32() / 2 ** 32
  }

  uuid(): string {
    const hex = Array.from({ length: 4 }, () => this.numbers.uint32().toString(16).padStart(8, '0')).join('')
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20)}`
  }

  /** Sets a timer. As in Node, the minimum delay is one millisecond. */
  after(ms: number, run: () => void): ClientTimer {
    const timer = new OpenTimer(this.open, `a timer of ${ms} ms`)
    return timer.set(this.timers.after(timerMs(Math.max(1, ms)) * 1_000, timer.ending(run)))
  }

  every(ms: number, run: () => void): ClientTimer {
    const timer = new OpenTimer(this.open, `a timer for every ${ms} ms`)
    const again = (): void => {
      timer.set(this.timers.after(Math.max(1, ms) * 1_000, again))
      run()
    }
    return timer.set(this.timers.after(Math.max(1, ms) * 1_000, again))
  }

  afterReading(run: () => void): ClientTimer {
    const timer = new OpenTimer(this.open, 'a timer after reading')
    return timer.set(this.timers.after(0, timer.ending(run)))
  }

  compress(codec: Codec, bytes: Uint8Array, level: number | undefined): Promise<Uint8Array> {
    return new Promise((resolve) => {
      this.timers.after(5 + bytes.length / 50, () => resolve(compress(codec, bytes, level)))
    })
  }

  warn(_code: string, message: string): void {
    this.deps.trace(`warns: ${message}`)
  }

  connect(to: Address, _tls: null, handler: SocketHandler): ClientSocket {
    const { errorsPer1000, connecting } = this.deps
    connecting(formatAddress(to))
    const errors = errorsPer1000() > 0 ? new ResponseErrors(this.errors, this.deps) : null
    const socket = new SimSocket(this.deps.streams?.() ?? this.streams, to, handler, {
      errors,
      sending: (request) => this.onRequest?.(request),
      ended: (closed) => this.open.delete(closed),
    })
    this.open.set(socket, `a connection to ${formatAddress(to)}`)
    return socket
  }
}

/** A timer that stays in its process's `open` map until it fires or is cancelled. */
class OpenTimer implements ClientTimer {
  private readonly open: Map<object, string>
  private timer: Timer | null = null

  constructor(open: Map<object, string>, what: string) {
    this.open = open
    open.set(this, what)
  }

  set(timer: Timer): this {
    this.timer = timer
    return this
  }

  ending(run: () => void): () => void {
    return () => {
      this.open.delete(this)
      run()
    }
  }

  cancel(): void {
    this.open.delete(this)
    this.timer?.cancel()
  }

  unref(): this {
    return this
  }
}

/**
 * Calls `run`, then removes the listeners from all signals that `AbortSignal.any` created during the call. This
 * prevents a memory leak. Node keeps such signals in a global set while they have listeners, and a client in a killed
 * process never removes its listeners. The signals would therefore keep the whole simulation in memory.
 */
export async function releasingSignals<T>(run: () => Promise<T>): Promise<T> {
  const before = Object.getOwnPropertyDescriptor(AbortSignal, 'any') as PropertyDescriptor
  const any = AbortSignal.any.bind(AbortSignal)
  const signals: AbortSignal[] = []
  AbortSignal.any = (sources) => {
    const signal = any(sources)
    signals.push(signal)
    return signal
  }
  try {
    return await run()
  } finally {
    Object.defineProperty(AbortSignal, 'any', before)
    for (const signal of signals)
      for (const listener of getEventListeners(signal, 'abort'))
        signal.removeEventListener('abort', listener as () => void)
  }
}
