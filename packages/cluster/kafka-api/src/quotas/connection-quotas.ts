import { getOrInsert } from '@millrace/base'
import { parseAddressCounts, parseInteger, USUAL_CONNECTIONS } from '@millrace/settings'
import type { BrokerContext } from '@millrace/broker'
import { type ClientMeter, ClientMeters, type ClientQuota, type QuotaWindows, UsageRate } from '@millrace/security'
import { EffectiveSettings } from '../settings/effective-settings.ts'
import { quotaWindows } from './quota-windows.ts'

/** The connections of the node, or of one of its listeners. */
export interface ConnectionScope {
  /** The prefix of the settings that limit this scope. */
  readonly prefix: string
  readonly byHost: Map<string, number>
  readonly rate: UsageRate
  count: number
}

/** Whether a new connection is served after `waitMs`, or rejected. */
export type Admission = { readonly waitMs: number } | { readonly limit: string; readonly refusal: string }

const NO_QUOTAS: ReadonlyMap<string, ClientQuota> = new Map()

/**
 * Limits a node's total connections, its connections per address, and its connection creation rate. Each limit can also
 * be set per listener.
 *
 * A connection that only slightly exceeds the rate is delayed. Any other connection over a limit is closed at once,
 * because clients recover faster from a closed connection than from an unresponsive server.
 */
export class ConnectionQuotas {
  /** The number of connections rejected since startup, keyed by the setting or quota that rejected them. */
  readonly refused = new Map<string, number>()
  readonly listeners = new Map<string, ConnectionScope>()
  private readonly broker: BrokerContext
  private readonly settings: EffectiveSettings
  private readonly windows: QuotaWindows
  private readonly node: ConnectionScope
  private readonly addresses: ClientMeters<UsageRate>
  private knownQuotas = NO_QUOTAS

  constructor(broker: BrokerContext) {
    this.broker = broker
    this.settings = new EffectiveSettings(broker)
    this.windows = quotaWindows(broker.config.properties)
    this.node = this.scope('')
    this.addresses = new ClientMeters('connection_creation_rate', (nowMs) => new UsageRate(this.windows, nowMs))
  }

  /** Admits or rejects a new connection. The caller must call `closed` when an admitted connection ends. */
  admit(listener: string, host: string): Admission {
    const scopes = this.scopesFor(listener)
    const admission = this.countProblem(scopes, host) ?? this.start(scopes, host)
    if ('limit' in admission) this.countRejected(admission.limit)
    else for (const scope of scopes) add(scope, host, 1)
    return admission
  }

  countRejected(limit: string): void {
    this.refused.set(limit, (this.refused.get(limit) ?? 0) + 1)
  }

  closed(listener: string, host: string): void {
    for (const scope of this.scopesFor(listener)) add(scope, host, -1)
  }

  /** Removes the meters of idle addresses. Call it periodically. */
  removeIdle(): void {
    this.addresses.removeIdle(this.nowMs)
  }

  private scope(prefix: string): ConnectionScope {
    return { prefix, byHost: new Map(), rate: new UsageRate(this.windows, this.nowMs), count: 0 }
  }

  /**
   * Returns the scopes whose limits apply to a listener. The `inter.broker.listener.name` listener is exempt from
   * node-wide limits, so that tools can connect even when clients have used up all connections.
   */
  private scopesFor(listener: string): readonly ConnectionScope[] {
    const own = getOrInsert(this.listeners, listener, () => this.scope(`listener.name.${listener.toLowerCase()}.`))
    const isReserved = this.broker.config.listeners.length > 1 && listener === this.reservedListener
    return isReserved ? [own] : [this.node, own]
  }

  private get reservedListener(): string {
    return this.settings.broker('inter.broker.listener.name').toUpperCase()
  }

  private countProblem(scopes: readonly ConnectionScope[], host: string): Admission | null {
    for (const { prefix, count, byHost } of scopes) {
      const maxSetting = this.maxSetting(prefix, 'max.connections')
      if (count >= maxSetting)
        return {
          limit: 'max.connections',
          refusal: `there are ${count} connections, and ${prefix}max.connections is reached`,
        }
      const maxPerHost =
        parseAddressCounts(this.settings.broker(`${prefix}max.connections.per.ip.overrides`)).get(host) ??
        this.maxSetting(prefix, 'max.connections.per.ip')
      const hostCount = byHost.get(host) ?? 0
      if (hostCount >= maxPerHost)
        return {
          limit: 'max.connections.per.ip',
          refusal: `this address has ${hostCount} connections, and ${prefix}max.connections.per.ip is reached`,
        }
    }
    return null
  }

  /** Applies the connection rate limits, and counts the connection unless it is rejected. */
  private start(scopes: readonly ConnectionScope[], host: string): Admission {
    const { nowMs } = this
    const rates = scopes.map(({ prefix, rate }) => {
      const name = `${prefix}max.connection.creation.rate`
      return { name, usage: rate, limit: this.numberSetting(name) }
    })
    const address = this.quotaFor(host, nowMs)
    if (address !== null) rates.push({ name: this.addresses.quota, usage: address.usage, limit: address.limit })
    let slowest = { name: '', waitMs: 0 }
    for (const { name, usage, limit } of rates) {
      usage.record(1, nowMs)
      const waitMs = usage.waitMs(limit, nowMs)
      if (waitMs > slowest.waitMs) slowest = { name, waitMs }
    }
    if (slowest.waitMs <= this.windows.lengthMs) return slowest
    for (const { usage } of rates) usage.record(-1, nowMs)
    return { limit: 'rate', refusal: `the connection rate exceeds ${slowest.name}` }
  }

  private quotaFor(host: string, nowMs: number): ClientMeter<UsageRate> | null {
    const { quotas } = this.broker.image
    if (quotas !== this.knownQuotas) {
      this.knownQuotas = quotas
      this.addresses.setQuotas(quotas.values())
    }
    return this.addresses.isLimited ? this.addresses.find(host, '', nowMs) : null
  }

  /** Reads a connection limit. If neither the listener nor the node sets it, the listener gets the default limit. */
  private maxSetting(prefix: string, name: keyof typeof USUAL_CONNECTIONS): number {
    const isSet = prefix === '' || this.settings.isSet(`${prefix}${name}`) || this.settings.isSet(name)
    return isSet ? this.numberSetting(`${prefix}${name}`) : USUAL_CONNECTIONS[name]
  }

  /** Reads a numeric limit. An unset limit is Infinity. */
  private numberSetting(name: string): number {
    const limit = parseInteger(this.settings.broker(name))
    return Number.isNaN(limit) ? Infinity : limit
  }

  private get nowMs(): number {
    return Math.floor(this.broker.world.clock.monotonicUs() / 1000)
  }
}

function add(scope: ConnectionScope, host: string, change: 1 | -1): void {
  scope.count += change
  const count = (scope.byHost.get(host) ?? 0) + change
  if (count > 0) scope.byHost.set(host, count)
  else scope.byHost.delete(host)
}
