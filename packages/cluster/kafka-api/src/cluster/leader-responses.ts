import { ErrorCode } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import { WorkQueue } from '@millrace/broker'
import type { BrokerContext, BrokerFailures, BrokerListenerConfig } from '@millrace/broker'
import type { Exchange } from '../connections/exchange.ts'
import { LongResponses } from '../connections/long-responses.ts'
import { Deadline } from '../timing-wheel.ts'
import type { TimingWheel } from '../timing-wheel.ts'
import { liveEndpoints } from './endpoints.ts'
import type { ClientEndpoint } from './endpoints.ts'

/** The leader of a partition as a response names it. */
export interface PartitionLeader {
  readonly error: ErrorCode
  /** The leader's broker id, or -1 if there is an error. */
  readonly leaderId: number
}

const NO_LEADER: PartitionLeader = { error: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: -1 }

/** Looks up the leaders that one response names, and determines whether the response should wait for an election. */
export class LeaderLookup {
  /** The brokers that clients of the listener can reach. */
  readonly live: ReadonlyMap<number, ClientEndpoint>
  /** How long the response should wait for the controller to elect new leaders, or 0 if it can be sent now. */
  waitUs = 0
  private readonly failures: BrokerFailures

  constructor({ image, failures }: BrokerContext, { name }: BrokerListenerConfig) {
    this.live = liveEndpoints(image, name)
    this.failures = failures
  }

  /**
   * Returns a partition's leader. The error is LEADER_NOT_AVAILABLE if the partition has no leader or the leader may
   * have died. It is LISTENER_NOT_FOUND if the leader has no address on this listener.
   */
  leaderOf({ leader }: Pick<PartitionImage, 'leader'>): PartitionLeader {
    if (leader < 0) return NO_LEADER
    if (!this.live.has(leader)) return { error: ErrorCode.LISTENER_NOT_FOUND, leaderId: -1 }
    if (this.failures.liveness(leader) === 'alive') return { error: ErrorCode.NONE, leaderId: leader }
    this.waitUs = Math.max(this.waitUs, this.failures.electionWaitUs(leader))
    return NO_LEADER
  }
}

/**
 * Sends responses that name partition leaders. If a leader may have just died, the response waits up to a second for a
 * new leader to be elected. Responding with the dead leader would make librdkafka back off for a second.
 */
export class LeaderResponses {
  private readonly broker: BrokerContext
  private readonly listener: BrokerListenerConfig
  private readonly wheel: TimingWheel
  private readonly queue: WorkQueue
  private readonly long: LongResponses

  constructor(broker: BrokerContext, listener: BrokerListenerConfig, wheel: TimingWheel) {
    this.broker = broker
    this.listener = listener
    this.wheel = wheel
    this.queue = new WorkQueue(broker.world.timers)
    this.long = new LongResponses(broker.world.timers)
  }

  /** Responds with the result of `build`, which is called again after a wait. */
  respond<R>(exchange: Exchange<R>, build: (leaders: LeaderLookup) => R): void {
    this.afterElections(exchange, (leaders) => {
      const response = build(leaders)
      return () => exchange.respond(response)
    })
  }

  /**
   * Sends a large response that is built in many steps. Waits for pending leader elections before the first step,
   * because rebuilding such a response after an election would be too expensive.
   */
  respondInSteps<R>(exchange: Exchange<R>, steps: Generator<void, R>, work: number): void {
    function* responding(): Generator<void, void> {
      exchange.respond(yield* steps)
    }
    exchange.hold()
    this.afterElections(exchange, (leaders) => {
      for (const leader of leaders.live.keys()) leaders.leaderOf({ leader })
      return () => this.long.add(exchange, responding(), work)
    })
  }

  lookUp(): LeaderLookup {
    return new LeaderLookup(this.broker, this.listener)
  }

  private afterElections(exchange: Waiter, prepare: (leaders: LeaderLookup) => () => void): void {
    const attempt = (): Attempt => {
      const leaders = this.lookUp()
      const proceed = prepare(leaders)
      return { proceed, waitUs: leaders.waitUs }
    }
    const { proceed, waitUs } = attempt()
    if (waitUs === 0) return proceed()
    exchange.releaseRequest()
    const delayed = new DelayedResponse(exchange, attempt)
    delayed.stopWatching = this.broker.failures.watch(() => this.queue.add(() => delayed.retry()))
    this.wheel.add(delayed, waitUs / 1000)
  }
}

type Waiter = Pick<Exchange, 'connection' | 'finished' | 'onDisconnect' | 'releaseRequest' | 'responseBytes'>

interface Attempt {
  readonly proceed: () => void
  /** How long to wait for an election, or 0 if no leader in the response is being replaced. */
  readonly waitUs: number
}

class DelayedResponse extends Deadline {
  stopWatching: () => void = () => {}
  private readonly exchange: Waiter
  private readonly attempt: () => Attempt
  private isEnded = false

  constructor(exchange: Waiter, attempt: () => Attempt) {
    super()
    this.exchange = exchange
    this.attempt = attempt
    exchange.onDisconnect = () => this.end()
  }

  /**
   * Sends the response, unless one of its partitions is still waiting for a leader election. Returns the size of the
   * response.
   */
  retry(): number {
    const { exchange } = this
    if (exchange.finished || this.isEnded) return 0
    exchange.connection.guard(() => {
      const attempt = this.attempt()
      if (attempt.waitUs === 0) this.proceed(attempt)
    })
    return exchange.responseBytes
  }

  expire(): void {
    this.exchange.connection.guard(() => this.proceed(this.attempt()))
  }

  private proceed({ proceed }: Attempt): void {
    this.end()
    proceed()
  }

  private end(): void {
    this.isEnded = true
    this.stopWatching()
    this.cancel()
  }
}
