import type { Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import { subTopologyName } from '../../graph/topology.ts'
import type { Member } from '../assignment/placement.ts'
import type { Versions } from './stored-topology.ts'

export interface RemovedTasksDeps extends Versions {
  readonly client: Client
  readonly settings: { readonly log: Logger }
}

/**
 * Aborts the open transactions of tasks that only other application versions have. If the worker of such a task
 * crashes, no next owner may fence it, and its transaction would block the readers of its topics until it times out.
 */
export class RemovedTasks {
  private readonly deps: RemovedTasksDeps
  /** The names of the sub-topologies that this version lacks. */
  private readonly names: Set<string>
  private sweep = new AbortController()

  constructor(deps: RemovedTasksDeps) {
    this.deps = deps
    this.names = new Set([...Object.values(deps.history.readers), ...Object.values(deps.history.formerReaders)])
  }

  /** Called when the group has assigned the tasks. Those that have an owner are left to it. */
  assigned(members: readonly Member[]): void {
    const { topology, settings } = this.deps
    for (const { tasksOf = {} } of members) for (const name of Object.keys(tasksOf)) this.names.add(name)
    for (const subTopology of topology.parts) this.names.delete(subTopologyName(subTopology))
    if (this.names.size === 0) return
    this.sweep.abort()
    const { signal } = (this.sweep = new AbortController())
    this.fence(new Set(members.flatMap(({ tasks }) => tasks)), signal).catch((error: unknown) => {
      if (signal.aborted) return
      settings.log.warn({ error }, 'cannot abort the transactions of removed tasks, so any open ones have to time out')
    })
  }

  close(): void {
    this.sweep.abort()
  }

  private async fence(owned: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { transactions } = this.deps.client.admin
    const prefix = `${this.deps.topology.name}-`
    const isAbandoned = (task: string): boolean =>
      this.names.has(/^(.+)-\d+$/.exec(task)?.[1] ?? '') && !owned.has(task)
    const abandoned = (await transactions.list({ states: ['Ongoing'], signal }))
      .map(({ transactionalId }) => transactionalId)
      .filter((id) => id.startsWith(prefix) && isAbandoned(id.slice(prefix.length)))
    if (abandoned.length > 0) await transactions.fenceProducers(abandoned, { signal })
  }
}
