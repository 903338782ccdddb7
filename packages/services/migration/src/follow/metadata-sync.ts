import { type Logger, ZERO_UUID } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { ClientTimer, ClientWorld } from '@millrace/client/internal'
import type { MirrorSource } from '@millrace/settings'
import type { Clusters } from '../clusters.ts'
import { readClusterId } from '../move/identity.ts'
import { copyAccess, type SeenAccess } from './access.ts'
import { AccessOrigins } from './access-origins.ts'
import { copyOffsets } from './groups.ts'
import { copySettings } from './settings.ts'

/** The source topic of a mirror topic. */
export interface CopyOrigin extends MirrorSource {
  /** The source's cluster ID, or null if the release that created the mirror did not store it. */
  readonly clusterId: string | null
}

export interface MetadataSyncDeps {
  readonly log: Logger
  readonly clock: ClientWorld
  readonly source: Client
  readonly target: Client
  /** Returns the mirror topics that have not been promoted, keyed by local name. */
  readonly copies: () => ReadonlyMap<string, CopyOrigin>
  /** Whether this node is the one that copies group offsets and topic settings. */
  readonly followsGroups: () => boolean
}

const GROUPS_MS = 5_000
const SHORTEST_PAUSE_MS = 1_000
/** The number of group polls between two polls of settings, ACLs and quotas. */
const SETTINGS_EVERY = 6
const RENEWAL_MS = 3_600_000

/** Keeps group offsets, topic settings, ACLs and quotas in sync with the source. */
export class MetadataSync {
  private readonly deps: MetadataSyncDeps
  private timer: ClientTimer
  private isStopped = false
  private polls = 0
  private renewedMs = Number.NEGATIVE_INFINITY
  /** The result of the last poll of ACLs and quotas, and the ID of the cluster that it came from. */
  private seen: { readonly clusterId: string; readonly access: SeenAccess } | null = null
  private readonly problems = new Map<string, string>()

  constructor(deps: MetadataSyncDeps) {
    this.deps = deps
    this.timer = this.schedulePoll(GROUPS_MS)
  }

  /** The problems of the last poll, or null if it succeeded. */
  get problem(): string | null {
    return this.problems.size === 0 ? null : [...this.problems.values()].join('; ')
  }

  stop(): void {
    this.isStopped = true
    this.timer.cancel()
  }

  private schedulePoll(ms: number): ClientTimer {
    return this.deps.clock.after(ms, () => void this.poll()).unref()
  }

  private async poll(): Promise<void> {
    const { clock } = this.deps
    const began = clock.now()
    const copies = this.deps.followsGroups() ? this.deps.copies() : null
    const isFullSync = this.polls++ % SETTINGS_EVERY === 0
    if (copies === null) for (const what of ['groups', 'settings']) this.problems.delete(what)
    else await this.syncGroups(copies)
    if (isFullSync && copies !== null)
      await this.attempt('settings', async () => copySettings(await this.clusters(copies)))
    if (isFullSync) await this.syncAccess()
    // Subtract this poll's duration from the pause, so that a slow poll does not delay the next poll. An operator who
    // is moving a group may be waiting for its offsets.
    if (!this.isStopped) this.timer = this.schedulePoll(Math.max(SHORTEST_PAUSE_MS, GROUPS_MS - (clock.now() - began)))
  }

  private syncGroups(copies: ReadonlyMap<string, CopyOrigin>): Promise<void> {
    return this.attempt('groups', async () => {
      const nowMs = this.deps.clock.now()
      const isRenewal = nowMs - this.renewedMs >= RENEWAL_MS
      const { failed } = await copyOffsets(await this.clusters(copies), isRenewal)
      if (isRenewal) this.renewedMs = nowMs
      return failed.map(({ group, problem }) => `group ${group}: ${problem}`)
    })
  }

  /** Copies ACLs and quotas. Every node does this, so that revocations do not depend on any partition's leader. */
  private syncAccess(): Promise<void> {
    return this.attempt('ACLs and quotas', async () => {
      const { source, target } = this.deps
      const clusterId = await readClusterId(source)
      const confirmSource = async (): Promise<void> => {
        if (!(await this.hasCopiesFrom(clusterId)))
          throw new Error(`migration.source.config now reaches cluster ${clusterId}, from which no topic is copied`)
        if ((await readClusterId(source)) !== clusterId) throw new Error('the source was replaced while it was read')
      }
      // Ignore the previous poll if it read a different cluster. Otherwise that cluster's ACLs would appear to have
      // been revoked.
      const before = this.seen?.clusterId === clusterId ? this.seen.access : undefined
      const mirrors = Array.from(
        copiesFrom(clusterId, this.deps.copies()),
        ([name, { topicId }]) => `${name}:${topicId}`,
      )
      const origins = AccessOrigins.read(target, mirrors)
      // A failure to read them is reported below, after this node has revoked what it remembers.
      const stored = await origins.catch(() => undefined)
      const { problems, ...access } = await copyAccess({ source, target, confirmSource, stored }, before)
      this.seen = { clusterId, access }
      await (await origins).write(access, { isComplete: !problems.some(({ blocksPromotion }) => blocksPromotion) })
      return problems.length === 0 ? [] : [problems.map(({ message }) => message).join('; ')]
    })
  }

  /**
   * Whether any mirror topic has the cluster `clusterId` as its source. Mirrors without a stored cluster ID are matched
   * by topic ID.
   */
  private async hasCopiesFrom(clusterId: string): Promise<boolean> {
    const copies = copiesFrom(clusterId, this.deps.copies())
    if ([...copies.values()].some((copy) => copy.clusterId !== null)) return true
    return copies.size > 0 && (await stillAtSource(this.deps.source, copies)).size > 0
  }

  private async clusters(copies: ReadonlyMap<string, CopyOrigin>): Promise<Clusters> {
    const { source, target } = this.deps
    return { source, target, topics: await stillAtSource(source, copiesFrom(await readClusterId(source), copies)) }
  }

  /**
   * Runs one part of a poll and catches its errors, so that the other parts still run. A problem is logged only when it
   * first appears or changes.
   */
  private async attempt(what: string, run: () => Promise<readonly string[]>): Promise<void> {
    const [problem] = await run().catch((error: Error) => [`${what} cannot be copied: ${error.message}`])
    if (problem === undefined) return void this.problems.delete(what)
    if (problem !== this.problems.get(what) && !this.isStopped)
      this.deps.log.error({ problem }, `cannot copy ${what} from the source cluster; retrying`)
    this.problems.set(what, problem)
  }
}

/** Filters out the mirror topics whose stored source is another cluster. */
function copiesFrom(clusterId: string, copies: ReadonlyMap<string, CopyOrigin>): ReadonlyMap<string, CopyOrigin> {
  return new Map([...copies].filter(([, copy]) => (copy.clusterId ?? clusterId) === clusterId))
}

/**
 * Groups the mirror topics by the name of their source topic. A mirror is omitted if its source topic was recreated,
 * because the new topic's offsets and retention do not apply to the mirror.
 */
export async function stillAtSource(
  source: Client,
  copies: ReadonlyMap<string, MirrorSource>,
): Promise<Clusters['topics']> {
  const ids = new Map((await source.admin.listTopics()).map(({ name, topicId }) => [name, topicId]))
  const present = [...copies].filter(([, { topic, topicId }]) => topicId === ZERO_UUID || ids.get(topic) === topicId)
  const bySource = Map.groupBy(present, ([, { topic }]) => topic)
  return new Map([...bySource].map(([topic, all]) => [topic, all.map(([name]) => name)]))
}
