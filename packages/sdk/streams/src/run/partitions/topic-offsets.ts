// Each task of a merged input has an offset in every partition, and commits them in the metadata for its own partition.
// The group's offset in a partition is the lowest of these. Task `partition % tasks` commits it.
import type { Client, NewOffset } from '@millrace/client'
import type { KeyFunction } from '../../graph/placement.ts'
import { readCommitMetadata, type Start, type TaskOffsets, wasSetManually } from '../resume/offset-metadata.ts'
import { type ProcessedOffset, processedTopic, readBackups } from '../resume/processed-offsets.ts'
import { findTopics } from '../topics.ts'
import { upgradeCommit } from './released-formats.ts'

/** What is recorded about one partition. */
export interface PartitionOffsets {
  /** The last commit of a task, from its backup if the group no longer has it in full. */
  readonly last: (NewOffset & Partial<ProcessedOffset>) | undefined
  /** The offsets of the task with the number of the partition. */
  readonly task: TaskOffsets | undefined
  /** The offset that an operator has set since `last`. */
  readonly manual: number | undefined
  /** Whether the group has a commit of a task that reads all partitions. Only then is `start` final. */
  readonly isClaimed: boolean
  /** Undefined if the partition has never been read. */
  readonly start: Start | undefined
  /** The offset that no task is behind. */
  readonly shown: number | undefined
}

/** The committed offsets of all tasks in one input. */
export class TopicOffsets {
  private readonly all = new Map<number, PartitionOffsets>()

  constructor(commits: readonly NewOffset[], backups: readonly ProcessedOffset[]) {
    for (const partition of new Set([...commits, ...backups].map((commit) => commit.partition))) {
      const isOwn = (commit: NewOffset): boolean => commit.partition === partition
      this.all.set(partition, describePartition(commits.find(isOwn), backups.find(isOwn)))
    }
  }

  /** The function by which the tasks have divided the records, if any has committed. */
  get placement(): KeyFunction | undefined {
    return this.all.values().find(({ task }) => task?.placement !== undefined)?.task?.placement
  }

  of(partition: number): PartitionOffsets {
    return this.all.get(partition) ?? describePartition(undefined, undefined)
  }

  /** Returns where a task resumes in a partition, or undefined if that has never been read. */
  position(task: number, partition: number): number | undefined {
    return positionOf(this.of(task).task, partition, this.of(partition))
  }

  /** For each partition, the offsets that some of the tasks have passed and others may not have. */
  spans(tasks: number): { readonly partition: number; readonly from: number; readonly to: number }[] {
    return Array.from(this.all).flatMap(([partition, { shown = 0 }]) => {
      const to = Math.max(...Array.from({ length: tasks }, (_, task) => this.position(task, partition) ?? 0))
      return to > shown ? { partition, from: shown, to } : []
    })
  }
}

/** A forward reset moves only the tasks that are behind it, and a rewind moves each task once. */
export function positionOf(
  task: TaskOffsets | undefined,
  partition: number,
  { start, shown }: Pick<PartitionOffsets, 'start' | 'shown'>,
): number | undefined {
  const reached = task?.offsets[partition]
  if (reached === undefined || start === undefined) return reached ?? shown
  return task?.rewinds[partition] === start[1] ? Math.max(reached, start[0]) : start[0]
}

function describePartition(commit: NewOffset | undefined, backup: ProcessedOffset | undefined): PartitionOffsets {
  const manual = commit !== undefined && wasSetManually(commit) ? commit.offset : undefined
  const own = commit && manual === undefined ? upgradeCommit(commit) : undefined
  const last = own === undefined || (isAbridged(own) && backup) ? backup && upgradeCommit(backup) : own
  const { task, start: known } = last ? readCommitMetadata(last) : {}
  const shown = manual ?? (own ?? last)?.offset
  const rewinds = (known?.[1] ?? 0) + Number(manual !== undefined && manual < (last?.offset ?? 0))
  const start =
    manual === undefined && known !== undefined ? known : shown === undefined ? undefined : ([shown, rewinds] as const)
  return { last, task, manual, isClaimed: own !== undefined && known !== undefined, start, shown }
}

function isAbridged(commit: NewOffset): boolean {
  return readCommitMetadata(commit).task?.offsets.length === 0
}

/**
 * Reads the offsets of an input with `size` partitions. `isCurrent` leaves out those of a deleted topic with its name.
 */
export async function readTopicOffsets(
  client: Client,
  application: string,
  {
    topic,
    size,
    isCurrent = () => true,
  }: { readonly topic: string; readonly size: number; readonly isCurrent?: (commit: NewOffset) => boolean },
): Promise<TopicOffsets> {
  const isOwn = (commit: NewOffset): boolean => commit.topic === topic && isCurrent(commit)
  const read = async (): Promise<NewOffset[]> => (await client.admin.groups.offsets(application)).filter(isOwn)
  const commits = await read()
  const isComplete =
    commits.length >= size && commits.every((own) => !wasSetManually(own) && !isAbridged(upgradeCommit(own)))
  if (isComplete || (await findTopics(client, [processedTopic(application).name])).length === 0)
    return new TopicOffsets(commits, [])
  const backups = (await readBackups(client, application)).filter(isOwn)
  // Other tasks may have committed meanwhile. A backup that is newer than the group's offset would look like a rewind.
  return new TopicOffsets(await read(), backups)
}
