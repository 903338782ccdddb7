// Each task of a merged input has an offset in every partition, and commits them in the metadata for its own partition.
// The group's offset in a partition is the lowest of these. Task `partition % tasks` commits it.
import type { Client, ConsumedRecord, NewOffset } from '@millrace/client'
import { readCommitMetadata, type Start, type TaskOffsets, wasSetManually } from '../resume/offset-metadata.ts'
import { type ProcessedOffset, processedTopic, readBackups } from '../resume/processed-offsets.ts'
import { findTopics } from '../topics.ts'
import { upgradeCommit } from '../released-state/formats.ts'

/** What is recorded about one partition. */
export interface PartitionOffsets {
  /** The last commit of a task, from its backup if the group no longer has it in full. */
  readonly last: (NewOffset & Partial<ProcessedOffset>) | undefined
  /** The offsets of the task with the number of the partition. */
  readonly task: TaskOffsets | undefined
  /** The offset that an operator has set since `last`. */
  readonly manual: number | undefined
  /** Whether the group's commit `isClaim`. Only then is `start` final. */
  readonly isClaimed: boolean
  /** Undefined if the partition has never been read. */
  readonly start: Start | undefined
  /** The offset that no task is behind. */
  readonly shown: number | undefined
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
  return { last, task, manual, isClaimed: commit !== undefined && isClaim(commit), start, shown }
}

/** Whether a commit is that of a task that reads all partitions. */
export function isClaim(commit: NewOffset): boolean {
  return !wasSetManually(commit) && readCommitMetadata(upgradeCommit(commit)).start !== undefined
}

function isAbridged(commit: NewOffset): boolean {
  return readCommitMetadata(commit).task?.offsets.length === 0
}

/** Reads what is recorded about the `size` partitions of an input. `isCurrent` leaves out a deleted topic's commits. */
export async function readTopicOffsets(
  client: Client,
  application: string,
  { topic, size, isCurrent }: { topic: string; size: number; isCurrent: (commit: NewOffset) => boolean },
): Promise<PartitionOffsets[]> {
  const byPartition = <C extends NewOffset>(all: readonly C[]): (C | undefined)[] => {
    const own = all.filter((commit) => commit.topic === topic && isCurrent(commit))
    return Array.from({ length: size }, (_, at) => own.find(({ partition }) => partition === at))
  }
  let commits = byPartition(await client.admin.groups.offsets(application))
  let backups: (ProcessedOffset | undefined)[] = []
  const isComplete = commits.every((own) => own && !wasSetManually(own) && !isAbridged(upgradeCommit(own)))
  if (!isComplete && (await findTopics(client, [processedTopic(application).name])).length > 0) {
    backups = byPartition(await readBackups(client, application))
    // Other tasks may have committed meanwhile. A backup newer than the group's offset would look like a rewind.
    commits = byPartition(await client.admin.groups.offsets(application))
  }
  return commits.map((commit, at) => describePartition(commit, backups[at]))
}

/** Reads the records of an input that some of its tasks have passed, and others may not have. */
export async function* readLag(
  client: Client,
  topic: string,
  partitions: readonly PartitionOffsets[],
): AsyncGenerator<readonly ConsumedRecord[]> {
  for (const [partition, own] of partitions.entries()) {
    const to = Math.max(...partitions.map(({ task }) => positionOf(task, partition, own) ?? 0))
    if (to <= (own.shown ?? 0)) continue
    const offset = Math.max(own.shown ?? 0, (await client.admin.offsets(topic, partition)).earliest)
    yield* client.consumer({ assign: [{ topic, partition, from: { offset }, to }], until: 'end' }).batches()
  }
}
