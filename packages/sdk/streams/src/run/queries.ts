import { setTimeout as sleep } from 'node:timers/promises'
import { durationLiteral, MillraceError } from '@millrace/base'
import type { Members } from './members.ts'
import type { KeyRange, State, StateEntry } from './state.ts'
import type { StorePlaces } from './store-places.ts'
import type { TaskRunner } from './task-runner.ts'
import { type ReadPage, WorkerStore } from './worker-store.ts'

export interface QueriesParts {
  readonly places: StorePlaces
  readonly members: Members
  /** The tasks of this worker, by name. */
  readonly runners: ReadonlyMap<string, TaskRunner>
  /** The state of the global tables; null until they are loaded. */
  readonly globals: () => State | null
  /** The address of this worker, if it has one. */
  readonly address: string
  /** How long a query waits for a task. */
  readonly timeoutMs: number
}

/** The error for a task that the worker at `place` owns. */
type Refusal = (store: string, place: string) => MillraceError

interface Reading {
  readonly store: string
  readonly task: string | null
  readonly elsewhere: Refusal
}

const TICK_MS = 20

/**
 * Finds the state for an interactive query, on this worker or another one. A query waits for a task that is starting here, or that is unassigned. It
 * never reads state that is still being restored. A null task stands for the global tables.
 */
export class Queries {
  private readonly parts: QueriesParts
  /** Shared by all queries that wait. */
  private tick: Promise<void> | null = null
  /** Once the worker has stopped: the error that stopped it, if any. */
  private end: { readonly cause: Error | undefined } | null = null

  constructor(parts: QueriesParts) {
    this.parts = parts
  }

  store<K, V>(name: string): WorkerStore<K, V> {
    const { places } = this.parts
    const { spec, part } = places.find(name)
    const reader =
      (task: string | null, elsewhere: Refusal): ReadPage =>
      (range) =>
        this.read({ store: name, task, elsewhere }, range)
    return new WorkerStore<K, V>(spec, {
      all: async () => {
        const tasks = part === null ? [null] : await this.ownTasks(name, places.tasksOf(part))
        return tasks.map((task) => reader(task, movedAway))
      },
      of: async (key) => reader(await places.taskOf(name, key), keyElsewhere),
    })
  }

  async locate(store: string, key: unknown): Promise<string | null> {
    const { places, members, address } = this.parts
    if (address === '')
      throw new MillraceError('CONFIG_INVALID', 'The workers have no address configured.', {
        fix: "Pass each worker its own URL, as in app.run({ address: 'http://10.0.0.5:8080' }).",
      })
    const task = await places.taskOf(store, key)
    if (task === null) return address
    for await (const _ of this.attempts()) if (members.addressOf(task) !== null) break
    return members.addressOf(task)
  }

  /** The worker is stopping, so no further task will start. */
  close(cause?: Error): void {
    this.end ??= { cause }
  }

  /** The subset of these tasks that this worker owns, once all of them are running. */
  private async ownTasks(store: string, tasks: readonly string[]): Promise<readonly string[]> {
    const { members } = this.parts
    // A worker that was closed has handed its tasks over.
    if (this.end !== null && this.end.cause === undefined) return []
    let starting: string | null = null
    for await (const _ of this.attempts()) {
      // While it is out of its group, the worker may get any of them back.
      const own = tasks.filter((task) => !members.isJoined || members.isOwn(task))
      starting = own.find((task) => this.stateOf(task) === null) ?? null
      if (starting === null) return own
    }
    throw this.unavailable(store, starting)
  }

  /** Each page looks up the state again, because a restarted task has a new instance. */
  private async read({ store, task, elsewhere }: Reading, range: KeyRange): Promise<readonly StateEntry[]> {
    const { members } = this.parts
    for await (const _ of this.attempts()) {
      const state = this.stateOf(task)
      try {
        if (state !== null) return await state.entries(store, range)
      } catch (error) {
        if (state?.isOpen === true) throw error
      }
      const address = task === null || members.isOwn(task) ? null : members.addressOf(task)
      if (address !== null) throw elsewhere(store, address === '' ? 'another worker' : address)
    }
    throw this.unavailable(store, task)
  }

  /** Yields at once, and then after each tick, until the timeout or until the worker stops. A delayed tick counts once, so a stall does not use up the timeout. */
  private async *attempts(): AsyncGenerator<void, void> {
    for (let waitedMs = 0; this.end === null; waitedMs += TICK_MS) {
      yield
      if (waitedMs >= this.parts.timeoutMs) return
      await (this.tick ??= sleep(TICK_MS).then(() => void (this.tick = null)))
    }
  }

  private stateOf(task: string | null): State | null {
    const { globals, runners } = this.parts
    return task === null ? globals() : (runners.get(task)?.running?.state ?? null)
  }

  private unavailable(store: string, task: string | null): MillraceError {
    if (this.end !== null) {
      const { cause } = this.end
      const why = cause === undefined ? 'was closed.' : `has stopped: ${cause.message}`
      return new MillraceError('REQUEST_REFUSED', `The store ${store} cannot be read, because the worker ${why}`, {
        cause,
        retriable: true,
        fix: 'Query another worker.',
      })
    }
    const waited = `The query has waited for ${durationLiteral(this.parts.timeoutMs)}`
    const message = `The task ${task ?? 'of the global tables'} with keys of ${store} is starting. ${waited}; ${this.delayOf(task)}`
    return new MillraceError('REQUEST_REFUSED', message, {
      retriable: true,
      fix: 'Retry later, or increase queryTimeout in app.run.',
    })
  }

  private delayOf(task: string | null): string {
    const { runners, members } = this.parts
    if (!members.isJoined) return 'this worker has lost contact with its group.'
    const status = task === null ? undefined : runners.get(task)?.status
    if (status === undefined) return 'the workers are still rebalancing.'
    if (status.state === 'restoring') return `the task has ${status.recordsToRestore} records left to restore.`
    return status.error === null ? 'the task is not running yet.' : `its last attempt failed: ${status.error.message}`
  }
}

function keyElsewhere(store: string, place: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `The key is in a partition of ${store} that ${place} owns.`, {
    fix: 'Find the owner with `worker.locate`, and query that worker.',
  })
}

function movedAway(store: string, place: string): MillraceError {
  return new MillraceError(
    'REQUEST_REFUSED',
    `A partition of ${store} moved to ${place} while its entries were being read.`,
    {
      retriable: true,
      fix: 'Read the entries again.',
    },
  )
}
