import { join } from 'node:path'
import type { MillraceError } from '@millrace/base'
import type { ClientTimer } from '@millrace/client/internal'
import { removeAuxiliary, SUFFIX_SEPARATOR, State, type StateDeps, type StatePosition } from './state.ts'

/**
 * How long the local state of a task that has moved away is kept. If the task returns within this time, the state is
 * reused.
 */
const UNUSED_MS = 10 * 60_000
const POLL_INTERVAL_MS = 60_000
const LEFTOVER_MS = 24 * 3_600_000
/** Matches the name of the state to which a directory belongs: a task's, or a copy of the global tables. */
const OWNER = /^(global@\d+|[^@]+)/

interface UnusedState {
  readonly changes: number
  readonly unusedSince: number
}

/** Tracks the local state that no task or standby of this worker uses, and deletes it after a delay. */
export class StateCleaner {
  private readonly directory: string
  private readonly deps: StateDeps
  private readonly unused = new Map<string, UnusedState>()
  private readonly cleanupTimer: ClientTimer
  private deleting: Promise<void> = Promise.resolve()

  private constructor(deps: StateDeps, directory: string) {
    this.directory = directory
    this.deps = deps
    const cleanUp = (): void => {
      this.deleting = this.deleteOld()
    }
    this.cleanupTimer = deps.world.every(POLL_INTERVAL_MS, cleanUp).unref()
  }

  static async open(deps: StateDeps, directory: string): Promise<StateCleaner> {
    const copies = new StateCleaner(deps, directory)
    const names = await deps.world.disk.list(directory).catch(() => [])
    for (const task of names) {
      const path = join(directory, task)
      if (task.includes(SUFFIX_SEPARATOR))
        await deleteLeftover(deps, path).catch((error: unknown) =>
          deps.log.debug({ path, error }, 'cannot delete leftover state files'),
        )
      if (task.includes(SUFFIX_SEPARATOR)) continue
      const state = await State.find(deps, path).catch(() => null)
      if (state !== null) copies.release(task, state.changes)
      await state?.close()
    }
    return copies
  }

  /** For each task with unused local state, the number of changes applied to that state. */
  get changes(): Readonly<Record<string, number>> {
    return Object.fromEntries(Array.from(this.unused, ([task, { changes }]) => [task, changes]))
  }

  use(task: string): void {
    this.unused.delete(task)
  }

  release(task: string, changes: number): void {
    this.unused.set(task, { changes, unusedSince: this.deps.world.wallMs() })
  }

  /** Deletes the files that precede a purge, apart from those of a state that is in use. Its user purges that. */
  async purge(purgeId: string, isUsed: (name: string) => boolean): Promise<void> {
    const { deps, directory } = this
    const owners = (await deps.world.disk.list(directory)).map((name) => OWNER.exec(name)?.[0] ?? name)
    for (const name of new Set(owners))
      try {
        if (isUsed(name)) continue
        const path = join(directory, name)
        if (await deleteState(deps, path, (position) => position.purgeId !== purgeId)) this.unused.delete(name)
        await removeAuxiliary(deps.world, path)
      } catch (error) {
        // Another worker shares the directory.
        if ((error as MillraceError).code !== 'DIRECTORY_LOCKED') throw error
      }
  }

  async close(): Promise<void> {
    this.cleanupTimer.cancel()
    await this.deleting
  }

  private async deleteOld(): Promise<void> {
    for (const [task, { unusedSince }] of this.unused)
      if (this.deps.world.wallMs() - unusedSince > UNUSED_MS)
        await deleteUnused(this.deps, join(this.directory, task), UNUSED_MS).then(
          () => {
            this.unused.delete(task)
            this.deps.log.info({ task }, 'deleted the local state of a task that other workers own')
          },
          (error: unknown) => this.deps.log.debug({ task, error }, 'cannot delete unused local state'),
        )
  }
}

/**
 * Deletes an old directory: unused global table state, or the remains of an interrupted snapshot, download or deletion.
 * For a database, age alone is not enough, because writes do not update the directory's mtime. A database is therefore
 * deleted only if no process has it open.
 */
async function deleteLeftover(deps: StateDeps, path: string): Promise<void> {
  const { world } = deps
  const modifiedAt = await world.disk.modifiedAt(path).catch(() => Infinity)
  if (world.wallMs() - modifiedAt <= LEFTOVER_MS) return
  if (world.disk.hasDatabase(path)) await deleteUnused(deps, path, LEFTOVER_MS)
  else await world.disk.remove(path)
}

/** Deletes a state directory, unless another worker has it open or has updated it within `unusedMs`. */
async function deleteUnused(deps: StateDeps, path: string, unusedMs: number): Promise<void> {
  await deleteState(deps, path, ({ completeAt }) => deps.world.wallMs() - completeAt >= unusedMs)
}

/** Deletes a state if it is obsolete, and returns whether it is gone. Rejects while another worker has it open. */
async function deleteState(
  deps: StateDeps,
  path: string,
  isObsolete: (position: StatePosition) => boolean,
): Promise<boolean> {
  const { world } = deps
  const state = await State.find(deps, path)
  if (state === null) return true
  const isUsed = !isObsolete(state.position)
  const away = `${path}${SUFFIX_SEPARATOR}deleted-${world.uuid()}`
  try {
    // Rename while holding the database lock. A worker that opens the path afterwards starts with new state.
    if (!isUsed) await world.disk.rename(path, away)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error
    // Windows cannot rename a directory with open files, so close the state first. If another worker opens it in
    // between, the rename fails safely.
    await state.close()
    await world.disk.rename(path, away)
  } finally {
    await state.close()
  }
  await world.disk.remove(away)
  return !isUsed
}
