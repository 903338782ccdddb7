import { EventEmitter, once } from 'node:events'
import type { Logger } from '@millrace/base'
import { subTopologyName } from '../../graph/topology.ts'
import type { Member, RolloutData } from '../assignment/placement.ts'
import type { Versions } from './stored-topology.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import { countTasks } from '../topics.ts'

export interface RolloutDeps extends Versions {
  readonly counts: PartitionCounts
  readonly log: Logger
  /** Returns whether the worker has any tasks, including tasks that are stopping. */
  readonly hasTasks: () => boolean
  /** Notifies the group that `works` has changed. */
  readonly share: () => void
  /** Makes all tasks commit, and then wait in `awaitTurn` again. */
  readonly pause: () => void
}

/**
 * Prevents two application versions from running at the same time if they assign a topic to different tasks. Those
 * tasks would not fence each other, so both would process the same records.
 *
 * The old version's workers keep running until a worker of the new version is assigned a task. All old workers then
 * give up their tasks, and the new workers start only after that. If all new workers stop, the old workers take the
 * tasks back.
 */
export class Rollout {
  private readonly deps: RolloutDeps
  private readonly changes = new EventEmitter().setMaxListeners(0)
  /** The worker with the newest version, to which this worker yields its tasks. */
  private successor: Member | undefined
  /** The workers of older versions that divide the tasks differently and have not yielded yet. */
  private predecessors: readonly Member[] = []
  private isWaiting = false

  constructor(deps: RolloutDeps) {
    this.deps = deps
  }

  /** The sub-topologies whose tasks this worker accepts. */
  get works(): string[] {
    return this.successor === undefined ? Object.keys(this.tasksOf) : []
  }

  data(): RolloutData {
    const { history, hasTasks } = this.deps
    const hasYielded = this.successor !== undefined && !hasTasks()
    return { sharesTasksFrom: history.sharesTasksFrom, tasksOf: this.tasksOf, hasYielded }
  }

  /**
   * Returns how many tasks the group leader should assign for a sub-topology.
   *
   * During an upgrade, a sub-topology may exist in only one application version. A newly added sub-topology gets no
   * tasks until this worker gives up its own tasks, or a newer worker becomes the leader. A removed sub-topology keeps
   * its tasks until the older workers give them up, so that its topics are still read.
   */
  taskCount(work: string): number {
    const versions = [this.successor?.tasksOf ?? this.tasksOf, ...this.predecessors.map((member) => member.tasksOf)]
    return versions.find((counts) => counts?.[work] !== undefined)?.[work] ?? 0
  }

  /** Called after the group has assigned the tasks, and before any of them starts. */
  assigned(members: readonly Member[]): void {
    const { version, history, log, share, pause } = this.deps
    const [before, wasWaiting] = [this.successor, this.isWaiting]
    const newer = members
      .filter(({ sharesTasksFrom = 0 }) => sharesTasksFrom > version)
      .toSorted((a, b) => b.version - a.version)
    this.successor = before !== undefined || newer.some(({ tasks }) => tasks.length > 0) ? newer[0] : undefined
    this.predecessors = members.filter(
      (member) => member.version < history.sharesTasksFrom && member.hasYielded !== true,
    )
    this.isWaiting = this.successor !== undefined || this.predecessors.length > 0
    if (this.isWaiting && !wasWaiting) {
      log.info(
        { version },
        'workers of another version have different tasks for the same topics, so the tasks of this one wait',
      )
      pause()
    }
    if (before?.version !== this.successor?.version) share()
    this.changes.emit('change')
  }

  /** Resolves when the tasks of this worker may run, or when the signal is aborted. */
  async awaitTurn(signal: AbortSignal): Promise<void> {
    while (this.isWaiting && !signal.aborted) await once(this.changes, 'change', { signal }).catch(() => undefined)
  }

  private get tasksOf(): Record<string, number> {
    const { topology, counts } = this.deps
    return Object.fromEntries(
      topology.parts.map((subTopology) => [subTopologyName(subTopology), countTasks(subTopology, counts)]),
    )
  }
}
