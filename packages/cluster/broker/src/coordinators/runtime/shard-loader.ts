import type { CoordinatorMachine, Timer, World } from '@millrace/base'
import { Backoff } from '../../backoff.ts'
import type { CoordinatedReplica } from './coordinated-replica.ts'
import { LogReplay } from './log-replay.ts'
import type { WorkQueue } from './work-queue.ts'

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
  createMachine(): Machine
  loaded(machine: Machine): void
}

/** Builds a shard's state machine by replaying its log. A failed load is retried with exponential backoff. */
export class ShardLoader<Machine extends CoordinatorMachine<never>> {
  private readonly deps: LoaderDeps<Machine>
  private readonly backoff: Backoff
  private replay: LogReplay | null = null
  private retry: Timer | null = null
  private unwatch: (() => void) | null = null

  constructor(deps: LoaderDeps<Machine>) {
    this.deps = deps
    this.backoff = new Backoff(deps.world.random)
  }

  load(): void {
    const { world, replica, replays } = this.deps
    const startedUs = world.clock.monotonicUs()
    const machine = this.deps.createMachine()
    const replay = new LogReplay({
      replica,
      compute: world.compute,
      queue: replays,
      replay: ({ key, value, headers }, producerId) => machine.replay(key, value, producerId, headers),
      transactionEnded: (producerId, commit) => machine.transactionEnded?.(producerId, commit),
      done: (error, end) => {
        if (error !== null) return this.failed(error)
        this.whenCommitted(end, () => {
          this.replay = null
          this.log(replay, startedUs)
          this.deps.loaded(machine)
        })
      },
    })
    this.replay = replay
    replay.start()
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
    this.replay?.cancel()
    this.replay = null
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
    this.replay = null
    this.deps.world.log.error({ ...this.deps.fields, error }, 'cannot load the coordinator state; retrying')
    this.loadLater()
  }
}
