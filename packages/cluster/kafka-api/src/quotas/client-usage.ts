import type { Clock } from '@millrace/base'
import type { Caller, ClientMeter, UsageRate } from '@millrace/security'
import type { FetchQuota, Reservation } from './fetch-quota.ts'

type Meter = ClientMeter<UsageRate>

export interface ClientUsageDeps {
  readonly clock: Clock
  readonly caller: Caller
  readonly clientId: string
  /**
   * The version of the quota meters when this object was created. Used to detect that the meters have been replaced.
   */
  readonly version: number
  /** The client's meters. Each is null if the client has no quota of that kind. */
  readonly produce: Meter | null
  readonly fetch: ClientMeter<FetchQuota> | null
  readonly request: Meter | null
  /** The maximum throttle time per request for a client that exceeds its request quota. */
  readonly maxRequestWaitMs: number
}

/** Records one connection's quota usage, and computes its throttle time. Several connections usually share a quota. */
export class ClientUsage {
  private readonly deps: ClientUsageDeps
  /**
   * The consumer's reservation in the fetch quota's queue, or null. `limit` is the byte rate that was used to compute
   * the reservation's due time.
   */
  private reserved: (Reservation & { readonly limit: number }) | null = null
  private isReplaced = false
  private busyUs = 0
  /** When the node started its current work for this client, or -1 if no such work is in progress. */
  private busySinceUs = -1

  constructor(deps: ClientUsageDeps) {
    this.deps = deps
  }

  /** Whether this is still the right object for requests of this caller and client id. */
  isFor(caller: Caller, clientId: string, version: number): boolean {
    const { deps } = this
    return deps.caller === caller && deps.clientId === clientId && deps.version === version
  }

  /** Charges a produce request to the quota, and returns the throttle time. */
  produced(bytes: number): number {
    return use(this.deps.produce, bytes, this.nowMs)
  }

  /** Whether records were withheld from the client, and it has not received them yet. */
  get hasReservation(): boolean {
    return this.reserved !== null
  }

  /** The largest response to a fetch, unless a single batch is larger. */
  get maxFetchBytes(): number {
    const { fetch } = this.deps
    if (fetch === null) return Infinity
    const { usage, limit } = fetch
    return Math.max(this.reserved?.bytes ?? usage.share(limit), Math.floor(usage.available(limit, this.nowMs)))
  }

  /**
   * Charges fetched records to the quota, and decides whether to send them. The records are sent if enough quota is
   * available for all of them, or at least for the client's fair share. If not, the client gets a reservation, and
   * receives records once the reservation is due. A client that is sent more than the quota covers, such as one large
   * batch, is throttled afterwards. If `maxWaitMs` shortens the wait, the client's next fetch gets no records.
   */
  fetched(bytes: number, maxWaitMs = Infinity): { readonly waitMs: number; readonly isSent: boolean } {
    const { fetch } = this.deps
    if (fetch === null || bytes === 0) return NOT_THROTTLED
    const { usage, limit } = fetch
    const { nowMs } = this
    fetch.lastUseMs = nowMs
    const share = Math.min(bytes, usage.share(limit))
    if (this.reserved === null && usage.available(limit, nowMs) < share)
      this.reserved = { ...usage.reserve(share, limit, nowMs), limit }
    const { bytes: paidBytes = 0, dueMs = nowMs } = this.reserved ?? {}
    // Drop the reservation when it is due. Also drop it if the connection has switched to a new usage object, because
    // no later fetch could claim it.
    if (dueMs <= nowMs || this.isReplaced) this.cancelReservation()
    if (dueMs > nowMs) return { waitMs: throttle(fetch, Math.min(dueMs - nowMs, maxWaitMs)), isSent: false }
    const debtMs = usage.take(bytes, limit, nowMs)
    return bytes > paidBytes ? { waitMs: throttle(fetch, Math.min(debtMs, maxWaitMs)), isSent: true } : NOT_THROTTLED
  }

  /**
   * Takes over from the connection's previous usage object. The consumer keeps its place in the fetch quota queue if
   * its quota is unchanged.
   */
  takeOver(earlier: ClientUsage): void {
    const { fetch } = this.deps
    earlier.isReplaced = true
    if (fetch !== earlier.deps.fetch || fetch?.limit !== earlier.reserved?.limit) return earlier.cancelReservation()
    this.reserved = earlier.reserved
    earlier.reserved = null
  }

  /** Gives up the consumer's place in the fetch quota queue. */
  cancelReservation(): void {
    if (this.reserved !== null) this.deps.fetch?.usage.cancel(this.reserved)
    this.reserved = null
  }

  /** Starts timing work for this client. Returns false if timing is already running or there is no request quota. */
  begin(): boolean {
    if (this.deps.request === null || this.busySinceUs >= 0) return false
    this.busySinceUs = this.deps.clock.monotonicUs()
    return true
  }

  end(): void {
    this.busyUs += this.deps.clock.monotonicUs() - this.busySinceUs
    this.busySinceUs = -1
  }

  /** Returns the throttle time for the processing time that the client has used. Called when a response is ready. */
  responded(): number {
    const { request, maxRequestWaitMs } = this.deps
    if (request === null) return 0
    if (this.busySinceUs >= 0) {
      this.end()
      this.begin()
    }
    const busyPercent = this.busyUs / 10_000
    this.busyUs = 0
    return use(request, busyPercent, this.nowMs, maxRequestWaitMs)
  }

  private get nowMs(): number {
    return Math.floor(this.deps.clock.monotonicUs() / 1000)
  }
}

/** The maximum throttle time that a response can carry: 24 days. */
const MAX_THROTTLE_MS = 0x7fff_ffff
const NOT_THROTTLED = { waitMs: 0, isSent: true } as const

// oxlint-disable-next-line max-params -- an options object would be one more allocation per request.
function use(meter: Meter | null, amount: number, nowMs: number, maxMs = Infinity): number {
  if (meter === null) return 0
  meter.lastUseMs = nowMs
  meter.usage.record(amount, nowMs)
  return throttle(meter, Math.min(meter.usage.waitMs(meter.limit, nowMs), maxMs))
}

/**
 * Caps a throttle time at the largest value that a response can carry, adds it to the meter's total, and returns it.
 */
function throttle(meter: ClientMeter<unknown>, forMs: number): number {
  const waitMs = Math.min(forMs, MAX_THROTTLE_MS)
  meter.throttledMs += waitMs
  return waitMs
}
