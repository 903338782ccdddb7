import { canonicalAddress } from '@millrace/base'
import type { ClientQuota, QuotaName } from '../quotas.ts'
import { ClientLimits } from './client-limits.ts'

/** A meter that was not used for this long is removed. */
const IDLE_MS = 3_600_000
/**
 * The maximum number of meters, above which the oldest is evicted. Clients choose their own IDs, so the number must be
 * capped.
 */
const MAX_METERS = 10_000

/** The combined usage of the clients that share a limit. */
export interface ClientMeter<Usage> {
  /** The user, or null if all users share the meter. For `connection_creation_rate`, this is the IP address. */
  readonly user: string | null
  /** The client ID, or null if all client IDs share the meter. */
  readonly clientId: string | null
  readonly usage: Usage
  limit: number
  lastUseMs: number
  /** The total throttle time imposed on clients. */
  throttledMs: number
}

/** The meters of one kind of quota. */
export class ClientMeters<Usage> {
  /** A counter that changes whenever cached results of `find` may be stale. */
  version = 0
  readonly quota: QuotaName
  private readonly createUsage: (nowMs: number) => Usage
  private readonly meters = new Map<string, ClientMeter<Usage>>()
  private limits = new ClientLimits()

  constructor(quota: QuotaName, createUsage: (nowMs: number) => Usage) {
    this.quota = quota
    this.createUsage = createUsage
  }

  /** Whether any client has a limit. */
  get isLimited(): boolean {
    return !this.limits.isEmpty
  }

  get all(): Iterable<ClientMeter<Usage>> {
    return this.meters.values()
  }

  /** Applies changed quotas. Clients that still have a limit keep their recorded usage. */
  setQuotas(quotas: Iterable<ClientQuota>): void {
    this.version++
    this.limits = new ClientLimits()
    for (const { entity, limits } of quotas) {
      const value = limits.get(this.quota)
      const user = typeof entity.ip === 'string' ? canonicalAddress(entity.ip) : entity.ip === null ? null : entity.user
      if (value !== undefined) this.limits.set(user, entity.clientId, value)
    }
    for (const [key, meter] of this.meters) if (!this.limits.has(meter)) this.remove(key)
  }

  /** The meter that applies to a client; null if the client has no limit. */
  find(user: string, clientId: string, nowMs: number): ClientMeter<Usage> | null {
    const limit = this.limits.find(user, clientId)
    if (limit === null) return null
    const key = JSON.stringify([limit.user, limit.clientId])
    const known = this.meters.get(key)
    if (known !== undefined) {
      known.limit = limit.value
      known.lastUseMs = nowMs
      return known
    }
    if (this.meters.size >= MAX_METERS) this.remove(this.meters.keys().next().value as string)
    const meter = {
      user: limit.user,
      clientId: limit.clientId,
      usage: this.createUsage(nowMs),
      limit: limit.value,
      lastUseMs: nowMs,
      throttledMs: 0,
    }
    this.meters.set(key, meter)
    return meter
  }

  removeIdle(nowMs: number): void {
    for (const [key, { lastUseMs }] of this.meters) if (nowMs - lastUseMs >= IDLE_MS) this.remove(key)
  }

  private remove(key: string): void {
    this.meters.delete(key)
    this.version++
  }
}
