import { copyFile, mkdir, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ACCEPT_DAMAGED_LOG } from '@millrace/base'
import type { Done, HardState, Logger, RaftStore, RaftStoreFactory, Timers } from '@millrace/base'
import { callbackify } from '../callbackify.ts'
import { LevelLog, LogDamaged, STATE_KEY } from './level-log.ts'
import { LevelStore } from './level-store.ts'
import type { OpenedStore } from './level-store.ts'
import { LogExtent } from './log-extent.ts'
import { QuorumStateFile, readQuorumState, rename, syncDirectory } from './quorum-state.ts'
import { encodeState, sameState } from './stored-state.ts'
import type { StoredState } from './stored-state.ts'
import { DIRECTORY_MODE } from '../disk/file-modes.ts'

/** This many damaged logs are kept for inspection; older ones are deleted. */
const DAMAGED_LOGS_KEPT = 3

/** What a {@link LevelStoreFactory} needs: timers to batch writes, and a logger. */
export interface LevelStoreOptions {
  readonly timers: Timers
  readonly log: Logger
}

/**
 * Opens Raft stores in LevelDB. A store's directory holds the file `quorum-state` and the current log,
 * `log-<generation>`. Damaged files are kept for inspection as `damaged-<generation>` and
 * `quorum-state.damaged-<generation>`.
 *
 * `open` reads the whole log and compares it with `quorum-state`. If the log is damaged, `open` starts an empty log
 * with the next generation number and writes a new `quorum-state`. The new state keeps the highest known term and vote,
 * and marks the store as damaged until the node writes `healed`. An operator can go back to the damaged log by creating
 * the file {@link ACCEPT_DAMAGED_LOG}.
 *
 * On an environment error (no permission, full disk, locked by another process), `open` fails and changes nothing.
 */
export class LevelStoreFactory implements RaftStoreFactory {
  private readonly options: LevelStoreOptions

  constructor(options: LevelStoreOptions) {
    this.options = options
  }

  open(path: string, done: Done<RaftStore>): void {
    callbackify(new StoreOpener(path, this.options).run(), path, done)
  }
}

class StoreOpener {
  private readonly path: string
  private readonly quorumPath: string
  private readonly options: LevelStoreOptions

  constructor(path: string, options: LevelStoreOptions) {
    this.path = path
    this.quorumPath = join(path, 'quorum-state')
    this.options = options
  }

  async run(): Promise<RaftStore> {
    await mkdir(this.path, { recursive: true, mode: DIRECTORY_MODE })
    await syncDirectory(dirname(this.path))
    if ((await readdir(this.path)).includes(ACCEPT_DAMAGED_LOG)) await this.acceptDamaged()
    const recorded = await readQuorumState(this.quorumPath)
    if (recorded !== 'missing' && recorded !== 'corrupt') return this.openLog(recorded)
    const last = await this.lastState()
    if (recorded === 'missing' && (await this.isUnfinished(last))) return this.begin(blank(1, null, null))
    return this.replaceDamaged(`quorum-state is ${recorded}`, last?.hardState ?? null)
  }

  /**
   * Goes back to the damaged log at the operator's request, provided that the log is consistent with its own stored
   * state. The operator's marker file is then deleted, so that the request applies only once.
   */
  private async acceptDamaged(): Promise<void> {
    const { path, options } = this
    try {
      for (const generation of (await this.numbered(/^(?:log|damaged)-(\d+)$/)).toReversed())
        if (await this.reinstate(generation)) break
    } catch (error) {
      if (!(error instanceof LogDamaged)) throw error
      options.log.error(
        { path, reason: error.message },
        'cannot accept the damaged metadata log, because it cannot be read: restore another backup',
      )
    }
    await rm(join(path, ACCEPT_DAMAGED_LOG))
    await syncDirectory(path)
  }

  /**
   * Makes the log of this generation current again, keeping the highest known term and vote. Returns false if this log
   * is itself just the replacement for an earlier damaged log. The caller then tries the previous generation.
   */
  private async reinstate(generation: number): Promise<boolean> {
    const isRenamed = !(await this.generations()).includes(generation)
    const from = isRenamed ? join(this.path, `damaged-${generation}`) : this.logPath(generation)
    const recorded = await readQuorumState(this.quorumPath)
    const log = await LevelLog.open(from, false)
    let state: StoredState
    try {
      state = await log.state()
      if (state.damage !== null) return false
      await log.extent(state)
      if (typeof recorded !== 'string' && isLater(recorded.hardState, state.hardState))
        state = { ...state, hardState: recorded.hardState }
      await log.batch([{ type: 'put', key: STATE_KEY, value: encodeState(state) }])
    } finally {
      await log.close()
    }
    if (isRenamed) await rename(from, this.logPath(generation))
    await (await QuorumStateFile.create(this.quorumPath, state)).close()
    const fields = { path: this.path, lastIndex: state.lastIndex, lastTerm: state.lastTerm }
    this.options.log.warn(fields, "the damaged metadata log is used as is, at the operator's request")
    return true
  }

  /** Whether nothing was ever written to this store: the directory is empty, or a crash interrupted its creation. */
  private async isUnfinished(last: StoredState | null): Promise<boolean> {
    if ((await this.numbered(/^(?:log|damaged)-(\d+)$/)).length === 0) return true
    return last !== null && last.generation === 1 && last.sequence === 0
  }

  /** Reads the state from the newest log, as a fallback when `quorum-state` is unreadable. */
  private async lastState(): Promise<StoredState | null> {
    const generation = (await this.generations()).at(-1)
    if (generation === undefined) return null
    try {
      const log = await LevelLog.open(this.logPath(generation), false)
      try {
        return await log.state()
      } finally {
        await log.close()
      }
    } catch (error) {
      if (error instanceof LogDamaged) return null
      throw error
    }
  }

  private async openLog(recorded: StoredState): Promise<RaftStore> {
    let log: LevelLog | null = null
    let file: QuorumStateFile | null = null
    let hardState = recorded.hardState
    try {
      log = await LevelLog.open(this.logPath(recorded.generation), false)
      const state = await log.state()
      if ((state.hardState?.term ?? -1) >= (hardState?.term ?? -1)) hardState = state.hardState
      checkAgainst(recorded, state)
      const extent = await log.extent(state)
      file = await QuorumStateFile.open(this.quorumPath)
      await file.write(state)
      await this.renameOldLogs(state.generation)
      return new LevelStore(this.opened(log, file, state, extent))
    } catch (error) {
      await log?.close()
      await file?.close()
      if (!(error instanceof LogDamaged)) throw error
      return this.replaceDamaged(error.message, hardState)
    }
  }

  /**
   * Replaces a damaged log with an empty log of the next generation. `quorum-state` is rewritten last, so that if the
   * node crashes midway, the next startup detects the damage again.
   */
  private async replaceDamaged(reason: string, hardState: HardState | null): Promise<RaftStore> {
    const generation = (await this.numbered(/^(?:log|damaged|quorum-state\.damaged)-(\d+)$/)).at(-1) ?? 0
    const term = hardState?.term ?? null
    const kept = (await this.generations()).at(-1) ?? generation
    const event = `the metadata log is damaged; it is kept as damaged-${kept}, and a new log begins empty`
    this.options.log.error({ path: this.path, reason, generation, term }, event)
    await copyIfExists(this.quorumPath, `${this.quorumPath}.damaged-${generation}`)
    return this.begin(blank(generation + 1, hardState, reason))
  }

  private async begin(state: StoredState): Promise<RaftStore> {
    const path = this.logPath(state.generation)
    await rm(path, { recursive: true, force: true })
    const log = await LevelLog.open(path, true)
    let file: QuorumStateFile | null = null
    try {
      await log.batch([{ type: 'put', key: STATE_KEY, value: encodeState(state) }])
      await syncDirectory(path)
      await syncDirectory(this.path)
      file = await QuorumStateFile.create(this.quorumPath, state)
      await this.renameOldLogs(state.generation)
      return new LevelStore(this.opened(log, file, state, new LogExtent()))
    } catch (error) {
      // Release the store's lock, so that this process can retry when the disk has space.
      await log.close()
      await file?.close()
      throw error
    }
  }

  /** Renames the logs of other generations to `damaged-<generation>`, and deletes the oldest of these. */
  private async renameOldLogs(current: number): Promise<void> {
    for (const old of await this.generations()) {
      if (old !== current) await rename(this.logPath(old), join(this.path, `damaged-${old}`))
    }
    const damaged = await this.numbered(/^(?:damaged|quorum-state\.damaged)-(\d+)$/)
    for (const generation of damaged.slice(0, -DAMAGED_LOGS_KEPT)) {
      await rm(join(this.path, `damaged-${generation}`), { recursive: true, force: true })
      await rm(`${this.quorumPath}.damaged-${generation}`, { force: true })
    }
  }

  private opened(log: LevelLog, file: QuorumStateFile, state: StoredState, extent: LogExtent): OpenedStore {
    const { timers, log: logger } = this.options
    return { path: this.path, log, file, state, extent, timers, logger }
  }

  /** The generations of the logs in the directory, ascending. */
  private generations(): Promise<number[]> {
    return this.numbered(/^log-(\d+)$/)
  }

  /** Returns the distinct numbers that `pattern` captures from the file names, in ascending order. */
  private async numbered(pattern: RegExp): Promise<number[]> {
    const numbers = (await readdir(this.path)).flatMap((name) => pattern.exec(name)?.[1] ?? [])
    return [...new Set(numbers.map(Number))].sort((a, b) => a - b)
  }

  private logPath(generation: number): string {
    return join(this.path, `log-${generation}`)
  }
}

/**
 * Checks the state stored in the log against the `quorum-state` file. Each write syncs the log before the file, so
 * after a crash the log may be one write ahead. Any other difference means that data was lost.
 */
function checkAgainst(recorded: StoredState, state: StoredState): void {
  const ahead = state.sequence - recorded.sequence
  if (ahead < 0) throw new LogDamaged(`the log has lost its last ${-ahead} writes according to quorum-state`)
  if (ahead > 1) throw new LogDamaged(`quorum-state is ${ahead} writes older than the log`)
  if (state.generation !== recorded.generation)
    throw new LogDamaged('the log and quorum-state have different generations')
  if (ahead === 0 && !sameState(recorded, state)) throw new LogDamaged('quorum-state and the log differ')
}

function isLater(a: HardState | null, b: HardState | null): boolean {
  return a !== null && (b === null || a.term > b.term || (a.term === b.term && b.votedFor === null))
}

function blank(generation: number, hardState: HardState | null, damage: string | null): StoredState {
  return { generation, sequence: 0, hardState, firstIndex: 1, lastIndex: 0, lastTerm: 0, damage }
}

async function copyIfExists(from: string, to: string): Promise<void> {
  try {
    await copyFile(from, to)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}
