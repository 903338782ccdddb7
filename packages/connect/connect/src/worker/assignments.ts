import { ErrorCode, type Logger, MillraceError } from '@millrace/base'
import {
  type Client,
  isAccessError,
  KafkaError,
  type WorkGroup,
  type WorkGroupMember,
  type WorkPart,
} from '@millrace/client'
import type { Properties } from '../connector.ts'
import { DENIED_RETRY_MS, type WorkerDenials } from '../denials.ts'
import { pause } from '../pause.ts'
import type { WorkerConfig } from '../settings/worker-config.ts'
import type { ConfigStore } from '../state/config-store.ts'
import type { TaskRunner } from './task-runner.ts'

/** The metadata that each worker shares with the others. */
interface MemberData {
  /** The URL of the worker's REST API. */
  readonly url: string
  /** The worker has read the config topic up to this offset, and runs no task with an outdated configuration. */
  readonly seen: number
}

export interface AssignmentDeps {
  readonly client: Client
  readonly config: WorkerConfig
  readonly configs: ConfigStore
  readonly log: Logger
  readonly denials: WorkerDenials
  /** The advertised URL of this worker. */
  readonly url: string
  readonly createRunner: (connector: string, task: number, mayWrite: () => boolean) => TaskRunner
  /** Called after each rebalance, with whether this worker is now the leader. */
  readonly onRebalance: (isLeader: boolean, generation: number) => void
  readonly failed: (error: Error) => void
}

interface OwnTask {
  readonly connector: string
  readonly task: number
  readonly runner: TaskRunner
  /**
   * The config topic offset at which the running task's configuration was committed, or null if the task is not
   * running.
   */
  committedAt: number | null
}

/**
 * Runs the tasks that the worker group assigns to this worker. Reconfigured tasks start only after every worker has
 * stopped the old ones, so that no two tasks read the same data.
 */
export class Assignments {
  generation = 0
  private readonly deps: AssignmentDeps
  private readonly closeController = new AbortController()
  private group: WorkGroup
  private readonly own = new Map<string, OwnTask>()
  /** Tasks that were revoked and have not stopped yet. */
  private readonly ending = new Map<string, OwnTask & { readonly ended: Promise<void> }>()
  private members: readonly (WorkGroupMember & MemberData)[] = []
  private memberId = ''
  private seen = 0
  private shared: string | null = null
  private refreshing: Promise<void> = Promise.resolve()
  private waiting: (() => void)[] = []

  constructor(deps: AssignmentDeps) {
    this.deps = deps
    this.group = this.createGroup()
  }

  private createGroup(): WorkGroup {
    const { client, config, configs, url } = this.deps
    return client.workGroup({
      group: config['group.id'],
      protocolType: 'connect',
      sessionTimeoutMs: config['session.timeout.ms'],
      rebalanceTimeoutMs: config['rebalance.timeout.ms'],
      countOf: (connector) => configs.get(connector)?.tasks.length ?? 0,
      start: (tasks) => this.take(tasks),
      stop: async (tasks) => void (await Promise.all(tasks.map((task) => this.revoke(task)))),
      drop: (tasks) => tasks.forEach((task) => this.drop(task)),
      memberData: () => JSON.stringify({ url, seen: this.seen } satisfies MemberData),
      onAssigned: (members, { memberId, generation }) => this.assigned(members, { memberId, generation }),
      onFailed: (error) => this.groupFailed(error),
    })
  }

  /**
   * Handles a failure of the worker's group membership. Every failure is fatal, except an authorization error after the
   * worker has joined once. In that case the worker keeps serving statuses, and rejoins when the ACL is granted.
   */
  private groupFailed(error: Error): void {
    const { config, denials, failed } = this.deps
    if (!isAccessError(error) || this.generation === 0)
      return failed(isOtherKind(error) ? otherKind(config['group.id'], error) : error)
    denials.report(error)
    void this.rejoin(this.group)
  }

  private async rejoin(failed: WorkGroup): Promise<void> {
    const { signal } = this.closeController
    if (this.members.length > 0) this.assigned([], { memberId: '', generation: -1 })
    await failed.close()
    await pause(DENIED_RETRY_MS, { signal })
    if (signal.aborted || this.group !== failed) return
    this.group = this.createGroup()
    this.shared = null
    await this.refresh()
  }

  get isLeader(): boolean {
    return this.members.find(({ memberId }) => memberId === this.memberId)?.isLeader === true
  }

  /** The URL of the leader; null while there is none. */
  get leaderUrl(): string | null {
    return this.members.find(({ isLeader }) => isLeader)?.url ?? null
  }

  get tasks(): readonly OwnTask[] {
    return [...this.own.values()]
  }

  /** Returns the URL of the worker that owns a task, or null if the task is unassigned. */
  ownerOf(connector: string, task: number): string | null {
    return (
      this.members.find(({ parts }) => parts.some(({ work, part }) => work === connector && part === task))?.url ?? null
    )
  }

  runner(connector: string, task: number): TaskRunner | null {
    return this.own.get(taskKey({ work: connector, part: task }))?.runner ?? null
  }

  /** Notifies the group of new tasks, and applies new target states. */
  refresh(): Promise<void> {
    this.refreshing = this.refreshing
      .then(() => this.refreshOnce())
      .catch((error: unknown) => this.deps.log.warn({ error }, 'cannot rebalance tasks now'))
    return this.refreshing
  }

  /** Resolves when every worker has read the config topic up to this offset, and stopped its outdated tasks. */
  async everyoneHasSeen(offset: number): Promise<void> {
    while (this.lowestSeen < offset) await this.waitForRebalance()
  }

  /** Resolves when the workers have a leader, or after the timeout. */
  async waitForLeader(timeoutMs: number): Promise<void> {
    const late = AbortSignal.timeout(timeoutMs)
    late.addEventListener('abort', () => this.wake(), { once: true })
    while (this.leaderUrl === null && !late.aborted) await this.waitForRebalance()
  }

  close(): Promise<void> {
    this.closeController.abort()
    return this.group.close()
  }

  private get lowestSeen(): number {
    return this.members.length === 0 ? -1 : Math.min(...this.members.map(({ seen }) => seen))
  }

  private async refreshOnce(): Promise<void> {
    const { configs } = this.deps
    const { end: seen } = configs
    const stored = configs.names.flatMap((name) => configs.get(name) ?? [])
    const commits = new Map(stored.map(({ name, committedAt }) => [name, committedAt]))
    const isOutdated = ({ connector, committedAt }: OwnTask): boolean =>
      committedAt !== null && commits.get(connector) !== committedAt
    await Promise.all([
      ...this.tasks.filter(isOutdated).map((task) => this.stop(task)),
      ...[...this.ending.values()].filter(isOutdated).map(({ ended }) => ended),
    ])
    this.seen = seen
    const summary = JSON.stringify([...commits])
    if (summary !== this.shared)
      this.group.share(stored.filter(({ tasks }) => tasks.length > 0).map(({ name }) => name))
    this.shared = summary
    this.reconcile()
  }

  private assigned(members: readonly WorkGroupMember[], own: { memberId: string; generation: number }): void {
    this.members = members.map((member) => ({ ...member, ...(JSON.parse(member.data) as MemberData) }))
    this.memberId = own.memberId
    this.generation = own.generation
    const { log } = this.deps
    if (members.length === 0) log.warn({}, 'worker is no longer a member of the group, rejoining')
    else log.info({ generation: own.generation, workers: members.length, leader: this.leaderUrl }, 'tasks divided')
    this.wake()
    this.deps.onRebalance(this.isLeader, own.generation)
    this.reconcile()
  }

  /** Resolves when the group has rebalanced. */
  private waitForRebalance(): Promise<void> {
    return new Promise((resolve) => this.waiting.push(resolve))
  }

  private wake(): void {
    for (const resolve of this.waiting.splice(0)) resolve()
  }

  private take(tasks: readonly WorkPart[]): void {
    for (const task of tasks) {
      const { work: connector, part } = task
      this.own.set(taskKey(task), {
        connector,
        task: part,
        runner: this.deps.createRunner(connector, part, this.group.lease()),
        committedAt: null,
      })
    }
    this.reconcile()
  }

  /** Stops a task that another worker may own by now. The task may be stopping already. */
  private drop(task: WorkPart): void {
    void this.revoke(task)
    this.ending.get(taskKey(task))?.runner.withdrawWrites()
  }

  private async revoke(task: WorkPart): Promise<void> {
    const key = taskKey(task)
    const own = this.own.get(key)
    if (own === undefined) return this.ending.get(key)?.ended
    this.own.delete(key)
    const ended = own.runner.stop()
    this.ending.set(key, { ...own, ended })
    await ended
    this.ending.delete(key)
    // Reconcile, because the task may have been assigned to this worker again while it was stopping.
    this.reconcile()
  }

  private async stop(task: OwnTask): Promise<void> {
    task.committedAt = null
    await task.runner.stop()
  }

  /**
   * Starts the assigned tasks whose configuration every worker has seen. The tasks of paused connectors are paused
   * instead.
   */
  private reconcile(): void {
    for (const [key, own] of this.own) {
      if (this.ending.has(key)) continue
      const stored = this.deps.configs.get(own.connector)
      const config: Properties | undefined = stored?.tasks[own.task]
      if (stored === null || config === undefined || stored.committedAt >= this.lowestSeen) continue
      own.committedAt = stored.committedAt
      own.runner.run(config, stored.target !== 'STARTED')
    }
  }
}

function isOtherKind(error: Error): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.INCONSISTENT_GROUP_PROTOCOL
}

function otherKind(group: string, cause: Error): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `The group ${group} has workers of Kafka Connect, or other members.`, {
    cause,
    fix: 'Stop them first, or choose another group.id and other topics for its state.',
  })
}

function taskKey({ work, part }: WorkPart): string {
  return `${work}-${part}`
}
