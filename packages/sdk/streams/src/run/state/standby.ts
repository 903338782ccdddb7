import { sleep } from '@millrace/client/internal'
import { resolveStartOffsets } from '../resume/changelog-start-offsets.ts'
import { readLogs } from '../input/logs.ts'
import { committedState } from '../resume/progress.ts'
import { restore } from './restore.ts'
import type { StateCleaner } from './state-cleaner.ts'
import type { State } from './state.ts'
import { openTaskState, type TaskStateDeps } from './task-state.ts'

export interface StandbyDeps extends Omit<TaskStateDeps, 'signal'> {
  /** Called once the standby has caught up with the changelogs. */
  readonly completed: () => void
}

/** How often a standby polls its changelogs for new records. */
const INTERVAL_MS = 2_000
const RETRY_MS = 1_000

/**
 * A standby replica: a local copy of the state of a task that runs on another worker. It is kept up to date by reading
 * the task's changelogs.
 */
export class Standby {
  /** How many changelog records the standby lags behind. */
  recordsToRestore = 0
  /** How many changes the standby has applied. */
  changes = 0
  /** The ID of the last purge of its state. */
  purgeId: string | undefined
  readonly id: string
  private readonly deps: StandbyDeps
  private readonly ending = new AbortController()
  private readonly ended: Promise<void>

  constructor(deps: StandbyDeps) {
    this.deps = deps
    this.id = deps.id
    this.ended = this.run()
  }

  /** Stops the standby. Never rejects. */
  stop(): Promise<void> {
    this.ending.abort()
    return this.ended
  }

  private async run(): Promise<void> {
    const { signal } = this.ending
    while (!signal.aborted)
      try {
        await this.follow()
      } catch (error) {
        if (signal.aborted) return
        this.deps.settings.log.warn({ task: this.id, error }, 'cannot update the standby replica')
        await this.pause(RETRY_MS)
      }
  }

  private async follow(): Promise<void> {
    const { signal } = this.ending
    await using opened = await openTaskState({ ...this.deps, signal })
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const { purgeId } = this.deps.erasures
      await this.catchUp(opened.state)
      await opened.state.purge(purgeId, signal)
      this.purgeId = purgeId
      if (isFirst) this.deps.completed()
      await this.pause(INTERVAL_MS)
    }
  }

  private async catchUp(state: State): Promise<void> {
    const { world, client, topology, subTopology, partition, settings } = this.deps
    const committed = await client.admin.groups.offsets(topology.name)
    const task = { world, client, topology, subTopology, partition, state, logs: await readLogs(client, this.deps) }
    await restore({
      ...task,
      storeStarts: resolveStartOffsets({
        ...task,
        position: state.position,
        ...committedState(subTopology, partition, committed),
      }),
      // Read a table's source topic only up to the committed offset. If the task moves to this worker, it resumes at
      // that offset, and the table must not already contain later records.
      offsets: new Map(
        committed.filter((commit) => commit.partition === partition).map(({ topic, offset }) => [topic, offset]),
      ),
      isTransactional: settings.guarantee === 'exactlyOnce',
      signal: this.ending.signal,
      progress: (left) => {
        this.recordsToRestore = left
        this.changes = state.changes
      },
    })
  }

  private pause(ms: number): Promise<void> {
    return sleep(this.deps.world, ms, this.ending.signal)
  }
}

export interface StandbysDeps {
  readonly copies: StateCleaner
  readonly create: (task: string) => Standby
}

/** The standby replicas on this worker. */
export class Standbys {
  private readonly deps: StandbysDeps
  private readonly running = new Map<string, Standby>()
  private readonly ending = new Map<string, Promise<void>>()

  constructor(deps: StandbysDeps) {
    this.deps = deps
  }

  get all(): readonly Standby[] {
    return [...this.running.values()]
  }

  /** Whether a standby that has been ended still has its state open. */
  get isStopping(): boolean {
    return this.ending.size > 0
  }

  /** Keeps standbys of exactly these tasks from now on. */
  assign(wanted: ReadonlySet<string>): void {
    for (const task of this.running.keys()) if (!wanted.has(task)) void this.end(task)
    for (const task of wanted) {
      if (this.running.has(task)) continue
      this.deps.copies.use(task)
      this.running.set(task, this.deps.create(task))
    }
  }

  /** Stops a standby, for example because the task starts here. The state stays on disk. */
  end(task: string): Promise<void> {
    const standby = this.running.get(task)
    if (standby === undefined) return this.ending.get(task) ?? Promise.resolve()
    this.running.delete(task)
    this.deps.copies.release(task, standby.changes)
    const ended = standby.stop().then(() => {
      if (this.ending.get(task) === ended) this.ending.delete(task)
    })
    this.ending.set(task, ended)
    return ended
  }

  async close(): Promise<void> {
    this.assign(new Set())
    await Promise.all(this.ending.values())
  }
}
