import { type Clock, ErrorCode } from '@millrace/base'
import { brokerConfigValue, type Properties } from '@millrace/settings'
import type { ClusterImage, Outcome } from '@millrace/metadata'
import { type ClientMeter, ClientMeters, type ClientQuota, TokenBucket } from '@millrace/security'

export interface MutationQuotasDeps {
  readonly image: ClusterImage
  readonly properties: Properties
  readonly clock: Clock
}

/** Who sent a forwarded request. */
interface Sender {
  /** Such as `User:alice`. Empty for requests of the broker itself, which have no quota, and for those of older releases. */
  readonly principal: string
  readonly clientId: string
}

/** The error for a topic above the quota. The client can retry this topic later. */
export const OVER_QUOTA: Outcome = {
  error: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  message: 'the client has exceeded its controller_mutation_rate quota; retry later',
}

const NO_QUOTAS: ReadonlyMap<string, ClientQuota> = new Map()

/**
 * Limits how many partitions clients create and delete (KIP-599). The active controller decides about all of them, so a
 * limit applies to the whole cluster.
 */
export class MutationQuotas {
  private readonly deps: MutationQuotasDeps
  private readonly meters: ClientMeters<TokenBucket>
  private known = NO_QUOTAS

  constructor(deps: MutationQuotasDeps) {
    const number = (name: string): number => Number(brokerConfigValue(deps.properties, name))
    const windows = {
      count: number('controller.quota.window.num'),
      lengthMs: number('controller.quota.window.size.seconds') * 1000,
    }
    this.deps = deps
    this.meters = new ClientMeters('controller_mutation_rate', () => new TokenBucket(windows))
  }

  of({ principal, clientId }: Sender): MutationQuota {
    const { clock, image } = this.deps
    if (image.quotas !== this.known) {
      this.known = image.quotas
      this.meters.setQuotas(image.quotas.values())
    }
    const nowMs = Math.floor(clock.monotonicUs() / 1000)
    if (!this.meters.isLimited || principal === '') return new MutationQuota(null, nowMs)
    this.meters.removeIdle(nowMs)
    return new MutationQuota(this.meters.find(principal.replace(/^[^:]*:/, ''), clientId, nowMs), nowMs)
  }
}

/** How a kind of request counts its topics. */
export interface MutationCost<Topic> {
  countPartitions(topic: Topic): number
  /** Whether the client understands that a topic is rejected. Other clients are only throttled after the response. */
  readonly isStrict: boolean
}

/** The topics of a request that are within the quota, and the others. */
export interface Admission<Topic> {
  readonly allowed: readonly Topic[]
  readonly refused: readonly Topic[]
  /** Call it with the outcomes of the allowed topics: those that did not change do not count. */
  complete(outcomes: readonly Outcome[]): void
}

/** What one request may still change. */
export class MutationQuota {
  /** The throttle time before the client's next request. */
  throttleTimeMs = 0
  private readonly meter: ClientMeter<TokenBucket> | null
  private readonly nowMs: number

  constructor(meter: ClientMeter<TokenBucket> | null, nowMs: number) {
    this.meter = meter
    this.nowMs = nowMs
  }

  /** Finds the topics that may change now. The one that exceeds the quota still may, so that none is too large forever. */
  admit<Topic>(topics: readonly Topic[], counting: MutationCost<Topic>): Admission<Topic> {
    const { meter, nowMs } = this
    if (meter === null) return { allowed: topics, refused: [], complete: () => {} }
    const allowed = topics.filter((topic) => this.take(counting.countPartitions(topic), counting.isStrict))
    const taken = allowed.map(counting.countPartitions)
    return {
      allowed,
      // Once a topic is rejected, all that follow are.
      refused: topics.slice(allowed.length),
      complete: (outcomes) =>
        outcomes.forEach(({ error }, at) => {
          if (error !== ErrorCode.NONE) meter.usage.take(-(taken[at] ?? 0), meter.limit, nowMs)
        }),
    }
  }

  private take(partitions: number, isStrict: boolean): boolean {
    const { usage, limit } = this.meter as ClientMeter<TokenBucket>
    const owedMs = usage.waitMs(limit, this.nowMs)
    const isAllowed = !isStrict || owedMs === 0
    if (isAllowed) usage.take(partitions, limit, this.nowMs)
    this.throttleTimeMs = isStrict ? owedMs : usage.waitMs(limit, this.nowMs)
    return isAllowed
  }
}
