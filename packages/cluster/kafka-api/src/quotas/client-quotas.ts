import type { BrokerContext } from '@millrace/broker'
import { ApiVersionsApi, ProduceApi, SaslAuthenticateApi, SaslHandshakeApi } from '@millrace/protocol'
import { ClientMeters, type ClientMeter, type ClientQuota, type QuotaWindows, UsageRate } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import { ClientUsage } from './client-usage.ts'
import { FetchQuota } from './fetch-quota.ts'
import { quotaWindows } from './quota-windows.ts'

/**
 * The requests sent before authentication. They are exempt from quotas, so that a client that keeps failing to
 * authenticate cannot get other clients throttled.
 */
export const BEFORE_AUTHENTICATION: ReadonlySet<number> = new Set([
  ApiVersionsApi.key,
  SaslHandshakeApi.key,
  SaslAuthenticateApi.key,
])
const NONE: ReadonlyMap<string, ClientQuota> = new Map()

/**
 * The produce, fetch and request quotas of clients. As in Kafka, each node enforces a quota independently, counting the
 * usage on all of its listeners together. The limits come from the cluster's metadata.
 */
export class ClientQuotas {
  private readonly broker: BrokerContext
  private readonly windows: QuotaWindows
  private readonly produce = this.meters('producer_byte_rate')
  private readonly fetch = new ClientMeters('consumer_byte_rate', () => new FetchQuota(this.burstSeconds))
  private readonly request = this.meters('request_percentage')
  /** The quotas that the meters are configured with. The metadata image replaces this object when quotas change. */
  private known = NONE
  private isLimited = false

  constructor(broker: BrokerContext) {
    this.broker = broker
    this.windows = quotaWindows(broker.config.properties)
  }

  /** Finds the quotas that apply to a new request, and records its size. Without quotas, this costs two comparisons. */
  received(exchange: Exchange, bytes: number): void {
    const { quotas } = this.broker.image
    if (quotas !== this.known) this.changed(quotas)
    if (!this.isLimited || BEFORE_AUTHENTICATION.has(exchange.api.key)) return
    exchange.usage = this.usageFor(exchange)
    if (exchange.api.key === ProduceApi.key) exchange.throttleTimeMs = exchange.usage.produced(bytes)
  }

  /** The throttled clients, with the quota that throttled them. */
  *throttled(): Iterable<{ readonly quota: string; readonly meter: ClientMeter<unknown> }> {
    for (const meters of [this.produce, this.fetch, this.request])
      for (const meter of meters.all) if (meter.throttledMs > 0) yield { quota: meters.quota, meter }
  }

  /** Removes the meters of idle clients. Call it periodically. */
  removeIdle(): void {
    for (const meters of [this.produce, this.fetch, this.request]) meters.removeIdle(this.nowMs)
  }

  private meters(name: 'producer_byte_rate' | 'request_percentage'): ClientMeters<UsageRate> {
    return new ClientMeters(name, (nowMs) => new UsageRate(this.windows, nowMs))
  }

  private changed(quotas: ReadonlyMap<string, ClientQuota>): void {
    this.known = quotas
    for (const meters of [this.produce, this.fetch, this.request]) meters.setQuotas(quotas.values())
    this.isLimited = this.produce.isLimited || this.fetch.isLimited || this.request.isLimited
  }

  /** Returns the client's quota usage. It is cached on the connection, to avoid a lookup per request. */
  private usageFor({ connection, clientId }: Exchange): ClientUsage {
    const { caller, usage } = connection
    const id = clientId ?? ''
    if (usage?.isFor(caller, id, this.version) === true) return usage
    const { name } = caller.principal
    const { nowMs, windows } = this
    const found = {
      produce: this.produce.find(name, id, nowMs),
      fetch: this.fetch.find(name, id, nowMs),
      request: this.request.find(name, id, nowMs),
    }
    connection.usage = new ClientUsage({
      ...found,
      clock: this.broker.world.clock,
      caller,
      clientId: id,
      version: this.version,
      maxRequestWaitMs: windows.lengthMs,
    })
    if (usage !== null) connection.usage.takeOver(usage)
    return connection.usage
  }

  /** A consumer that has been idle may fetch this many seconds of its quota at once. */
  private get burstSeconds(): number {
    return (Math.max(1, this.windows.count - 1) * this.windows.lengthMs) / 1000
  }

  private get version(): number {
    return this.produce.version + this.fetch.version + this.request.version
  }

  private get nowMs(): number {
    return Math.floor(this.broker.world.clock.monotonicUs() / 1000)
  }
}
