import { MillraceError } from '@millrace/base'
import type { Client, SentRecord, TopicMetadata } from '@millrace/client'
import type { Placement } from '../../graph/placement.ts'
import { changelogTopic, type SubTopology, type Topology } from '../../graph/topology.ts'

/** The current topic ID and offsets of one of a task's input or changelog partitions. */
export interface Log {
  readonly topicId: string
  /** The number of partitions in the topic. */
  readonly partitionCount: number
  readonly earliest: number
  /** The last stable offset. */
  readonly stable: number
  readonly latest: number
}

/** The logs of a task, keyed by topic. */
export type Logs = ReadonlyMap<string, Log>

export interface TaskScope {
  readonly topology: Topology
  readonly subTopology: SubTopology
  readonly partition: number
  readonly placements?: { of(topic: string): Placement | undefined }
}

export function inputTopics({ sources }: SubTopology): string[] {
  return [...new Set(sources.map(({ topic }) => topic))]
}

/** The inputs and changelogs of a task. */
export function describeLogs(
  { admin }: Client,
  { topology, subTopology }: TaskScope,
): Promise<readonly TopicMetadata[]> {
  const changelogs = subTopology.stores.map((store) => changelogTopic(topology.name, store))
  return admin.describeTopics([...new Set([...inputTopics(subTopology), ...changelogs])])
}

/**
 * Fetches the current offsets of a task's input and changelog partitions. A topic is omitted if it has no partition
 * with the task's number, or if other tasks have all of its keys.
 */
export async function readLogs(client: Client, task: TaskScope): Promise<Logs> {
  const { partition } = task
  const topics = (await describeLogs(client, task)).filter(
    ({ name, partitions }) =>
      partition < Math.min(partitions.length, task.placements?.of(name)?.partitions ?? Infinity),
  )
  const read = async ({ name: topic, topicId, partitions }: TopicMetadata): Promise<[string, Log]> => {
    const range = await client.admin.offsets(topic, partition)
    const [stable] = await client.admin.partitionOffsets([{ topic, partition }], 'last-stable')
    if (typeof stable !== 'number') throw leaderless(topic, partition)
    return [topic, { topicId, partitionCount: partitions.length, stable, ...range }]
  }
  return new Map(await Promise.all(topics.map(read)))
}

/**
 * Throws a retriable error if a changelog has an open transaction. Restoring the state would stop at that transaction
 * and miss all later changes. A worker that runs without transactions cannot abort it, and so has to wait.
 */
export function checkNoTransaction({ topology, subTopology }: TaskScope, logs: Logs): void {
  for (const topic of subTopology.stores.map((store) => changelogTopic(topology.name, store))) {
    const { stable = 0, latest = 0 } = logs.get(topic) ?? {}
    if (stable < latest)
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The task waits for the open transaction at offset ${stable} of ${topic}.`,
        {
          retriable: true,
          fix: 'It continues when the brokers have aborted that transaction, after about a minute.',
        },
      )
  }
}

/**
 * Throws if records were written to a topic that has been recreated since the task started. Producers address topics by
 * name, so the task would otherwise continue with a changelog that lacks its state.
 */
export function checkSameTopics(
  client: Client,
  ids: Readonly<Record<string, string>>,
  sent: readonly SentRecord[],
): void {
  for (const [topic, id] of Object.entries(ids))
    if ((client.cachedMetadata(topic)?.topicId ?? id) !== id && sent.some((record) => record.topic === topic))
      throw new MillraceError('REQUEST_REFUSED', `The topic ${topic} was deleted and recreated while the task ran.`, {
        retriable: true,
        fix: 'The task restarts from its last commit, and checks whether it can continue.',
      })
}

export function leaderless(topic: string, partition: number): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `Partition ${partition} of topic ${topic} currently has no leader.`, {
    retriable: true,
    fix: 'Start the brokers that host it.',
  })
}
