import { join } from 'node:path'
import type { Client } from '@millrace/client'
import { changelogOf, type Part, type Topology } from '../graph/topology.ts'
import type { RunSettings } from './options.ts'
import { isRecent } from './restore.ts'
import { Snapshots } from './snapshots.ts'
import { State } from './state.ts'

export interface TaskStateParts {
  readonly client: Client
  readonly topology: Topology
  readonly settings: RunSettings
  readonly part: Part
  /** The name of the task. */
  readonly id: string
  readonly signal: AbortSignal
}

/** The state of a task on this machine, and its snapshots, if it has them. */
export interface TaskState extends AsyncDisposable {
  readonly state: State
  readonly snapshots: Snapshots | null
}

/** The state directory of an application. */
export function stateDirOf({ stateDir }: RunSettings, application: string): string {
  return join(stateDir, application)
}

/** Opens the state of a task. Without local state, it starts from the latest snapshot. */
export async function openTaskState(parts: TaskStateParts): Promise<TaskState> {
  const { topology, settings, id, signal, part } = parts
  const { log } = settings
  const hasSnapshots = settings.snapshots !== null && part.stores.length > 0
  const snapshots = hasSnapshots
    ? new Snapshots({ ...settings.snapshots, folder: `${topology.name}/${id}`, log, signal })
    : null
  const fill = async (path: string): Promise<void> => {
    if (snapshots === null) return
    const present = await changelogIds(parts)
    await snapshots.restore(path, (position) => isRecent(position, present))
  }
  const state = await State.open(join(stateDirOf(settings, topology.name), id), fill)
  return {
    state,
    snapshots,
    async [Symbol.asyncDispose]() {
      await snapshots?.close()
      await state.close()
    },
  }
}

async function changelogIds({ client, topology, part }: TaskStateParts): Promise<Record<string, string>> {
  const topics = new Set(part.stores.map((store) => changelogOf(topology.name, store)))
  const found = await client.admin.describeTopics([...topics])
  return Object.fromEntries(found.map(({ name, topicId }) => [name, topicId]))
}
