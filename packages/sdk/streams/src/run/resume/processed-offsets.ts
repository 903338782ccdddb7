import { MillraceError } from '@millrace/base'
import type { Client, NewOffset, NewTopic } from '@millrace/client'
import { ANY_TIME } from '../../graph/describe.ts'
import { inputTopics, leaderless, type TaskScope } from '../input/logs.ts'
import type { CommitRecord } from '../commit/outputs.ts'

/**
 * A backup of a committed offset, kept for inputs that are merged or feed a state store. It survives a reset of the
 * group's offsets.
 */
export interface ProcessedOffset extends NewOffset {
  /**
   * The topic IDs of the changelogs that contain the effects of all input records before this offset. If a changelog is
   * recreated, it gets a new ID, and this offset no longer says anything about its content.
   */
  readonly states: readonly string[]
}

/**
 * Describes the compacted topic that holds the backups of the committed offsets (see `ProcessedOffset`). A task may
 * have to read the whole topic, so small segments are used to let compaction start early.
 */
export function processedTopic(application: string): NewTopic {
  const configs = { 'cleanup.policy': 'compact', 'segment.bytes': String(8 * 1024 * 1024), ...ANY_TIME }
  return { name: `${application}-topology-offsets`, partitions: 1, configs }
}

export function processedRecord(application: string, offset: ProcessedOffset, timestamp: number): CommitRecord {
  const [key, value] = [Buffer.from(`${offset.topic}-${offset.partition}`), Buffer.from(JSON.stringify(offset))]
  return { topic: processedTopic(application).name, partition: 0, key, value, timestamp }
}

/**
 * Reads the backups of a task's committed offsets, keyed by input topic. All tasks write their backups to one
 * partition, so another task's open transaction can block the reading of this task's latest backup. The function then
 * rejects with a retriable error.
 */
export async function readProcessed(client: Client, task: TaskScope): Promise<Map<string, ProcessedOffset>> {
  const topic = processedTopic(task.topology.name).name
  const keys = inputTopics(task.subTopology).map((input) => `${input}-${task.partition}`)
  const isOwn = (key: Uint8Array | null): boolean => key !== null && keys.includes(Buffer.from(key).toString())
  const [stable] = await client.admin.partitionOffsets([{ topic, partition: 0 }], 'last-stable')
  if (typeof stable !== 'number') throw leaderless(topic, 0)
  const assign = [{ topic, partition: 0, from: { offset: stable } }]
  const hidden = `Cannot read the last commit of the task from ${topic}: a transaction at offset ${stable} is still open.`
  for await (const { key } of client.consumer({ assign, until: 'end', committedOnly: false }))
    if (isOwn(key))
      throw new MillraceError('REQUEST_REFUSED', hidden, { retriable: true, fix: 'The task retries automatically.' })
  const own = (await readBackups(client, task.topology.name)).filter((last) =>
    keys.includes(`${last.topic}-${last.partition}`),
  )
  return new Map(own.map((last) => [last.topic, last]))
}

/** Reads the last visible backup of each input partition. */
export async function readBackups(client: Client, application: string): Promise<ProcessedOffset[]> {
  const found = new Map<string, Uint8Array | null>()
  const { name: topic } = processedTopic(application)
  for await (const { key, value } of client.consumer({ assign: [{ topic }], until: 'end' }))
    if (key !== null) found.set(Buffer.from(key).toString(), value)
  return [...found.values()].flatMap((value) => decode(value) ?? [])
}

function decode(value: Uint8Array | null): ProcessedOffset | null {
  return value && (JSON.parse(Buffer.from(value).toString()) as ProcessedOffset)
}
