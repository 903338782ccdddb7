import { getOrInsert } from '@millrace/base'
import type { Client, NewOffset } from '@millrace/client'
import type { InputPosition } from '../input/input.ts'
import { readCommitMetadata, type TaskOffsets } from '../resume/offset-metadata.ts'
import type { Progress } from '../resume/progress.ts'
import type { World } from '../world.ts'
import { positionOf, readTopicOffsets } from './topic-offsets.ts'

type Committed = Pick<Progress, 'offsets' | 'topicIds'>

/** How often a task without records of its own commits the progress of the others. */
export function groupOffsetsMs({ commitMs }: { readonly commitMs: number }): number {
  return Math.min(5 * commitMs, 1_000)
}

export interface GroupOffsetsDeps {
  readonly world: Pick<World, 'now'>
  readonly client: Client
  readonly application: string
  /** How often the offsets of other workers are read while they hold back the group's. */
  readonly intervalMs: number
}

/**
 * Computes the group's offsets in merged inputs for the tasks of a worker. What it knows of other tasks can be out of
 * date, which only keeps the group's offsets lower for a while.
 */
export class GroupOffsets {
  private readonly deps: GroupOffsetsDeps
  /** The last known commit of each task, by the ID of the topic. */
  private readonly topics = new Map<string, { readonly tasks: Map<number, TaskOffsets>; readAt: number }>()
  private readonly running = new Map<Promise<void>, AbortSignal>()

  constructor(deps: GroupOffsetsDeps) {
    this.deps = deps
  }

  /** Returns the positions of a task with the offsets that its next commit can show for the group. */
  advance(positions: readonly InputPosition[], { offsets: last, topicIds }: Committed): InputPosition[] {
    return positions.map((position, index) => {
      const { merged, topic, partition: own } = position
      if (merged?.task?.placement === undefined) return position
      const { task, starts } = merged
      const topicId = topicIds[topic] ?? ''
      const { tasks } = this.known(topicId)
      const all = Array.from({ length: merged.task.placement.partitions }, (_, at) =>
        at === own ? task : tasks.get(at),
      )
      const lowest = (partition: number, shown: number): number =>
        Math.min(...all.map((other) => positionOf(other, partition, { start: starts[partition], shown }) ?? shown))
      const before = (last[index]?.merged ?? merged).shown
      const shown = new Map(Array.from(before, ([at, offset]) => [at, Math.max(offset, lowest(at, offset))]))
      if (shown.entries().some(([at, offset]) => offset < (task.offsets[at] ?? 0))) this.read(position, topicId)
      return { ...position, merged: { ...merged, shown } }
    })
  }

  committed({ offsets, topicIds }: Committed): void {
    for (const { topic, partition, merged } of offsets) this.note(topicIds[topic] ?? '', partition, merged?.task)
  }

  /**
   * Registers a running task. `leave` resolves when the other tasks that are ending have made their last commits too,
   * so that one more commit leaves the exact offsets behind.
   */
  join(ending: AbortSignal): Disposable & { leave(): Promise<unknown> } {
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      this.running.delete(promise)
      resolve()
    }
    this.running.set(promise, ending)
    const leave = (): Promise<unknown> => {
      end()
      return Promise.all(Array.from(this.running).flatMap(([left, { aborted }]) => (aborted ? left : [])))
    }
    return { leave, [Symbol.dispose]: end }
  }

  private known(topicId: string): { readonly tasks: Map<number, TaskOffsets>; readAt: number } {
    return getOrInsert(this.topics, topicId, () => ({ tasks: new Map(), readAt: -Infinity }))
  }

  /** Keeps the later of two commits, because a response can be older than a commit of this worker. */
  private note(topicId: string, task: number, next: TaskOffsets | undefined): void {
    if (next === undefined) return
    const { tasks } = this.known(topicId)
    const last = tasks.get(task)
    const isOlder = next.offsets.some(
      (offset, at) => next.rewinds[at] === last?.rewinds[at] && offset < (last?.offsets[at] ?? 0),
    )
    if (!isOlder) tasks.set(task, next)
  }

  private read({ topic, merged }: InputPosition, topicId: string): void {
    const { world, client, application, intervalMs } = this.deps
    const known = this.known(topicId)
    if (world.now() - known.readAt < intervalMs) return
    known.readAt = Infinity
    const size = merged?.starts.length ?? 0
    const isCurrent = (commit: NewOffset): boolean => readCommitMetadata(commit).id === topicId
    void readTopicOffsets(client, application, { topic, size, isCurrent })
      .then((partitions) => partitions.forEach(({ task }, at) => this.note(topicId, at, task)))
      // The next commit tries again.
      .catch(() => undefined)
      .finally(() => (known.readAt = world.now()))
  }
}
