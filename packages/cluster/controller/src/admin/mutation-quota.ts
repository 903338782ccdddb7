import { type Clock, ErrorCode, TokenBucket } from '@millrace/base'
import { brokerConfigValue, type Properties } from '@millrace/settings'
import type { ClusterImage, Outcome } from '@millrace/metadata'
import { ClientMeters, type ClientQuota } from '@millrace/security'

export interface MutationQuotasDeps {
  readonly image: ClusterImage
  readonly properties: Properties
  readonly clock: Clock
}

/** Who sent a forwarded request. */
interface Sender {
  /** The client's principal, such as `User:alice`. It is empty for the broker's own requests, which have no quota. */
  readonly principal: string
  readonly clientId: string
}

/** The result for a topic that is refused because the client has used up its quota. The client can retry later. */
export const OVER_QUOTA: Outcome = {
  error: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  message: 'the client has exceeded its controller_mutation_rate quota; retry later',
}

const NO_QUOTAS: ReadonlyMap<string, ClientQuota> = new Map()

/**
 * Limits the rate at which clients create and delete partitions (KIP-599). The active controller handles all such
 * requests, so each quota is cluster-wide.
 */
export class MutationQuotas {
  private readonly deps: MutationQuotasDeps
  private readonly meters: ClientMeters<TokenBucket>
  private known = NO_QUOTAS

  constructor(deps: MutationQuotasDeps) {
    const number = (name: string): number => Number(brokerConfigValue(deps.properties, name))
    const burstSeconds = number('controller.quota.window.num') * number('controller.quota.window.size.seconds')
    this.deps = deps
    this.meters = new ClientMeters('controller_mutation_rate', () => new TokenBucket(deps.clock, burstSeconds))
  }

  of({ principal, clientId }: Sender): MutationQuota {
    const { clock, image } = this.deps
    if (image.quotas !== this.known) {
      this.known = image.quotas
      this.meters.setQuotas(image.quotas.values())
    }
    const nowMs = Math.floor(clock.monotonicUs() / 1000)
    if (!this.meters.isLimited || principal === '') return new MutationQuota(null)
    this.meters.removeIdle(nowMs)
    const meter = this.meters.find(principal.replace(/^[^:]*:/, ''), clientId, nowMs)
    if (meter !== null) meter.usage.rate = meter.limit
    return new MutationQuota(meter?.usage ?? null)
  }
}

/** How a request type is charged against the mutation quota. */
export interface MutationCost<Topic> {
  countPartitions(topic: Topic): number
  /**
   * Whether to refuse the topics that exceed the quota. False for older clients, which do not understand that error:
   * their requests succeed, and they are throttled afterwards.
   */
  readonly isStrict: boolean
}

/** A request's topics, split into those within the quota and those refused. */
export interface Admission<Topic> {
  readonly allowed: readonly Topic[]
  readonly refused: readonly Topic[]
  /** Call this with the outcomes of the allowed topics. Topics that were not changed are refunded. */
  complete(outcomes: readonly Outcome[]): void
}

/** The remaining mutation quota for one request. */
export class MutationQuota {
  /** The throttle time before the client's next request. */
  throttleTimeMs = 0
  private readonly bucket: TokenBucket | null

  constructor(bucket: TokenBucket | null) {
    this.bucket = bucket
  }

  /**
   * Selects the topics that fit into the quota. The topic that crosses the limit is still allowed, or a large topic
   * could never be admitted.
   */
  admit<Topic>(topics: readonly Topic[], counting: MutationCost<Topic>): Admission<Topic> {
    const { bucket } = this
    if (bucket === null) return { allowed: topics, refused: [], complete: () => {} }
    const allowed = topics.filter((topic) => this.take(bucket, counting.countPartitions(topic), counting))
    const taken = allowed.map(counting.countPartitions)
    return {
      allowed,
      // Once one topic is rejected, all later topics are rejected too.
      refused: topics.slice(allowed.length),
      complete: (outcomes) =>
        outcomes.forEach(({ error }, at) => {
          if (error !== ErrorCode.NONE) bucket.take(-(taken[at] ?? 0))
        }),
    }
  }

  private take(bucket: TokenBucket, partitions: number, { isStrict }: { readonly isStrict: boolean }): boolean {
    const waitMs = (): number => Math.round(bucket.waitUs() / 1000)
    const owedMs = waitMs()
    const isAllowed = !isStrict || owedMs === 0
    if (isAllowed) bucket.take(partitions)
    this.throttleTimeMs = isStrict ? owedMs : waitMs()
    return isAllowed
  }
}
