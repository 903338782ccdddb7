import { join } from 'node:path'
import type { Client } from '@millrace/client'
import type { WorkerErasures } from '../erasure/worker-erasures.ts'
import { restoreCounts, predatesRestore } from '../resume/restore-counts.ts'
import { describeLogs, inputTopics, type TaskScope } from '../input/logs.ts'
import type { RunSettings } from '../options.ts'
import { isTooOld } from './restore.ts'
import { Snapshots } from './snapshots.ts'
import { State, type StatePosition } from './state.ts'
import type { World } from '../world.ts'

export interface TaskStateDeps extends TaskScope {
  readonly world: World
  readonly client: Client
  readonly settings: RunSettings
  readonly erasures: Pick<WorkerErasures, 'purgeId'>
  readonly id: string
  readonly signal: AbortSignal
}

/** A task's local state, and its snapshots if they are enabled. */
export interface TaskState extends AsyncDisposable {
  readonly state: State
  readonly snapshots: Snapshots | null
}

export function resolveStateDir({ stateDir }: RunSettings, application: string): string {
  return join(stateDir, application)
}

/**
 * Opens the state of a task. If the local state is missing or predates a cluster restore, the latest snapshot is used.
 */
export async function openTaskState(deps: TaskStateDeps): Promise<TaskState> {
  const { world, topology, settings, id, signal, subTopology } = deps
  const { log } = settings
  const hasSnapshots = settings.snapshots !== null && subTopology.stores.length > 0
  const snapshots = hasSnapshots
    ? new Snapshots({ ...settings.snapshots, world, directory: `${topology.name}/${id}`, log, signal })
    : null
  const topics = await describeLogs(deps.client, deps)
  const restores = restoreCounts(topics)
  const changelogs = topics.filter(({ name }) => !inputTopics(subTopology).includes(name))
  // A snapshot is usable only if the changelogs still have all changes made after it.
  const isUsable = (position: StatePosition): boolean =>
    changelogs.every(({ name, topicId }) => (position.topicIds[name] ?? topicId) === topicId) &&
    !isTooOld(position.completeAt, world.wallMs()) &&
    !predatesRestore(position, restores)
  const open = (): Promise<State> =>
    State.open({ world, log }, join(resolveStateDir(settings, topology.name), id), async (path) =>
      snapshots?.restore(path, isUsable),
    )
  let state = await open()
  if (predatesRestore(state.position, restores)) {
    log.warn({ task: id }, 'the cluster was restored from a backup, so the local state is rebuilt')
    await state.discard()
    state = await open()
  }
  // An empty state is purged at no cost, and then gets only what the erasure has left in its changelogs.
  if (state.position.completeAt === 0)
    await state.purge(deps.erasures.purgeId).catch(async (error: unknown) => {
      await state.close()
      throw error
    })
  // The restore counts are persisted with the next write.
  state.position = { ...state.position, restores }
  return {
    state,
    snapshots,
    async [Symbol.asyncDispose]() {
      await snapshots?.close()
      await state.close()
    },
  }
}
