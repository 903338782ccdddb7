import { randomUUID } from 'node:crypto'
import { readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from '@millrace/base'
import { SUFFIX_SEPARATOR, State } from './state.ts'

/** A worker that returns soon gets its tasks back, and reuses their state. */
const UNUSED_MS = 10 * 60_000
const POLL_INTERVAL_MS = 60_000
const LEFTOVER_MS = 24 * 3_600_000

interface UnusedState {
  readonly changes: number
  readonly unusedSince: number
}

/** The local state that no task or standby of this worker uses. It is deleted after a delay. */
export class StateCleaner {
  private readonly directory: string
  private readonly log: Logger
  private readonly unused = new Map<string, UnusedState>()
  private readonly cleanupTimer: NodeJS.Timeout
  private deleting: Promise<void> = Promise.resolve()

  private constructor(directory: string, log: Logger) {
    this.directory = directory
    this.log = log
    const cleanUp = (): void => {
      this.deleting = this.deleteOld()
    }
    this.cleanupTimer = setInterval(cleanUp, POLL_INTERVAL_MS).unref()
  }

  static async open(directory: string, log: Logger): Promise<StateCleaner> {
    const copies = new StateCleaner(directory, log)
    const names = await readdir(directory).catch(() => [])
    for (const task of names) {
      const path = join(directory, task)
      if (task.includes(SUFFIX_SEPARATOR))
        await deleteLeftover(path).catch((error: unknown) =>
          log.debug({ path, error }, 'cannot delete leftover state files'),
        )
      if (task.includes(SUFFIX_SEPARATOR) || !State.exists(path)) continue
      const state = await State.open(path).catch(() => null)
      if (state !== null) copies.release(task, state.changes)
      await state?.close()
    }
    return copies
  }

  /** By task: how many changes its state has applied. */
  get changes(): Readonly<Record<string, number>> {
    return Object.fromEntries(Array.from(this.unused, ([task, { changes }]) => [task, changes]))
  }

  use(task: string): void {
    this.unused.delete(task)
  }

  release(task: string, changes: number): void {
    this.unused.set(task, { changes, unusedSince: Date.now() })
  }

  async close(): Promise<void> {
    clearInterval(this.cleanupTimer)
    await this.deleting
  }

  private async deleteOld(): Promise<void> {
    for (const [task, { unusedSince }] of this.unused)
      if (Date.now() - unusedSince > UNUSED_MS)
        await deleteUnused(join(this.directory, task), UNUSED_MS).then(
          () => {
            this.unused.delete(task)
            this.log.info({ task }, 'deleted the local state of a task that other workers own')
          },
          (error: unknown) => this.log.debug({ task, error }, 'cannot delete unused local state'),
        )
  }
}

/**
 * Global table state that no worker uses any more, or the remains of an interrupted snapshot, download or deletion. The mtime of a directory does not change
 * while a database writes into it, so a database is deleted only if no process has it open.
 */
async function deleteLeftover(path: string): Promise<void> {
  const { mtimeMs } = await stat(path).catch(() => ({ mtimeMs: Infinity }))
  if (Date.now() - mtimeMs <= LEFTOVER_MS) return
  if (State.exists(path)) await deleteUnused(path, LEFTOVER_MS)
  else await rm(path, { recursive: true, force: true })
}

/** Only state that no other worker has open, or has written since. */
async function deleteUnused(path: string, unusedMs: number): Promise<void> {
  if (!State.exists(path)) return
  const state = await State.open(path)
  const isUsed = Date.now() - state.position.completeAt < unusedMs
  const away = `${path}${SUFFIX_SEPARATOR}deleted-${randomUUID()}`
  try {
    // Done under the lock. A worker that opens the directory from now on starts with new state.
    if (!isUsed) await rename(path, away)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error
    // Windows cannot rename a directory with open files, so this also fails if a worker opens the state in between.
    await state.close()
    await rename(path, away)
  } finally {
    await state.close()
  }
  await rm(away, { recursive: true, force: true })
}
