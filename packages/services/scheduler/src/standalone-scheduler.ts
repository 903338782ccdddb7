import {
  errorMessage,
  type Exposition,
  isRetryTopic,
  MillraceError,
  namedCommand,
  scheduleTarget,
  scheduleTargetProblem,
  scheduleTopic,
} from '@millrace/base'
import type { Acl, Client, TopicMetadata, WorkGroup, WorkPart } from '@millrace/client'
import { Condition } from './condition.ts'
import { addSchedulerMetrics } from './metrics.ts'
import { scheduleAclProblem } from './schedule-acls.ts'
import { type SchedulerDeps, TopicScheduler } from './topic-scheduler.ts'
import { ensureCompanion } from './topics.ts'

/** The dependencies of the standalone scheduler. */
export interface StandaloneDeps extends SchedulerDeps {
  /** Resolves with the ACLs of all topics, or with null if the cluster has no authorizer. */
  readonly readAcls: () => Promise<readonly Acl[] | null>
}

/** The state of a target topic that matches the patterns. */
interface Served {
  /** The target's scheduler, or null until its schedule topic has been validated. */
  scheduler: TopicScheduler | null
  /** The ID of the schedule topic. */
  topicId: string | null
  topicProblem: string | null
  /** When to recheck the topic after a problem, on the monotonic clock. */
  retryAtMs: number
  aclProblem: string | null
  /** The state that was last logged. */
  reported: string | null
}

const GROUP = 'millrace-scheduler'
const TOPICS_INTERVAL_MS = 1_000
const ACLS_INTERVAL_MS = 5_000
const RETRY_MS = 5_000

/** Thrown on a Millrace cluster, whose brokers deliver scheduled records themselves. */
class HostedError extends MillraceError {
  constructor() {
    super('REQUEST_REFUSED', 'This is a Millrace cluster, whose nodes deliver scheduled records themselves.', {
      fix: 'Run this scheduler only against Apache Kafka. To see what is waiting: millrace scheduled list',
    })
  }
}

/**
 * The scheduler for Apache Kafka. It creates the schedule topics, and reads all of them. The instances divide the
 * topics among themselves, like the members of a consumer group. A topic's owner delivers its records, and the other
 * instances are standbys. A problem with one topic is logged, and does not affect other topics.
 */
export class StandaloneScheduler {
  private readonly deps: StandaloneDeps
  private readonly patterns: readonly string[]
  private readonly served = new Map<string, Served>()
  private readonly owned = new Set<string>()
  private readonly ending: Condition
  private readonly group: WorkGroup
  private shared = ''
  /** The cluster's ACLs, null if it has no authorizer, or a message that says why they are unknown. */
  private acls: readonly Acl[] | string | null = 'the ACLs have not been read'
  private end: { readonly error: unknown } | null = null

  /** A pattern is the name of a topic, or a prefix that ends with `*`. */
  constructor(deps: StandaloneDeps, patterns: readonly string[]) {
    this.deps = deps
    this.patterns = patterns
    this.ending = new Condition(deps.clock)
    this.group = deps.client.workGroup({
      group: GROUP,
      protocolType: GROUP,
      countOf: () => 1,
      start: (parts) => this.assign(parts, 'add'),
      stop: async (parts) => this.assign(parts, 'delete'),
      drop: (parts) => this.assign(parts, 'delete'),
      onFailed: (error) => this.stop(error),
    })
  }

  /**
   * Runs until `stop` has completed. Rejects if the initial ACL read or joining the group fails, or if the cluster is
   * Millrace.
   */
  async run(): Promise<void> {
    void this.start().catch((error: unknown) => this.stop(error))
    await this.ending.until(() => this.end !== null)
    // Finish the open transactions before leaving the group, which lets other instances take over.
    await Promise.all(Array.from(this.served.values(), async ({ scheduler }) => scheduler?.close()))
    await this.group.close({ timeoutMs: RETRY_MS })
    if (this.end?.error !== null) throw this.end?.error
  }

  stop(error: unknown = null): void {
    this.end ??= { error }
    this.ending.notify()
  }

  /** Adds the same metrics as a node does, for the topics that this instance owns or refuses. */
  metrics(into: Exposition): void {
    const served = [...this.served]
    const running = served.flatMap(([, { scheduler }]) => scheduler ?? [])
    const refused = served.flatMap(([topic, { aclProblem, topicProblem }]) =>
      (aclProblem ?? topicProblem) === null ? [] : topic,
    )
    const reported = running.map((scheduler) => scheduler.status()).filter(({ isActive }) => isActive)
    addSchedulerMetrics(into, { reported, running, refused })
  }

  private async start(): Promise<void> {
    this.acls = await this.deps.readAcls()
    await this.findTopics()
    await Promise.all([
      this.repeat(TOPICS_INTERVAL_MS, () => this.findTopics()),
      this.repeat(ACLS_INTERVAL_MS, () => this.checkAcls()),
    ])
  }

  private async repeat(intervalMs: number, step: () => Promise<void>): Promise<void> {
    let hasFailed = false
    while (!(await this.ending.until(() => this.end !== null, intervalMs)))
      try {
        await step()
        hasFailed = false
      } catch (error) {
        if (error instanceof HostedError) throw error
        if (!hasFailed && this.end === null) this.deps.log.warn({ error }, 'cannot read the cluster; retrying')
        hasFailed = true
      }
  }

  private async checkAcls(): Promise<void> {
    this.acls = await this.deps.readAcls().catch((error: unknown) => `the ACLs cannot be read: ${errorMessage(error)}`)
    for (const [target, served] of this.served) served.aclProblem = this.aclProblem(target)
    this.update()
  }

  private aclProblem(target: string): string | null {
    const { acls } = this
    return acls === null || typeof acls === 'string' ? acls : scheduleAclProblem(acls, target)
  }

  private async findTopics(): Promise<void> {
    const topics = new Map((await this.deps.client.admin.listTopics()).map((topic) => [topic.name, topic]))
    for (const topic of topics.values()) refuseIfHosted(topic)
    // The schedule of a deleted topic is still served, so that its records become dead letters.
    const names = [...this.patterns.filter((pattern) => !pattern.endsWith('*')), ...topics.keys()]
    const targets = new Set(names.map((name) => scheduleTarget(name) ?? name).filter((name) => this.matches(name)))
    for (const [target, { scheduler }] of this.served)
      if (!targets.has(target) && this.served.delete(target)) void scheduler?.close()
    for (const target of targets) if (this.end === null) await this.serve(target, topics)
    this.update()
  }

  /** Whether a topic matches a pattern. `*` excludes names that begin with an underscore, except retry topics. */
  private matches(target: string): boolean {
    const matchesPattern = (pattern: string): boolean => {
      if (pattern === '*') return !target.startsWith('_') || isRetryTopic(target)
      return pattern.endsWith('*') ? target.startsWith(pattern.slice(0, -1)) : target === pattern
    }
    return scheduleTargetProblem(target) === null && this.patterns.some(matchesPattern)
  }

  /**
   * Starts a target topic's scheduler, unless it is already running. If the ACLs would let a user schedule records
   * without write access to the target, the schedule topic is not created. Nobody can schedule records while it is
   * missing.
   */
  private async serve(target: string, topics: ReadonlyMap<string, TopicMetadata>): Promise<void> {
    const { client, clock } = this.deps
    const served = this.served.get(target) ?? this.add(target)
    const listed = topics.get(scheduleTopic(target))
    if (served.scheduler !== null && listed?.topicId === served.topicId && listed.partitions.length === 1) return
    void served.scheduler?.close()
    served.scheduler = null
    if (listed === undefined && !topics.has(target))
      return void (served.topicProblem = 'the topic does not exist, or this user may not describe it')
    if (served.aclProblem !== null || clock.now() < served.retryAtMs) return
    try {
      const schedule = listed ?? (await createScheduleTopic(client, target))
      await checkScheduleTopic(client, schedule)
      served.topicId = schedule.topicId
      served.topicProblem = null
      if (this.end === null) served.scheduler = new TopicScheduler(this.deps, target, { isActive: false })
    } catch (error) {
      if (error instanceof HostedError) throw error
      served.topicProblem = errorMessage(error)
      served.retryAtMs = clock.now() + RETRY_MS
    }
  }

  private add(target: string): Served {
    const aclProblem = this.aclProblem(target)
    const served = { scheduler: null, topicId: null, topicProblem: null, retryAtMs: 0, aclProblem, reported: null }
    this.served.set(target, served)
    return served
  }

  private assign(parts: readonly WorkPart[], change: 'add' | 'delete'): void {
    for (const { work } of parts) this.owned[change](work)
    this.activate()
  }

  /**
   * Tells the `WorkGroup` which topics it may assign to this instance: those with a running scheduler and no ACL
   * problem.
   */
  private update(): void {
    if (this.end !== null) return
    this.activate()
    const ready = [...this.served].filter(([, one]) => one.scheduler !== null && one.aclProblem === null)
    const targets = ready.map(([target]) => target).toSorted()
    if (targets.join() !== this.shared) this.group.share(targets)
    this.shared = targets.join()
  }

  private activate(): void {
    if (this.end !== null) return
    const { log } = this.deps
    for (const [topic, served] of this.served) {
      const problem = served.aclProblem ?? served.topicProblem
      const isActive = problem === null && this.owned.has(topic)
      served.scheduler?.setActive(isActive)
      const state = problem ?? (served.scheduler && (isActive ? 'delivering scheduled records' : 'standing by'))
      if (state === null || state === served.reported) continue
      served.reported = state
      if (problem === null) log.info({ topic }, state)
      else log.warn({ topic, problem }, 'scheduled records are not delivered')
    }
  }
}

/** Throws on a Millrace cluster, which is recognizable because it lists schedule topics as internal. */
function refuseIfHosted({ name, internal }: TopicMetadata): void {
  if (internal && scheduleTarget(name) !== null) throw new HostedError()
}

async function createScheduleTopic(client: Client, target: string): Promise<TopicMetadata> {
  // Keep tombstones for a week. An Apache Kafka broker that is down for longer than the tombstone retention can miss
  // tombstones, and then serve delivered or cancelled records again.
  const overrides = { 'delete.retention.ms': String(7 * 86_400_000) }
  const created = await ensureCompanion(client, scheduleTopic(target), { from: target, overrides })
  refuseIfHosted(created)
  return created
}

/**
 * Rejects a schedule topic with several partitions (only partition 0 is read) or with retention (which would delete
 * waiting records).
 */
async function checkScheduleTopic({ admin }: Client, { name, partitions }: TopicMetadata): Promise<void> {
  if (partitions.length !== 1)
    throw new Error(
      `${name} has ${partitions.length} partitions instead of one; save its records, then delete it, and it is created again`,
    )
  const policy = (await admin.topicConfigs(name)).find((entry) => entry.name === 'cleanup.policy')?.value
  if (policy?.trim() !== 'compact')
    throw new Error(
      `${name} has cleanup.policy=${policy}; run: ${namedCommand('topic alter', name, '--config cleanup.policy=compact')}`,
    )
}
