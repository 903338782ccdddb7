import { ErrorCode } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import { WorkQueue } from '@millrace/broker'
import type { BrokerContext, BrokerFailures, BrokerListenerConfig } from '@millrace/broker'
import type { Exchange } from '../connections/exchange.ts'
import { Deadline } from '../timing-wheel.ts'
import type { TimingWheel } from '../timing-wheel.ts'
import { liveEndpoints } from './endpoints.ts'
import type { ClientEndpoint } from './endpoints.ts'

/** The leader of a partition as a response names it. */
export interface PartitionLeader {
  readonly error: ErrorCode
  /** -1 when there is an error. */
  readonly leaderId: number
}

const NO_LEADER: PartitionLeader = { error: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: -1 }

/** Looks up the leaders that one response names, and determines whether the response should wait for an election. */
export class LeaderLookup {
  /** The brokers that clients of the listener can reach. */
  readonly live: ReadonlyMap<number, ClientEndpoint>
  /** How long the response should wait for the controller to elect new leaders; 0 when it need not. */
  waitUs = 0
  private readonly failures: BrokerFailures

  constructor({ image, failures }: BrokerContext, { name }: BrokerListenerConfig) {
    this.live = liveEndpoints(image, name)
    this.failures = failures
  }

  /**
   * LEADER_NOT_AVAILABLE when there is no leader, or it may have died; LISTENER_NOT_FOUND when clients of the listener
   * cannot reach it.
   */
  leaderOf({ leader }: PartitionImage): PartitionLeader {
    if (leader < 0) return NO_LEADER
    if (!this.live.has(leader)) return { error: ErrorCode.LISTENER_NOT_FOUND, leaderId: -1 }
    if (this.failures.liveness(leader) === 'alive') return { error: ErrorCode.NONE, leaderId: leader }
    this.waitUs = Math.max(this.waitUs, this.failures.electionWaitUs(leader))
    return NO_LEADER
  }
}

/**
 * Sends responses that name leaders. When a leader may have died a moment ago, the response waits up to a second for the
 * election of its successor: a client that is given the dead leader retries only a second later (librdkafka).
 */
export class LeaderResponses {
  private readonly broker: BrokerContext
  private readonly listener: BrokerListenerConfig
  private readonly wheel: TimingWheel
  private readonly queue: WorkQueue

  constructor(broker: BrokerContext, listener: BrokerListenerConfig, wheel: TimingWheel) {
    this.broker = broker
    this.listener = listener
    this.wheel = wheel
    this.queue = new WorkQueue(broker.world.timers)
  }

  /** Responds with the result of `build`, which is called again after a wait. */
  respond<R>(exchange: Exchange<R>, build: (leaders: LeaderLookup) => R): void {
    const leaders = new LeaderLookup(this.broker, this.listener)
    const response = build(leaders)
    if (leaders.waitUs === 0) return exchange.respond(response)
    exchange.releaseRequest()
    const delayed = new DelayedResponse(exchange, () => {
      const later = new LeaderLookup(this.broker, this.listener)
      return { response: build(later), complete: later.waitUs === 0 }
    })
    delayed.stopWatching = this.broker.failures.watch(() => this.queue.add(() => delayed.retry()))
    this.wheel.add(delayed, leaders.waitUs / 1000)
  }
}

class DelayedResponse<R> extends Deadline {
  stopWatching: () => void = () => {}
  private readonly exchange: Exchange<R>
  private readonly build: () => { readonly response: R; readonly complete: boolean }

  constructor(exchange: Exchange<R>, build: () => { readonly response: R; readonly complete: boolean }) {
    super()
    this.exchange = exchange
    this.build = build
    exchange.onDisconnect = () => this.end()
  }

  /** Responds if no other leader of this response is still being replaced. Returns the size of the response. */
  retry(): number {
    const { exchange } = this
    if (exchange.finished) return 0
    exchange.connection.guard(() => {
      const { response, complete } = this.build()
      if (complete) this.respond(response)
    })
    return exchange.responseBytes
  }

  expire(): void {
    this.exchange.connection.guard(() => this.respond(this.build().response))
  }

  private respond(response: R): void {
    this.end()
    this.exchange.respond(response)
  }

  private end(): void {
    this.stopWatching()
    this.cancel()
  }
}
