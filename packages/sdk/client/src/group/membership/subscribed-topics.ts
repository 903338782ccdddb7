import { isDeliveryTopic, missingTopicFix, progressSource } from '@millrace/base'
import { type Cluster, UNKNOWN_TOPIC_TIMEOUT_MS } from '../../cluster/cluster.ts'
import { denialsAmong } from '../../cluster/metadata-refresher.ts'
import { withRetries } from '../../retry.ts'
import { AuthorizationError } from '../../security/authorization-error.ts'
import { sleep } from '../../world.ts'

/**
 * The interval of topic discovery. It is short, because users wait for the first records of a topic that they have just
 * created.
 */
const CHECK_INTERVAL_MS = 2_000
/**
 * The minimum pause between topic listings, as a multiple of a listing's duration. Large clusters are thus listed less
 * often.
 */
const INTERVAL_FACTOR = 50

/** The names of the topics that a group reads: those that were given, and those that match a pattern now. */
export class SubscribedTopics {
  private readonly cluster: Cluster
  private readonly given: readonly (string | RegExp)[]
  private readonly isExcluded: (name: string) => boolean
  /**
   * Maps each topic that matches a pattern to the time it disappeared from the metadata, or null if it is still listed.
   */
  private readonly matching = new Map<string, number | null>()
  /** The named topics that do not exist, and that the user has been warned about. */
  private readonly reported = new Set<string>()
  /** How long the last listing took. */
  private lastMs = 0

  /** Patterns never match a topic for which `isExcluded` is true, nor that topic's `.sent-back` topic. */
  constructor(cluster: Cluster, given: readonly (string | RegExp)[], isExcluded = (_name: string): boolean => false) {
    this.cluster = cluster
    this.given = given
    this.isExcluded = isExcluded
  }

  /** Whether the subscription has a pattern, in which case its topics can change. */
  private get hasPattern(): boolean {
    return this.given.some((topic) => topic instanceof RegExp)
  }

  /**
   * Returns the delay until the next topic listing, given the last one's duration. A single slow listing is ignored,
   * because it was probably waiting for a broker.
   */
  pauseAfter(tookMs: number): number {
    const usualMs = Math.min(tookMs, this.lastMs)
    this.lastMs = tookMs
    return Math.min(this.cluster.options.metadataMaxAgeMs, Math.max(CHECK_INTERVAL_MS, INTERVAL_FACTOR * usualMs))
  }

  /** Returns the sorted topic names. Internal topics never match a pattern. Rejects if no broker responds. */
  async names(): Promise<readonly string[]> {
    const names = this.given.filter((topic) => typeof topic === 'string')
    if (this.hasPattern) await this.updateMatching()
    return [...new Set([...names, ...this.matching.keys()])].toSorted()
  }

  /**
   * Rejects with `AuthorizationError` if access is denied to a topic that is subscribed by name. Without this check, a
   * classic group would silently leave that topic's partitions unassigned.
   */
  async checkAccess(group: string, signal: AbortSignal): Promise<void> {
    const names = this.given.filter((topic) => typeof topic === 'string')
    if (names.length === 0) return
    const denial = await withRetries(`group ${group}`, this.cluster.retryPolicy(signal), () =>
      deniedTopics(this.cluster, names),
    )
    if (denial !== null) throw denial
  }

  /** Looks for new and missing topics until the signal is aborted, and reports when the names change. */
  async follow(
    first: readonly string[],
    signal: AbortSignal,
    changed: (names: readonly string[]) => void,
  ): Promise<void> {
    const { world } = this.cluster
    let known = first
    let refreshDelayMs = this.pauseAfter(0)
    while (!signal.aborted) {
      await sleep(world, refreshDelayMs, signal)
      const requestedAt = world.now()
      const names = signal.aborted ? known : await this.names().catch(() => known)
      refreshDelayMs = this.pauseAfter(world.now() - requestedAt)
      if (names.join() !== known.join()) changed(names)
      known = names
      if (!signal.aborted) void this.warnOfMissing(signal)
    }
  }

  /**
   * Warns about subscribed topics that do not exist. The group waits for such topics without an error, so the consumer
   * would otherwise just look idle.
   */
  private async warnOfMissing(signal: AbortSignal): Promise<void> {
    const { cluster, reported } = this
    for (const name of reported) if (cluster.cachedTopic(name) !== null) reported.delete(name)
    // Skip retry topics, which are recreated on demand.
    const unknown = this.given
      .filter((name) => typeof name === 'string')
      .filter((name) => cluster.cachedTopic(name) === null && !reported.has(name) && !isDeliveryTopic(name))
    if (unknown.length === 0 || (await cluster.update(unknown).catch(() => null)) === null || signal.aborted) return
    for (const name of unknown) {
      if (cluster.missingForMs(name) <= UNKNOWN_TOPIC_TIMEOUT_MS || reported.has(name)) continue
      reported.add(name)
      const problem = `topic ${name} does not exist, so this consumer waits for it`
      cluster.world.warn('MILLRACE_TOPIC_MISSING', `${problem}. ${missingTopicFix(name)}`)
    }
  }

  /**
   * Whether a pattern may match a topic. Delayed delivery topics are excluded by name, because Apache Kafka does not
   * mark them as internal.
   */
  private mayMatch(name: string): boolean {
    return !isDeliveryTopic(name) && !this.isExcluded(progressSource(name) ?? name)
  }

  /** Refreshes the matching topics. A missing topic is kept for a while, because the broker's metadata may be stale. */
  private async updateMatching(): Promise<void> {
    const now = this.cluster.world.now()
    const listed = new Set<string>()
    const dropped: string[] = []
    const patterns = this.given.filter((topic) => topic instanceof RegExp).map(anchorPattern)
    for (const { name, internal } of await this.cluster.allTopics())
      if (!internal && this.mayMatch(name) && patterns.some((pattern) => pattern.test(name))) listed.add(name)
    for (const [name, missingSince] of this.matching)
      if (missingSince === null) this.matching.set(name, now)
      else if (now - missingSince > UNKNOWN_TOPIC_TIMEOUT_MS && !listed.has(name)) dropped.push(name)
    for (const name of dropped) this.matching.delete(name)
    for (const name of listed) this.matching.set(name, null)
    // A topic also disappears from the listing when access is denied, so check for that and warn.
    const denial = dropped.length === 0 ? null : await deniedTopics(this.cluster, dropped).catch(() => null)
    if (denial !== null)
      this.cluster.world.warn('MILLRACE_NOT_AUTHORIZED', denial.with({ what: 'a pattern no longer matches' }).message)
  }
}

/**
 * A coordinator's authorization error does not say which topics were denied. This function looks them up and adds their
 * names to the error. Other errors are returned unchanged.
 */
export async function withTopicNames<E>(
  cluster: Cluster,
  topics: readonly string[],
  error: E,
): Promise<E | AuthorizationError> {
  if (!(error instanceof AuthorizationError) || error.missing.length > 0) return error
  const denial = await deniedTopics(cluster, topics).catch(() => null)
  return denial ?? error.needing('read').with({ resourceNames: topics })
}

/** Returns a single error for all the given topics that the client may not describe, or null if there are none. */
async function deniedTopics(cluster: Cluster, names: readonly string[]): Promise<AuthorizationError | null> {
  const denials = denialsAmong(names, await cluster.update(names))
  const [first] = denials.values()
  return first?.with({ what: 'subscription', resourceNames: [...denials.keys()], operation: 'read' }) ?? null
}

/** Whether a name is one of these topics, or matches one of these patterns. */
export function isSubscribed(name: string, topics: readonly (string | RegExp)[]): boolean {
  return topics.some((topic) => (typeof topic === 'string' ? topic === name : anchorPattern(topic).test(name)))
}

function anchorPattern(pattern: RegExp): RegExp {
  return new RegExp(`^(?:${pattern.source})$`, pattern.flags.replace(/[gy]/g, ''))
}
