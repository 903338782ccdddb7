// Releases before 0.5 did not record where a key's state is, so a `KeyFunction` must be proven: it may move neither a
// stored key, nor a record that some tasks have passed and others have not.
import type { Client, ConsumedRecord } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import type { KeyFunction, KeyGroup, Placement } from '../../graph/placement.ts'
import { changelogTopic } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { findTasks, keyEncoder, partitionBy } from '../partitions/key-encoder.ts'
import { findTopics } from '../topics.ts'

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
export async function explainingState(
  client: Client,
  given: readonly KeyFunction[],
  { application, group, source, members }: StateFacts,
): Promise<{ readonly candidates: KeyFunction[]; readonly exists: boolean }> {
  let left = await Promise.all(
    given.map(async (candidate) => ({ candidate, encode: await keyEncoder(source, candidate) })),
  )
  let exists = false
  // State is where the producers have put its keys, unless the tasks have read all partitions.
  const isAsProduced = members.every(({ before }) => before === undefined || before.isDeclared === true)
  for await (const stored of readStoredKeys(client, application, group)) {
    exists ||= stored.length > 0
    left = left.filter(({ candidate: { partitioner, partitions }, encode }) =>
      stored.every(({ key, task }) => {
        if (partitioner === 'custom' || task >= partitions) return isAsProduced && task < partitions
        return key === null || orNothing(() => partitionBy(partitioner, encode(key), partitions)).value === task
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

/** Returns the functions that give each of these records to the same task as `before` did. */
export async function keepingTasks(
  given: readonly KeyFunction[],
  { input, before }: { readonly input: SourceNode; readonly before: KeyFunction },
  records: readonly ConsumedRecord[],
): Promise<KeyFunction[]> {
  // The function that has decoded the keys so far may have had another format, so its tasks cannot be computed.
  if (typeof before.encoding === 'number' || before.encoding === 'decoded') return []
  const [tasks, ...found] = await Promise.all([before, ...given].map((own) => findTasks(input, own, records)))
  return given.filter((_, at) => found[at]?.join() === tasks?.join())
}
