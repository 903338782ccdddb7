import { ZERO_UUID } from '@millrace/base'
import type { Client, ClientTimer, ClientWorld } from '@millrace/client'
import type { MirrorSource } from '@millrace/settings'
import type { Clusters } from '../clusters.ts'
import { copyAccess, type SeenAccess } from './access.ts'
import { copyOffsets } from './groups.ts'
import { copySettings } from './settings.ts'

export interface FollowerParts {
  readonly clock: ClientWorld
  readonly source: Client
  readonly target: Client
  /** What each copy copies, by its name here; null while another node of the cluster follows groups and settings. */
  readonly copies: () => ReadonlyMap<string, MirrorSource> | null
}

const GROUPS_MS = 5_000
const SHORTEST_PAUSE_MS = 1_000
/** The number of group polls between two polls of settings, ACLs and quotas. */
const SETTINGS_EVERY = 6
const RENEWAL_MS = 3_600_000

/** Keeps the offsets of groups, the settings of topics, ACLs and quotas as they are at the source. */
export class Follower {
  private readonly parts: FollowerParts
  private timer: ClientTimer
  private isOver = false
  private looks = 0
  private renewedMs = Number.NEGATIVE_INFINITY
  private seen: SeenAccess | undefined = undefined
  private readonly problems = new Map<string, string>()

  constructor(parts: FollowerParts) {
    this.parts = parts
    this.timer = this.later(GROUPS_MS)
  }

  /** What has failed at the last poll; null if nothing has. */
  get problem(): string | null {
    const [first = null] = this.problems.values()
    return first
  }

  stop(): void {
    this.isOver = true
    this.timer.cancel()
  }

  private later(ms: number): ClientTimer {
    return this.parts.clock.after(ms, () => void this.look()).unref()
  }

  private async look(): Promise<void> {
    const { clock } = this.parts
    const began = clock.now()
    const copies = this.parts.copies()
    const isThorough = this.looks++ % SETTINGS_EVERY === 0
    if (copies === null) for (const what of ['groups', 'settings']) this.problems.delete(what)
    else await this.followGroups(copies)
    if (isThorough && copies !== null)
      await this.attempt('settings', async () => copySettings(await this.clusters(copies)))
    if (isThorough) await this.followAccess()
    // An operator who moves a group waits for the next poll, however long a poll takes.
    if (!this.isOver) this.timer = this.later(Math.max(SHORTEST_PAUSE_MS, GROUPS_MS - (clock.now() - began)))
  }

  private followGroups(copies: ReadonlyMap<string, MirrorSource>): Promise<void> {
    return this.attempt('groups', async () => {
      const nowMs = this.parts.clock.now()
      const isRenewal = nowMs - this.renewedMs >= RENEWAL_MS
      const { failed } = await copyOffsets(await this.clusters(copies), isRenewal)
      if (isRenewal) this.renewedMs = nowMs
      return failed.map(({ group, problem }) => `group ${group}: ${problem}`)
    })
  }

  /** Every node does this. Only one that has seen an ACL at the source can tell that it was revoked, and any single node may be restarted just then. */
  private followAccess(): Promise<void> {
    return this.attempt('ACLs and quotas', async () => {
      const { problems, ...seen } = await copyAccess(this.parts.source, this.parts.target, this.seen)
      this.seen = seen
      return problems.map((problem) => `ACLs and quotas: ${problem}`)
    })
  }

  private async clusters(copies: ReadonlyMap<string, MirrorSource>): Promise<Clusters> {
    const { source, target } = this.parts
    return { source, target, topics: await stillAtSource(source, copies) }
  }

  /** What fails does not hold up the rest. */
  private async attempt(what: string, run: () => Promise<readonly string[]>): Promise<void> {
    const [problem] = await run().catch((error: Error) => [`${what} cannot be copied: ${error.message}`])
    if (problem === undefined) this.problems.delete(what)
    else this.problems.set(what, problem)
  }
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
