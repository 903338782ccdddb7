import { type Logger, ZERO_UUID } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { ClientTimer, ClientWorld } from '@millrace/client/internal'
import type { MirrorSource } from '@millrace/settings'
import type { Clusters } from '../clusters.ts'
import { readClusterId } from '../move/identity.ts'
import { copyAccess, type SeenAccess } from './access.ts'
import { copyOffsets } from './groups.ts'
import { copySettings } from './settings.ts'

/** What a copy copies. */
export interface CopyOrigin extends MirrorSource {
  /** Null if the version that created the copy did not store it. */
  readonly clusterId: string | null
}

export interface MetadataSyncDeps {
  readonly log: Logger
  readonly clock: ClientWorld
  readonly source: Client
  readonly target: Client
  /** The copies that are not promoted, by their names here. */
  readonly copies: () => ReadonlyMap<string, CopyOrigin>
  /** False while another node of the cluster follows groups and settings. */
  readonly followsGroups: () => boolean
}

const GROUPS_MS = 5_000
const SHORTEST_PAUSE_MS = 1_000
/** The number of group polls between two polls of settings, ACLs and quotas. */
const SETTINGS_EVERY = 6
const RENEWAL_MS = 3_600_000

/** Keeps the offsets of groups, the settings of topics, ACLs and quotas as they are at the source. */
export class MetadataSync {
  private readonly deps: MetadataSyncDeps
  private timer: ClientTimer
  private isStopped = false
  private polls = 0
  private renewedMs = Number.NEGATIVE_INFINITY
  /** The last poll of ACLs and quotas, and the cluster that it has read. */
  private seen: { readonly clusterId: string; readonly access: SeenAccess } | null = null
  private readonly problems = new Map<string, string>()

  constructor(deps: MetadataSyncDeps) {
    this.deps = deps
    this.timer = this.schedulePoll(GROUPS_MS)
  }

  /** What has failed at the last poll; null if nothing has. */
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
    // An operator who moves a group waits for the next poll, however long a poll takes.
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

  /** Every node does this. Only one that has seen an ACL at the source can tell that it was revoked, and any single node may be restarted just then. */
  private syncAccess(): Promise<void> {
    return this.attempt('ACLs and quotas', async () => {
      const { source, target } = this.deps
      const clusterId = await readClusterId(source)
      const confirmSource = async (): Promise<void> => {
        if (!(await this.hasCopiesFrom(clusterId)))
          throw new Error(`migration.source.config now reaches cluster ${clusterId}, from which no topic is copied`)
        if ((await readClusterId(source)) !== clusterId) throw new Error('the source was replaced while it was read')
      }
      // What another cluster had was not revoked by this one.
      const before = this.seen?.clusterId === clusterId ? this.seen.access : undefined
      const { problems, ...access } = await copyAccess({ source, target, confirmSource }, before)
      this.seen = { clusterId, access }
      return problems.length === 0 ? [] : [problems.map(({ message }) => message).join('; ')]
    })
  }

  /** A copy that stores no cluster ID identifies its source by the ID of its topic. */
  private async hasCopiesFrom(clusterId: string): Promise<boolean> {
    const copies = copiesFrom(clusterId, this.deps.copies())
    if ([...copies.values()].some((copy) => copy.clusterId !== null)) return true
    return copies.size > 0 && (await stillAtSource(this.deps.source, copies)).size > 0
  }

  private async clusters(copies: ReadonlyMap<string, CopyOrigin>): Promise<Clusters> {
    const { source, target } = this.deps
    return { source, target, topics: await stillAtSource(source, copiesFrom(await readClusterId(source), copies)) }
  }

  /** What fails does not hold up the rest. A problem is logged when it appears or changes. */
  private async attempt(what: string, run: () => Promise<readonly string[]>): Promise<void> {
    const [problem] = await run().catch((error: Error) => [`${what} cannot be copied: ${error.message}`])
    if (problem === undefined) return void this.problems.delete(what)
    if (problem !== this.problems.get(what) && !this.isStopped)
      this.deps.log.error({ problem }, `cannot copy ${what} from the source cluster; retrying`)
    this.problems.set(what, problem)
  }
}

/** Leaves out the copies that store the ID of another cluster. */
function copiesFrom(clusterId: string, copies: ReadonlyMap<string, CopyOrigin>): ReadonlyMap<string, CopyOrigin> {
  return new Map([...copies].filter(([, copy]) => (copy.clusterId ?? clusterId) === clusterId))
}

/** The copies by the names of their sources. Another topic that has got such a name is left out: its offsets and its retention are not those of the copy. */
export async function stillAtSource(
  source: Client,
  copies: ReadonlyMap<string, MirrorSource>,
): Promise<Clusters['topics']> {
  const ids = new Map((await source.admin.listTopics()).map(({ name, topicId }) => [name, topicId]))
  const present = [...copies].filter(([, { topic, topicId }]) => topicId === ZERO_UUID || ids.get(topic) === topicId)
  const bySource = Map.groupBy(present, ([, { topic }]) => topic)
  return new Map([...bySource].map(([topic, all]) => [topic, all.map(([name]) => name)]))
}
