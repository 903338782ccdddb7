import {
  type Address,
  assert,
  type ByteHandler,
  type ByteStream,
  type ByteStreams,
  formatAddress,
  fromCallback,
  getOrInsert,
  type Listener,
  MillraceError,
  RateLimitedLog,
  type Timer,
  type World,
} from '@millrace/base'
import { Channel, type ChannelMessage, deserializeError, type Remote } from './channel.ts'
import type { LogMethods, NodeMethods, RunnerMethods } from './protocol.ts'
import { Restarter } from './restarter.ts'
import { type Connect, StreamRelay } from './stream-relay.ts'

const SECOND_US = 1_000_000
/**
 * How many seconds the service process may be unresponsive before it is killed. The limit is higher at startup, while
 * the process loads its code.
 */
const WATCHDOG_SECONDS = { running: 10, starting: 60 }
/**
 * How long to wait for the process to stop: slightly longer than the services' grace period for requests in progress.
 */
const STOP_TIMEOUT_US = 1.5 * SECOND_US

export type RestartReason = 'unresponsive' | 'out-of-memory' | 'crashed'

/** Starts a process that calls `runServices`. */
export type ServiceLauncher = (events: {
  readonly message: (message: ChannelMessage) => void
  readonly exited: (reason: RestartReason, detail: string) => void
}) => ServiceProcess

export interface ServiceProcess {
  /** Sends a message. It is copied before the call returns, so the caller may reuse its buffers. */
  send(message: ChannelMessage): void
  /** Kills the process immediately. Absent if the services run in the node's process, where there is no watchdog. */
  readonly kill?: () => void
}

export interface ServiceDefinition {
  /** The name under which the process knows the service. */
  readonly name: string
  readonly settings: () => unknown
  /** Called if the service cannot start. The supervisor then closes the service's listeners and does not try again. */
  readonly failed: (error: Error) => void
}

/** What a node offers to its services. */
export interface NodeBridge {
  readonly methods: Partial<NodeMethods>
  readonly connect: Connect
}

interface Incarnation {
  readonly process: ServiceProcess
  readonly channel: Channel
  readonly runner: Remote<RunnerMethods>
  readonly relay: StreamRelay
  /** The number of services that are still starting. */
  starting: number
  /** Counted in watchdog ticks, so it excludes time during which the whole machine was paused. */
  silentSeconds: number
}

/**
 * Runs all HTTP services in one service process. The supervisor starts the process on demand. If the process exits or
 * stops responding, it is restarted with backoff. The listeners stay open across restarts.
 */
export class ServiceSupervisor {
  readonly restarts: Record<RestartReason, number> = { unresponsive: 0, 'out-of-memory': 0, crashed: 0 }
  /** Why the last process ended. Cleared once its replacement responds. */
  outage: string | null = null
  private readonly world: Pick<World, 'clock' | 'timers' | 'log'>
  private readonly launch: ServiceLauncher
  private readonly restarter: Restarter
  private readonly limitedLog: RateLimitedLog
  private readonly listeners = new Map<ServiceDefinition, Listener[]>()
  /** The services that each new process starts. */
  private readonly wanted = new Set<ServiceDefinition>()
  private bridge: NodeBridge | null = null
  private current: Incarnation | null = null
  /** The watchdog's timer, or the timeout of the stop. */
  private timer: Timer | null = null
  private stopping: Promise<void> | null = null

  constructor(world: Pick<World, 'clock' | 'timers' | 'log'>, launch: ServiceLauncher) {
    this.world = world
    this.launch = launch
    this.restarter = new Restarter(world, () => this.spawn(), 1)
    this.limitedLog = new RateLimitedLog(world.log, world.clock)
  }

  /** Gives the services access to a node. */
  attach(bridge: NodeBridge): void {
    this.bridge = bridge
    this.current?.channel.serve(bridge.methods)
  }

  /**
   * Listens on behalf of a service, and starts it on the first connection. Rejects with PORT_TAKEN if the port is in
   * use.
   */
  async listen(service: ServiceDefinition, streams: Pick<ByteStreams, 'listen'>, at: Address): Promise<Address> {
    const listener = await fromCallback<Listener>((done) =>
      streams.listen(at, (stream) => this.accept(service, stream), done),
    ).catch((cause: unknown) => {
      if ((cause as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw cause
      const message = `The ${service.name} cannot listen on ${formatAddress(at)}, because the port is in use.`
      throw new MillraceError('PORT_TAKEN', message, { cause, fix: 'Stop the other process, or choose another port.' })
    })
    getOrInsert(this.listeners, service, () => []).push(listener)
    if (this.stopping !== null) await this.remove(service)
    return listener.address
  }

  /** Starts a service that has a listener, unless it is already running. */
  start(service: ServiceDefinition): void {
    if (this.listeners.has(service)) this.run(service)
  }

  /** Sends a request to a service without a listener, and starts it if necessary. Rejects if the process fails. */
  request(service: ServiceDefinition, message: unknown): Promise<unknown> {
    if (this.stopping !== null) return Promise.reject(new Error('the node is stopping'))
    this.run(service)
    const restarting = (): Error => new Error(`its process is being restarted, because ${this.outage}`)
    return this.current?.runner.call('request', service.name, message) ?? Promise.reject(restarting())
  }

  /** Returns a supervisor for a further process with the same limits. */
  another(): ServiceSupervisor {
    return new ServiceSupervisor(this.world, this.launch)
  }

  private run(service: ServiceDefinition): void {
    if (this.wanted.has(service)) return
    this.wanted.add(service)
    if (this.current !== null) void this.startIn(this.current, service)
    else if (!this.restarter.isWaiting) this.restarter.start()
  }

  /** Closes the listeners, lets the services finish their requests, and ends the process even if it is stuck. */
  stop(): Promise<void> {
    return (this.stopping ??= this.stopInOrder())
  }

  private async stopInOrder(): Promise<void> {
    this.timer?.cancel()
    this.restarter.cancel()
    await Promise.all(Array.from(this.listeners.keys(), (service) => this.remove(service)))
    const { current } = this
    if (current === null) return
    await new Promise<void>((resolve) => {
      this.timer = this.world.timers.after(STOP_TIMEOUT_US, resolve)
      current.runner.call('stop').then(resolve, () => resolve())
    })
    this.discard(current)
  }

  private accept(service: ServiceDefinition, stream: ByteStream): ByteHandler {
    this.start(service)
    const handler = this.current?.relay.accept(service.name, stream) ?? null
    if (handler !== null) return handler
    // Close the connection now, so that a client that knows several nodes can try the next one.
    const reason = this.outage ?? 'too many connections are waiting for the service process'
    this.limitedLog.warn(service.name, { remote: stream.remote, reason }, `closed a connection to the ${service.name}`)
    return { opened: () => this.world.timers.endOfTurn(() => stream.close()), data() {}, drained() {}, closed() {} }
  }

  private async startIn(incarnation: Incarnation, service: ServiceDefinition): Promise<void> {
    incarnation.starting++
    // The call fails if the process exits. That can be ignored, because the next process starts the service again.
    const error = await incarnation.runner.call('start', service.name, service.settings()).catch(() => null)
    incarnation.starting--
    // Reset the watchdog, so that the startup time does not count against the shorter timeout of a running process.
    incarnation.silentSeconds = 0
    if (error === null) return
    await this.remove(service)
    service.failed(deserializeError(error))
  }

  private async remove(service: ServiceDefinition): Promise<void> {
    const listeners = this.listeners.get(service) ?? []
    this.listeners.delete(service)
    this.wanted.delete(service)
    await Promise.all(listeners.map((listener) => fromCallback<void>((done) => listener.close(done))))
  }

  private spawn(): void {
    const channel = new Channel((message) => process.send(message))
    channel.serve({ ...this.bridge?.methods, log: this.log })
    const relay = new StreamRelay(channel, (...args) => {
      assert(this.bridge !== null, 'a service without a node connects to one')
      return this.bridge.connect(...args)
    })
    const process = this.launch({
      message: (message) => channel.receive(message),
      exited: (reason, detail) => this.restart(incarnation, reason, detail),
    })
    const counts = { starting: 0, silentSeconds: 0 }
    const incarnation: Incarnation = { process, channel, relay, runner: channel.remote(), ...counts }
    this.current = incarnation
    if (process.kill !== undefined) this.watch(incarnation)
    for (const service of this.wanted) void this.startIn(incarnation, service)
  }

  private readonly log: LogMethods['log'] = ({ level, event, fields, errors }) => {
    const restored = Object.entries(errors).map(([name, error]) => [name, deserializeError(error)] as const)
    this.world.log[level]({ ...fields, ...Object.fromEntries(restored) }, event)
  }

  private watch(incarnation: Incarnation): void {
    const limit = incarnation.starting > 0 ? WATCHDOG_SECONDS.starting : WATCHDOG_SECONDS.running
    if (incarnation.silentSeconds++ >= limit)
      return this.restart(incarnation, 'unresponsive', `it did not respond for ${limit} s`)
    const responded = (): void => {
      incarnation.silentSeconds = 0
      if (this.outage !== null) this.world.log.info({}, 'the service process is running again')
      this.outage = null
    }
    incarnation.runner.call('ping').then(responded, () => {})
    this.timer = this.world.timers.after(SECOND_US, () => this.watch(incarnation))
  }

  private restart(incarnation: Incarnation, reason: RestartReason, detail: string): void {
    if (this.current !== incarnation) return
    this.discard(incarnation)
    if (this.stopping !== null) return
    const backoffMs = this.restarter.restart()
    this.restarts[reason]++
    this.outage = detail.split('\n', 1)[0] as string
    const services = Array.from(this.wanted, ({ name }) => name)
    this.world.log.error({ services, reason, detail, backoffMs }, 'the service process failed and will be restarted')
  }

  private discard({ process, channel, relay }: Incarnation): void {
    this.current = null
    this.timer?.cancel()
    relay.close()
    // If the services run in the node's process, leave the channel open. They may still need it to finish closing.
    if (process.kill === undefined) return
    channel.close(new Error('the service process has ended'))
    process.kill()
  }
}
