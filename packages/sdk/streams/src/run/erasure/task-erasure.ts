import type { Format } from '@millrace/client'
import { describe } from '../../graph/describe.ts'
import { ErasureScope } from '../../graph/erasure-scope.ts'
import { changelogTopic } from '../../graph/topology.ts'
import { ErasedKeys } from '../../task/erased-keys.ts'
import { keyedStores } from '../../task/erasure.ts'
import type { TaskScope } from '../input/logs.ts'
import type { State } from '../state/state.ts'
import type { TaskLoop } from '../tasks/task-loop.ts'
import { decodeKeys, type DeletionRequest, encodeKeys, type Remains } from './erasure-log.ts'

interface ErasingTask extends TaskScope {
  readonly loop: TaskLoop
  readonly state: State
}

/**
 * Deletes the keys of a request from a task that processes no records, and commits. Returns what its internal topics
 * still have of them, or null if the task has to stop first.
 */
export async function eraseFromTask(task: ErasingTask, request: DeletionRequest): Promise<Remains[] | null> {
  const { topology, subTopology, partition, loop, state } = task
  const scope = new ErasureScope(describe(topology), request)
  const names = new Set(scope.covered.filter((node) => scope.stageOf(node) === request.stage).map(({ name }) => name))
  const steps = subTopology.steps.filter(({ name, stores }) => names.has(name) && stores.length > 0)
  const stores = steps.flatMap(keyedStores)
  const keys = new ErasedKeys(
    decodeKeys(request),
    stores.map((store) => store.keys.format),
  )
  for (const { name } of steps) if (!(await loop.erase(name, keys))) return null
  const remains: Remains[] = []
  const add = async (topic: string, format: Format<unknown>, before = 0, keySuffixBytes = 0): Promise<void> => {
    const found = await keys.encode(format, topic, { withGiven: partition === 0 })
    remains.push({ ...encodeKeys(found), topic, partition, before, keySuffixBytes })
  }
  for (const store of stores) {
    const { format, suffixBytes } = store.keys
    await add(changelogTopic(topology.name, store), format, state.position.changelogs[store.name], suffixBytes)
  }
  for (const sink of topology.parts.flatMap(({ sinks }) => sinks)) {
    const position = loop.positions.find(({ topic }) => topic === sink.topic)
    if (sink.role === 'repartition' && names.has(`read ${sink.topic}`) && position !== undefined)
      await add(sink.topic, sink.key, position.offset)
  }
  return remains
}
