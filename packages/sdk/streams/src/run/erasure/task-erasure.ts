import type { Client, Format } from '@millrace/client'
import { changelogTopic } from '../../graph/topology.ts'
import { decodeKey, ErasedKeys } from '../../task/erased-keys.ts'
import { keyedStores } from '../../task/erasure.ts'
import type { TaskScope } from '../input/logs.ts'
import type { State } from '../state/state.ts'
import type { TaskLoop } from '../tasks/task-loop.ts'
import { decodeKeys, type DeletionRequest, encodeKeys, fromBase64, type Remains } from './erasure-log.ts'

interface ErasingTask extends TaskScope {
  readonly client: Client
  readonly loop: TaskLoop
  readonly state: State
}

/** A topic that has the keys. The task knows its records below `before`, which is 0 for an output. */
interface KeyedTopic extends Pick<Remains, 'topic' | 'before' | 'keySuffixBytes'> {
  readonly format: Format<unknown>
}

/**
 * Deletes the keys of a request from a task that processes no records, and commits. Returns what its topics still have
 * of them, or null if the task has to stop first.
 */
export async function eraseFromTask(task: ErasingTask, request: DeletionRequest): Promise<Remains[] | null> {
  const { subTopology, partition, loop } = task
  const names = new Set(request.nodes)
  const steps = subTopology.steps.filter(({ name, stores }) => names.has(name) && stores.length > 0)
  const keys = await resolveKeys(
    task,
    request,
    steps.flatMap(keyedStores).map((store) => store.keys.format),
  )
  for (const { name } of steps) if (!(await loop.erase(name, keys))) return null
  const topics = findKeyedTopics(task, names)
  for (const own of topics)
    if (own.before > 0 && !keys.encodesPrefixes(own.format, own.topic)) await search(task, own, keys)
  const remains: Remains[] = []
  for (const { format, ...own } of topics) {
    const found = await keys.encode(format, own.topic, { withGiven: partition === 0 })
    remains.push({ ...encodeKeys(found), ...own, partition })
  }
  return remains
}

/** Reads the keys of a request in the formats of the stores, and in those of the named inputs. */
async function resolveKeys(
  { topology }: ErasingTask,
  request: DeletionRequest,
  storeFormats: readonly Format<unknown>[],
): Promise<ErasedKeys> {
  const [given, named] = [decodeKeys(request), new Map(request.topics)]
  const sources = topology.parts.flatMap((part) => part.sources).filter(({ topic }) => named.has(topic))
  const keys = new ErasedKeys(given, [...storeFormats, ...sources.map(({ key }) => key)])
  for (const { topic, key: format } of sources)
    if (format.prepareDecode !== undefined)
      await keys.addEncoded(format, topic, [...given.keys, ...(named.get(topic) ?? []).map(fromBase64)])
  return keys
}

function findKeyedTopics(task: ErasingTask, names: ReadonlySet<string>): KeyedTopic[] {
  const { topology, subTopology, loop, state } = task
  const stores = subTopology.steps.filter(({ name }) => names.has(name)).flatMap(keyedStores)
  const topics = stores.map((store): KeyedTopic => {
    const topic = changelogTopic(topology.name, store)
    const before = state.position.changelogs[store.name] ?? 0
    return { topic, format: store.keys.format, before, keySuffixBytes: store.keys.suffixBytes }
  })
  for (const sink of topology.parts.flatMap(({ sinks }) => sinks)) {
    const { name, topic, role, key: format } = sink
    const position = loop.positions.find((own) => own.topic === topic)
    if (role === 'repartition' && names.has(`read ${topic}`) && position !== undefined)
      topics.push({ topic, format, before: position.offset, keySuffixBytes: 0 })
    if (role === 'topic' && names.has(name) && subTopology.sinks.includes(sink))
      topics.push({ topic, format, before: 0, keySuffixBytes: 0 })
  }
  return topics
}

/** Finds the erased keys in the task's partition of a topic, which can have some that the state no longer has. */
async function search(
  { client, partition }: ErasingTask,
  { topic, format, keySuffixBytes }: KeyedTopic,
  keys: ErasedKeys,
): Promise<void> {
  const options = {
    assign: [{ topic, partition }],
    until: 'end',
    committedOnly: false,
    onOutOfRange: 'earliest',
  } as const
  for await (const { key, headers } of client.consumer(options))
    if (key !== null)
      keys.matches(
        await decodeKey(key.subarray(0, key.length - keySuffixBytes), format, { topic, part: 'key', headers }),
      )
}
