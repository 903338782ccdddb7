// Each instance of the service has its own listener, so the port identifies a request's sender. A request first passes
// `RequestHolds`, which may delay or drop it, and then the gateway that traces it. The trace therefore shows exactly
// what the broker receives.
import { type ByteStreams, ErrorCode, errorName, type Logger } from '@millrace/base'
import type { FetchRequest, FetchResponse } from '@millrace/protocol'
import type { ExtraListeners } from '../cluster-node.ts'
import { type Hold, RequestHolds } from '../faults/holds.ts'
import { type Interception, type Interceptor, withGateway } from '../imitation/gateway.ts'
import { steadyNow } from '../test-clock.ts'
import type { ServiceEvent } from './report.ts'
import {
  deliveredRanges,
  fetchPositions,
  firstError,
  type RequestSummary,
  summarize,
  type TopicName,
  WORK_APIS,
} from './requests.ts'

/** Decides whether a request triggers a fault. */
export type Trigger = (request: RequestSummary) => boolean

export interface TracedEvent extends ServiceEvent, RequestSummary {
  problem: string | null
}

/** A fault to inject into the next matching request. */
export interface Strike {
  readonly trigger: Trigger
  /**
   * The code with which the request is answered instead of being applied, so `NONE` discards it silently. Without a
   * code, the request is applied and its response is lost.
   */
  readonly error?: ErrorCode
  /** How many requests are hit. Default 1. */
  readonly times?: number
  /** Called when the fault is injected, before the service can notice it. */
  readonly onStruck: () => void
}

/**
 * The cap on a fetch's wait time. Some clients join or leave a group only after their fetch returns, which takes 5 s
 * with KafkaJS.
 */
const MAX_FETCH_WAIT_MS = 250
/**
 * The cap on a fetch's wait time after a commit response was dropped. librdkafka then sends FindCoordinator, which has
 * to wait behind the pending fetch. If the wait exceeds librdkafka's 100 ms retry backoff, the client drops its
 * coordinator again and again, and a correct service appears stuck.
 */
const RECOVERY_FETCH_WAIT_MS = 20
const QUIET_MS = 200
const MAX_EVENTS = 100_000

/** Traces the requests of a service, and injects faults into them. */
export class Traffic implements ExtraListeners {
  readonly ports: readonly number[]
  readonly events: TracedEvent[] = []
  readonly groups = new Set<string>()
  /**
   * The longest session and transaction timeouts among the service's clients. The initial 45 s covers the newer group
   * protocols, in which the broker sets the session timeout.
   */
  readonly timeouts = { sessionMs: 45_000, transactionMs: 0 }
  /** Called when a fetch returns records. */
  onRead: (() => void) | null = null
  private readonly fetched = new Set<string>()
  private readonly holds: readonly RequestHolds[]
  private readonly committed = new Set<string>()
  private readonly nameOf: TopicName
  private readonly startMs = steadyNow()
  private strike: Strike | null = null
  private maxFetchWaitMs = MAX_FETCH_WAIT_MS

  constructor(ports: readonly number[], nameOf: TopicName) {
    this.ports = ports
    this.nameOf = nameOf
    this.holds = ports.map(() => new RequestHolds())
  }

  get elapsedMs(): number {
    return Math.round(steadyNow() - this.startMs)
  }

  get openConnections(): number {
    return this.holds.reduce((sum, { openConnections }) => sum + openConnections, 0)
  }

  /**
   * Whether the service has fetched from a partition. From then on, the service receives every new record of the
   * partition, even with `auto.offset.reset=latest`.
   */
  hasFetched(partition: string): boolean {
    return this.fetched.has(partition)
  }

  forgetFetches(): void {
    this.fetched.clear()
  }

  note(instance: number | null, summary: RequestSummary, problem: string | null = null): TracedEvent {
    const event = { ...summary, atMs: this.elapsedMs, instance, problem }
    if (this.events.length < MAX_EVENTS) this.events.push(event)
    return event
  }

  /** Holds the matching requests of the first instance. */
  hold(trigger: Trigger): Hold {
    const instance = this.instanceAt(0)
    return (this.holds[0] as RequestHolds).add(WORK_APIS, ({ api }, request) => {
      const summary = this.summarize(instance, api.name, request)
      if (summary === null || !trigger(summary)) return false
      this.note(instance, summary, 'held before the broker')
      return true
    })
  }

  arm(strike: Strike): void {
    this.strike = strike
  }

  disarm(): void {
    this.strike = null
  }

  /** Whether the service has written output since the event with this index, and has been quiet for a moment. */
  hasSettled(since: number): boolean {
    const hasWritten = this.events.slice(since).some(({ kind, problem }) => kind === 'output' && problem === null)
    return hasWritten && this.elapsedMs - (this.events.at(-1)?.atMs ?? 0) >= QUIET_MS
  }

  intercept(inner: ByteStreams, log: Logger): ByteStreams {
    const streamsAt = (index: number): ByteStreams => {
      const newInterceptor = (): Interceptor => this.newInterceptor(this.instanceAt(index))
      const held = this.holds[index]?.over(inner)
      return held === undefined ? inner : withGateway(held, { profile: null, newInterceptor }, log)
    }
    return {
      connect: (to, handler) => inner.connect(to, handler),
      listen: (at, accept, done) => streamsAt(this.ports.indexOf(at.port)).listen(at, accept, done),
    }
  }

  private instanceAt(index: number): number | null {
    return this.ports.length === 1 ? null : index + 1
  }

  private newInterceptor(instance: number | null): Interceptor {
    // Remember positions across requests, because a fetch session lists only the partitions that changed.
    const positions = new Map<string, number>()
    return ({ name: api }, request) => {
      this.learn(request as object)
      const work = this.onWork(instance, api, request)
      if (api !== 'Fetch' && api !== 'ShareFetch') return work
      const fetch = request as FetchRequest
      for (const [partition, offset] of fetchPositions(fetch, this.nameOf)) positions.set(partition, offset)
      // For a ShareFetch, mark the partitions as fetched only after a successful response. The share group has no start
      // offset until the broker has handled the request.
      const markFetched = (): void => positions.forEach((_, partition) => this.fetched.add(partition))
      if (api === 'Fetch') markFetched()
      return {
        request: { ...fetch, maxWaitMs: Math.min(fetch.maxWaitMs, this.maxFetchWaitMs) },
        onResponse: (response) => {
          if (work.onResponse?.(response) === 'close') return 'close'
          if (api === 'ShareFetch' && firstError(response) === null) markFetched()
          const ranges = deliveredRanges(response as FetchResponse, positions, this.nameOf)
          if (ranges.length === 0) return 'pass'
          this.onRead?.()
          this.note(instance, { kind: 'read', text: `${api} returns ${ranges.join(', ')}` })
          return 'pass'
        },
      }
    }
  }

  private onWork(instance: number | null, api: string, request: unknown): Interception {
    const summary = this.summarize(instance, api, request)
    if (summary === null) return {}
    const event = this.note(instance, summary)
    const strike = this.strike?.trigger(summary) === true ? this.strike : null
    if (strike?.error !== undefined) {
      const isSilent = strike.error === ErrorCode.NONE
      this.fire(
        strike,
        event,
        isSilent ? 'accepted, but lost in a failover' : `rejected with ${errorName(strike.error)}`,
      )
      return { error: strike.error }
    }
    return {
      onResponse: (response) => {
        event.problem = firstError(response)
        if (event.problem !== null) return 'pass'
        for (const key of offsetKeys(instance, request, summary)) this.committed.add(key)
        if (api === 'OffsetCommit') this.maxFetchWaitMs = strike === null ? MAX_FETCH_WAIT_MS : RECOVERY_FETCH_WAIT_MS
        if (strike === null || strike !== this.strike) return 'pass'
        this.fire(strike, event, 'applied, but its response is lost')
        return 'close'
      },
    }
  }

  private fire(strike: Strike, event: TracedEvent, problem: string): void {
    const { times = 1 } = strike
    this.strike = times > 1 ? { ...strike, times: times - 1 } : null
    event.problem = problem
    strike.onStruck()
  }

  /**
   * Summarizes a request. Returns null for a commit that only repeats offsets that are already committed, so that an
   * idle auto-commit cannot trigger a fault.
   */
  private summarize(instance: number | null, api: string, request: unknown): RequestSummary | null {
    const summary = summarize(api, request, this.nameOf)
    if (summary?.offsets === undefined) return summary
    return offsetKeys(instance, request, summary).every((key) => this.committed.has(key)) ? null : summary
  }

  private learn(
    request: Partial<{
      groupId: string | null
      sessionTimeoutMs: number
      transactionalId: string | null
      transactionTimeoutMs: number
    }>,
  ): void {
    const { groupId, sessionTimeoutMs = 0, transactionalId, transactionTimeoutMs = 0 } = request
    const { timeouts } = this
    if (groupId) this.groups.add(groupId)
    timeouts.sessionMs = Math.max(timeouts.sessionMs, sessionTimeoutMs)
    if (transactionalId) timeouts.transactionMs = Math.max(timeouts.transactionMs, transactionTimeoutMs)
  }
}

function offsetKeys(instance: number | null, request: unknown, { offsets = [] }: RequestSummary): readonly string[] {
  return offsets.map((offset) => `${instance} ${offset} ${(request as { readonly groupId: string }).groupId}`)
}
