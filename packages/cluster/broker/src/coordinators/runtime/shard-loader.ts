import { type CoordinatorMachine, ErrorCode, type Timer, type World } from '@millrace/base'
import { Backoff } from '../../backoff.ts'
import type { CoordinatedReplica } from './coordinated-replica.ts'
import type { PruneCallback, PruneQuery } from './coordinator-budget.ts'
import { LogReplay } from './log-replay.ts'
import { type LoadMemory, type Overflow, OversizedLog } from './oversized-log.ts'
import type { WorkQueue } from './work-queue.ts'

/** A load checks the free memory whenever its state has grown by this much. */
const CHECK_BYTES = 32 * 1024

export interface LoadLimit<Machine> extends LoadMemory {
  usedBytes(machine: Machine): number
}

/** Identifies a shard in log messages. */
export interface ShardFields {
  readonly topic: string
  readonly partition: number
  readonly epoch: number
}

export interface LoaderDeps<Machine> {
  readonly world: World
  readonly replica: CoordinatedReplica
  readonly fields: ShardFields
  readonly replays: WorkQueue
  readonly limit: LoadLimit<Machine> | null
  createMachine(): Machine
  loaded(machine: Machine): void
}

/** Builds a shard's state machine by replaying its log. A failed load is retried with exponential backoff. */
export class ShardLoader<Machine extends CoordinatorMachine<never>> {
  private readonly deps: LoaderDeps<Machine>
  private readonly backoff: Backoff
  private building: Machine | null = null
  private builtBytes = 0
  private oversized: OversizedLog | null = null
  private replay: LogReplay | null = null
  private retry: Timer | null = null
  private unwatch: (() => void) | null = null

  constructor(deps: LoaderDeps<Machine>) {
    this.deps = deps
    this.backoff = new Backoff(deps.world.random)
  }

  /** The incomplete state machine of the running load. It may only be measured. */
  get partial(): Machine | null {
    return this.building
  }

  /** The size of the state when it was last loaded. */
  get loadedBytes(): number {
    return this.builtBytes
  }

  /** The estimated size of a state that does not fit into memory, or null for any other state. */
  get neededBytes(): number | null {
    return this.oversized?.neededBytes ?? null
  }

  load(): void {
    const { world, replica, replays, limit } = this.deps
    this.build(null, (overflow) => {
      const callbacks = { load: this.build.bind(this), failed: this.failed.bind(this) }
      this.oversized = limit && new OversizedLog({ world, replica, replays, memory: limit, ...callbacks }, overflow)
    })
  }

  prune(query: PruneQuery, done: PruneCallback): void {
    if (this.oversized === null) done(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    else this.oversized.prune(query, done)
  }

  private build(accepts: ((key: Uint8Array) => boolean) | null, overflowed: (overflow: Overflow) => void): void {
    const { world, replica, replays, limit } = this.deps
    const startedUs = world.clock.monotonicUs()
    const machine = (this.building = this.deps.createMachine())
    const { logStart, endOffset } = replica.log
    let checkedBytes = 0
    const checkMemory = (offset: number): void => {
      const reachedBytes = limit?.usedBytes(machine) ?? 0
      if (limit === null || reachedBytes < checkedBytes + CHECK_BYTES) return
      checkedBytes = reachedBytes
      if (limit.freeBytes() >= 0) return
      this.dropReplay()
      const factor = Math.max(1, (endOffset - logStart) / Math.max(1, offset + 1 - logStart))
      overflowed({ reachedBytes, neededBytes: Math.round(reachedBytes * factor) })
    }
    const replay = new LogReplay({
      replica,
      compute: world.compute,
      queue: replays,
      replay: ({ offset, key, value, headers }, producerId) => {
        if (accepts?.(key) === false) return
        machine.replay(key, value, producerId, headers)
        checkMemory(offset)
      },
      transactionEnded: (producerId, commit) => machine.transactionEnded?.(producerId, commit),
      done: (error, end) => {
        if (error !== null) return this.failed(error)
        this.endOversized()
        this.builtBytes = limit?.usedBytes(machine) ?? 0
        this.whenCommitted(end, () => {
          this.dropReplay()
          this.log(replay, startedUs)
          this.deps.loaded(machine)
        })
      },
    })
    this.replay = replay
    replay.start()
  }

  private dropReplay(): void {
    this.replay?.cancel()
    this.replay = null
    this.building = null
  }

  private endOversized(): void {
    const { oversized } = this
    this.oversized = null
    oversized?.end()
  }

  /** Loads after a delay, which grows with each call. */
  loadLater(): void {
    this.retry ??= this.deps.world.timers.after(this.backoff.nextUs(), () => {
      this.retry = null
      this.load()
    })
  }

  resetDelay(): void {
    this.backoff.reset()
  }

  cancel(): void {
    this.dropReplay()
    this.endOversized()
    this.retry?.cancel()
    this.retry = null
    this.unwatch?.()
    this.unwatch = null
  }

  /**
   * Calls `run` once the high watermark reaches `end`. The loaded state must not be used earlier, because uncommitted
   * records can still be lost.
   */
  private whenCommitted(end: number, run: () => void): void {
    const { replica } = this.deps
    const check = (): void => {
      // This can still be called after `cancel`, because the replica iterates over a copy of its watcher list.
      if (this.unwatch !== unwatch || replica.machine.highWatermark < end) return
      unwatch()
      this.unwatch = null
      run()
    }
    const unwatch = replica.watch(check)
    this.unwatch = unwatch
    check()
  }

  private log({ records, skipped, firstSkipped }: LogReplay, startedUs: number): void {
    const { log, clock } = this.deps.world
    const durationMs = Math.round((clock.monotonicUs() - startedUs) / 1000)
    const fields = { ...this.deps.fields, records, durationMs }
    if (skipped > 0)
      log.error({ ...fields, skipped, firstSkipped }, 'coordinator state loaded without records that cannot be read')
    else if (records > 0) log.info(fields, 'coordinator state loaded')
  }

  private failed(error: Error): void {
    this.cancel()
    this.deps.world.log.error({ ...this.deps.fields, error }, 'cannot load the coordinator state; retrying')
    this.loadLater()
  }
}
