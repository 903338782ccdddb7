import { isAuthorizationError } from '@millrace/client'
import type { ClientTimer } from '@millrace/client/internal'
import type { Members } from '../assignment/members.ts'
import { coalesce } from '../coalesce.ts'
import { deleteOtherSnapshots, type Snapshots } from '../state/snapshots.ts'
import type { State } from '../state/state.ts'
import type { StateCleaner } from '../state/state-cleaner.ts'
import type { TaskDeps } from '../tasks/task-deps.ts'
import { taskIds } from '../topics.ts'
import { type DeletionRequest, type Entry, ErasureLog, type Remains, type Report } from './erasure-log.ts'

const POLL_MS = 2_000
/** How long a worker that may not read the erasure topic waits until it asks again. */
const DENIED_MS = 60_000

/** The parts of a worker that have files. */
export interface ErasableWorker {
  readonly runners: ReadonlyMap<string, ErasableTask>
  readonly stopping: { readonly size: number }
  readonly standbys: {
    readonly all: readonly { readonly id: string; readonly purgeId: string | undefined }[]
    readonly isStopping: boolean
  }
  readonly globals: { purge(purgeId: string): Promise<boolean> }
  readonly copies: StateCleaner
  readonly members: Pick<Members, 'id'>
}

/** A task applies requests and purges when it starts. */
interface ErasableTask {
  readonly running: { readonly state: State; readonly snapshots: Snapshots | null } | null
  restart(): Promise<void>
}

type Deps = Pick<TaskDeps, 'world' | 'client' | 'topology' | 'counts' | 'settings'> & { readonly version: number }

/** Follows the erasure topic for a worker, and reports what the worker and its tasks have done. */
export class WorkerErasures {
  /** Reads the topic. The result is no older than the call. */
  readonly refresh: () => Promise<void> = coalesce(() => this.read())
  private readonly deps: Deps
  private readonly log: ErasureLog
  private readonly closing = new AbortController()
  private timer: ClientTimer | null = null
  private polling: Promise<void> | null = null
  private deniedAt = -Infinity
  private purgedAsOf: string | undefined

  constructor(deps: Deps) {
    this.deps = deps
    this.log = new ErasureLog(deps.client, deps.topology.name)
  }

  get purgeId(): string | undefined {
    return this.log.purgeId
  }

  /** The requests that a task has yet to apply. */
  pending(task: string): (readonly [id: string, request: DeletionRequest])[] {
    return this.log.requests.flatMap(([id, request]) =>
      request.kind === 'deletion' && !this.log.reports(id).has(task) ? [[id, request] as const] : [],
    )
  }

  async reportDeletion(id: string, task: string, remains: readonly Remains[]): Promise<void> {
    const entries = remains.map((own): Entry => [[id, task, own.topic], own])
    if (entries.length > 0) await this.log.write(entries)
    await this.log.write([[[id, task], this.createReport([task])]])
    await this.refresh()
  }

  watch(worker: ErasableWorker): void {
    const { world, settings } = this.deps
    const failed = (error: unknown): void => {
      if (!this.closing.signal.aborted) settings.log.warn({ error }, 'cannot check for erasures')
    }
    const poll = (): void => {
      this.polling ??= this.poll(worker)
        .catch(failed)
        .finally(() => (this.polling = null))
    }
    if (!this.closing.signal.aborted) this.timer = world.every(POLL_MS, poll).unref()
  }

  async close(): Promise<void> {
    this.timer?.cancel()
    this.closing.abort()
    await this.polling
  }

  private async read(): Promise<void> {
    const { world } = this.deps
    if (world.now() - this.deniedAt < DENIED_MS) return
    await this.log.refresh(this.closing.signal).catch((error: unknown) => {
      // An erasure then waits for this worker, and names the topic.
      if (!isAuthorizationError(error)) throw error
      this.deniedAt = world.now()
    })
  }

  private async poll(worker: ErasableWorker): Promise<void> {
    await this.refresh()
    const { purgeId, requests } = this.log
    for (const [id, task] of worker.runners) {
      const isPurged = purgeId === undefined || task.running?.state.position.purgeId === purgeId
      if (task.running !== null && (!isPurged || this.pending(id).length > 0)) void task.restart()
    }
    const member = worker.members.id
    if (purgeId === undefined || member === null) return
    const tasks = [...worker.runners.keys()]
    // A worker reports again if it has taken over tasks from one that has left without a report.
    const isReported = (report: Report | undefined): boolean =>
      report !== undefined && tasks.every((task) => report.tasks.includes(task))
    const due = requests.filter(([id, { kind }]) => kind === 'purge' && !isReported(this.log.reports(id).get(member)))
    if ((purgeId === this.purgedAsOf && due.length === 0) || !(await purgeWorker(worker, purgeId))) return
    this.purgedAsOf = purgeId
    if (due.length === 0) return
    await this.deleteOtherSnapshots()
    const report = this.createReport(tasks.filter((task) => worker.runners.has(task)))
    await this.log.write(due.map(([id]): Entry => [[id, member], report]))
  }

  /** Deletes the snapshots that no task of this version would replace. */
  private async deleteOtherSnapshots(): Promise<void> {
    const { topology, counts, settings } = this.deps
    const tasks = topology.parts.flatMap((part) => (part.stores.length > 0 ? taskIds(part, counts) : []))
    if (settings.snapshots !== null) await deleteOtherSnapshots(settings.snapshots.storage, topology.name, tasks)
  }

  private createReport(tasks: readonly string[]): Report {
    const { topology, counts, version, settings } = this.deps
    const sinks = topology.parts.flatMap((part) => part.sinks)
    return {
      version,
      taskCount: topology.parts.flatMap((part) => taskIds(part, counts)).length,
      tasks,
      deadLetterTopic: settings.deadLetterTopic,
      withoutTombstones: sinks.filter(({ tombstones }) => tombstones === 'skip').map(({ topic }) => topic),
    }
  }
}

/** Purges what no task uses. Returns whether all files of the worker are as of this purge. */
export async function purgeWorker(
  { runners, stopping, standbys, globals, copies }: ErasableWorker,
  purgeId: string,
): Promise<boolean> {
  const isPurged = ({ running }: ErasableTask): boolean =>
    running?.state.position.purgeId === purgeId && (running.snapshots === null || running.snapshots.purgeId === purgeId)
  const areUsersPurged = (): boolean =>
    stopping.size === 0 &&
    !standbys.isStopping &&
    runners.values().every(isPurged) &&
    standbys.all.every((own) => own.purgeId === purgeId)
  if (!(await globals.purge(purgeId)) || !areUsersPurged()) return false
  await copies.purge(purgeId, (name) => runners.has(name) || standbys.all.some(({ id }) => id === name))
  // A task may have started meanwhile, with files that were skipped for that reason.
  return areUsersPurged()
}
