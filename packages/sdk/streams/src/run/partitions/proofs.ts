// A topic gets another `KeyFunction` only if that moves nothing: neither a stored key, nor a record that some tasks
// have passed and others have not. Both proofs read everything that they depend on.
import type { Client, ConsumedRecord } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import type { KeyFunction, KeyGroup, Placement } from '../../graph/placement.ts'
import { changelogTopic } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { findTopics } from '../topics.ts'
import { findTasks, KeyEncoder, partitionBy } from './key-encoder.ts'
import type { TopicOffsets } from './topic-offsets.ts'

/** An entry of a changelog. `key` is null for timers and subscriptions, which are not stored by the keys of records. */
interface StoredKey {
  readonly key: unknown
  readonly task: number
}

interface StateFacts {
  readonly application: string
  readonly group: KeyGroup
  /** The source whose format encodes the keys. */
  readonly source: SourceNode
  readonly members: readonly { readonly before: Placement | undefined }[]
}

/** Returns the functions that give every stored key to the task that has it, and whether there is any state. */
export async function keepingState(
  client: Client,
  given: readonly KeyFunction[],
  { application, group, source, members }: StateFacts,
): Promise<{ readonly candidates: KeyFunction[]; readonly exists: boolean }> {
  let left = await withEncoders(source, given)
  let exists = false
  // State is where the producers have put its keys, unless the tasks have read all partitions.
  const isAsProduced = members.every(({ before }) => before === undefined || before.isDeclared === true)
  for await (const stored of readStoredKeys(client, application, group)) {
    exists ||= stored.length > 0
    left = left.filter(({ candidate: { partitioner, partitions }, encoder }) =>
      stored.every(({ key, task }) => {
        if (partitioner === 'custom' || task >= partitions) return isAsProduced && task < partitions
        return key === null || orNothing(() => partitionBy(partitioner, encoder.ofKey(key), partitions)).value === task
      }),
    )
    if (left.length === 0) break
  }
  return { candidates: left.map(({ candidate }) => candidate), exists }
}

/** Reads the changelogs of a group's steps from beginning to end. */
export async function* readStoredKeys(
  client: Client,
  application: string,
  { steps }: KeyGroup,
): AsyncGenerator<StoredKey[]> {
  for (const { type, stores } of steps)
    for (const store of stores) {
      const [topic, { keys, writeOrder }] = [changelogTopic(application, store), store]
      const keyOf = ({ key }: ConsumedRecord): unknown =>
        type === 'answer' || writeOrder === 'around' || key === null
          ? null
          : orNothing(() => keys.recordKey(keys.decode(key, { topic, part: 'key' }))).value
      if ((await findTopics(client, [topic])).length === 0) continue
      for await (const records of client.consumer({ assign: [{ topic }], until: 'end' }).batches())
        yield records.flatMap((record) => (record.value === null ? [] : { key: keyOf(record), task: record.partition }))
    }
}

/** Returns the functions under which each record between the slowest and the fastest task keeps its task. */
export async function keepingProgress(
  client: Client,
  given: readonly KeyFunction[],
  {
    input,
    before,
    offsets,
  }: { readonly input: SourceNode; readonly before: KeyFunction; readonly offsets: TopicOffsets },
): Promise<KeyFunction[]> {
  let left = await withEncoders(input, given)
  // The function that has decoded the keys so far may have had another format, so its tasks cannot be computed.
  const [former] = await withEncoders(
    input,
    typeof before.encoding === 'number' || before.encoding === 'decoded' ? [] : [before],
  )
  for (const { partition, from, to } of offsets.spans(before.partitions)) {
    const { earliest } = await client.admin.offsets(input.topic, partition)
    const assign = [{ topic: input.topic, partition, from: { offset: Math.max(from, earliest) } }]
    for await (const batch of client.consumer({ assign, until: 'end' }).batches()) {
      const records = batch.filter(({ offset }) => offset < to)
      if (records.length === 0) break
      const tasks = former && (await findTasks(former.encoder, before, records))
      if (tasks === undefined || (input.partitioner !== undefined && tasks.some((task) => task !== partition)))
        return []
      const found = await Promise.all(left.map(({ encoder, candidate }) => findTasks(encoder, candidate, records)))
      left = left.filter((_, at) => found[at]?.join() === tasks.join())
    }
  }
  return left.map(({ candidate }) => candidate)
}

function withEncoders(
  source: SourceNode,
  candidates: readonly KeyFunction[],
): Promise<{ readonly candidate: KeyFunction; readonly encoder: KeyEncoder }[]> {
  return Promise.all(
    candidates.map(async (candidate) => ({ candidate, encoder: await KeyEncoder.load(source, candidate) })),
  )
}
