import {
  type ClientName,
  ErrorCode,
  getOrInsert,
  Histogram,
  type LogFields,
  type ProducePhase,
  RateLimitedLog,
} from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { Exchange } from '../connections/exchange.ts'
import type { WriteTimes } from './write-times.ts'

const SLOW_REQUEST_US = 1_000_000

/** The finished requests of one API. */
interface ApiCounts {
  readonly durations: Histogram
  /** Response counts by error code. A response with several errors counts only under the first. */
  readonly errors: Map<number, number>
}

const newApiCounts = (): ApiCounts => ({ durations: new Histogram(), errors: new Map() })
const newHistogram = (): Histogram => new Histogram()

/** Counts the durations and errors of requests, and logs the slow ones. */
export class Latencies {
  /** The counts, keyed by API name. */
  readonly apis = new Map<string, ApiCounts>()
  readonly phases: Readonly<Record<ProducePhase, Histogram>> = {
    event_loop: new Histogram(),
    transaction: new Histogram(),
    disk: new Histogram(),
    followers: new Histogram(),
    quota: new Histogram(),
  }
  /** The time that writes waited for followers, keyed by the broker that acknowledged last. */
  readonly followers = new Map<number, Histogram>()
  private readonly broker: BrokerContext
  private readonly log: RateLimitedLog

  constructor(broker: BrokerContext) {
    this.broker = broker
    this.log = new RateLimitedLog(broker.world.log, broker.world.clock)
  }

  record({ api, startUs, error, write, throttleTimeMs }: Exchange, nowUs: number): void {
    const { durations, errors } = getOrInsert(this.apis, api.name, newApiCounts)
    durations.record(nowUs - startUs)
    if (error !== ErrorCode.NONE) errors.set(error, (errors.get(error) ?? 0) + 1)
    if (write === null) return
    const { phases } = this
    write.finish(nowUs, this.broker.load.lag)
    phases.event_loop.record(write.eventLoopUs)
    phases.transaction.record(write.transactionUs)
    phases.disk.record(write.diskUs)
    phases.followers.record(write.followersUs)
    phases.quota.record(throttleTimeMs * 1000)
    if (write.lastFollower >= 0) getOrInsert(this.followers, write.lastFollower, newHistogram).record(write.followersUs)
  }

  /** Logs a request if it was slow. Call it after `record`. */
  logIfSlow(exchange: Exchange, { user, clientId }: ClientName, us: number): void {
    if (us < SLOW_REQUEST_US) return
    const { api, connection, topic, write } = exchange
    const fields = { api: api.name, user, clientId, remote: connection.remote, ...(topic !== null && { topic }) }
    this.log.warn(api.name, { ...fields, ms: toMs(us), ...(write !== null && phaseFields(write)) }, 'slow request')
  }

  /** Forgets the brokers that were removed from the cluster. */
  removeDeleted(): void {
    for (const id of this.followers.keys()) if (!this.broker.image.brokers.has(id)) this.followers.delete(id)
  }
}

function phaseFields(write: WriteTimes): LogFields {
  return {
    eventLoopMs: toMs(write.eventLoopUs),
    transactionMs: toMs(write.transactionUs),
    diskMs: toMs(write.diskUs),
    followersMs: toMs(write.followersUs),
    ...(write.lastFollower >= 0 && { follower: write.lastFollower }),
  }
}

function toMs(us: number): number {
  return Math.round(us / 1000)
}
