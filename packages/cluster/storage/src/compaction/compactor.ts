import type { Done, IoError, Steps } from '@millrace/base'
import type { CompactionCounts, CompactionSettings } from '../types.ts'
import { tryIo, inOrder } from '../disk/flow.ts'
import { Throttler } from '../disk/throttler.ts'
import { CorruptLogError } from '../segment/segment-file.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import type { LogDeps } from '../log/log-deps.ts'
import { type CompactionPlan, compactionPlans, hasMaxLag, isRollDue, readAges } from './plan.ts'
import { CompactionPass, type PassStats } from './pass.ts'

/** Compacts the logs of one directory, one at a time. */
export class Compactor {
  readonly counts = new CompactionStats()
  private readonly deps: LogDeps
  private readonly logs: () => Iterable<SegmentedLog>
  private throttler: Throttler | null = null
  /** Logs whose compaction failed since the last call of `run`. The next call retries them. */
  private readonly failed = new Set<SegmentedLog>()
  /** The logs that have already been compacted in this round. */
  private served = new WeakSet<SegmentedLog>()
  /**
   * Whether the compactor may roll active segments that are overdue for compaction. Each call of `run` allows one check
   * for such segments. Checking after every pass would cause constant rolls, because records with old timestamps are
   * overdue as soon as they arrive.
   */
  private mayRoll = false
  private readonly pauses = new Set<{ readonly log: SegmentedLog }>()
  private current: SegmentedLog | null = null
  private ended = false
  private onStopped: (() => void) | null = null

  constructor(deps: LogDeps, logs: () => Iterable<SegmentedLog>) {
    this.deps = deps
    this.logs = logs
  }

  /** Compacts the logs that need it. The new rate limit also applies to a compaction that is already running. */
  run(settings: CompactionSettings): void {
    this.throttler?.setRate(settings.bytesPerSecond)
    this.mayRoll = true
    this.failed.clear()
    if (this.throttler === null && !this.ended) this.begin(settings)
  }

  /** Prevents new compaction passes on this log until the returned function is called. */
  pause(log: SegmentedLog): () => void {
    const pause = { log }
    this.pauses.add(pause)
    return () => void this.pauses.delete(pause)
  }

  isCompacting(log: SegmentedLog): boolean {
    return log === this.current
  }

  /** Stops the compactor. Calls `done` asynchronously, once the running pass has ended. */
  end(done: () => void): void {
    this.ended = true
    if (this.throttler === null) return void this.deps.world.timers.after(0, done)
    this.onStopped = done
    this.throttler.end()
  }

  private begin(settings: CompactionSettings): void {
    const { world, background } = this.deps
    if (this.deps.failed !== null || this.ended) return this.becomeIdle()
    const throttler = new Throttler(world, background, this.throttler?.bytesPerSecond ?? settings.bytesPerSecond)
    this.throttler = throttler
    background.run(this.prepare(settings), () => this.compactDirtiest(settings, throttler))
  }

  private *prepare(settings: CompactionSettings): Steps {
    if (this.mayRoll) yield* this.rollOverdue(settings)
    yield* readAges(this.logs())
  }

  /**
   * Rolls active segments that have exceeded `max.compaction.lag.ms`. An append normally triggers this roll, but a log
   * may be idle.
   */
  private *rollOverdue(settings: CompactionSettings): Steps {
    this.mayRoll = false
    const { world, journal, space } = this.deps
    for (const log of this.logs()) {
      if (!hasMaxLag(log) || this.ended || space.full) continue
      // Erase the previous process's journal files. If it crashed, they may still hold values that compaction has
      // removed.
      if (journal?.hasInheritedFiles === true) journal.eraseSoon()
      const isDue = isRollDue(log, settings.nowMs?.() ?? world.clock.wallMs())
      const error = isDue ? tryIo(() => log.rollEmpty(world.clock.wallMs())) : null
      if (error !== null) this.passFailed(log, error)
      yield
    }
  }

  private compactDirtiest(settings: CompactionSettings, throttler: Throttler): void {
    const { world } = this.deps
    if (this.deps.failed !== null || this.ended) return this.becomeIdle()
    const nowMs = settings.nowMs?.() ?? world.clock.wallMs()
    const plans = compactionPlans(this.logs(), nowMs)
    this.counts.updateWaiting(plans, world.clock.wallMs())
    const plan = this.takeNext(plans)
    if (plan === undefined) return this.becomeIdle()
    const startedUs = world.clock.monotonicUs()
    const pass = new CompactionPass(plan, throttler, {
      keyMapBytes: settings.keyMapBytes,
      nowMs,
      clock: settings.tombstoneClock?.(),
    })
    this.current = plan.log
    inOrder([(ended) => this.releaseJournalRecords(plan, ended), (ended) => pass.run(ended)], (error) => {
      this.current = null
      if (error !== null) this.passFailed(plan.log, error)
      else this.passSucceeded(plan.log, pass.stats, world.clock.monotonicUs() - startedUs)
      world.timers.after(0, () => this.begin(settings))
    })
  }

  /**
   * Picks the next log to compact. Each log gets one pass per round, so that a log that is always dirtiest or always
   * fails cannot starve the others.
   */
  private takeNext(plans: readonly CompactionPlan[]): CompactionPlan | undefined {
    const paused = new Set(Array.from(this.pauses, ({ log }) => log))
    const ready = plans.filter(({ log }) => !this.failed.has(log) && !paused.has(log))
    if (ready.every(({ log }) => this.served.has(log))) this.served = new WeakSet()
    const plan = ready.find(({ log }) => !this.served.has(log))
    if (plan !== undefined) this.served.add(plan.log)
    return plan
  }

  /**
   * Makes the journal drop the log's records before a pass. Otherwise a replay after a crash would restore records that
   * the pass removes.
   */
  private releaseJournalRecords({ log, end }: CompactionPlan, done: Done<void>): void {
    const { journal } = this.deps
    if (journal === null || !log.offsets.mayReplayBelow(end)) return done(null)
    const recoveryPoints = [...this.logs()].map((one) => ({
      one,
      generation: one.generation,
      below: one.recoveryPoint,
    }))
    journal.releaseRecords(log, (error) => {
      for (const { one, generation, below } of recoveryPoints)
        if (error === null && one.generation === generation) one.offsets.markReleased(below)
      done(error)
    })
  }

  private becomeIdle(): void {
    this.throttler = null
    const done = this.onStopped
    this.onStopped = null
    done?.()
  }

  private passSucceeded(log: SegmentedLog, stats: PassStats, us: number): void {
    const { world } = this.deps
    const { dir: path, cleanedEnd } = log
    if (hasMaxLag(log) && stats.segments > 0) {
      this.deps.journal?.eraseSoon()
      log.deps.remover.eraseSoon()
    }
    this.counts.recordPass(log, stats, world.clock.wallMs())
    world.log.info({ path, cleanedEnd, ...stats, ms: Math.round(us / 1000) }, 'log compacted')
  }

  private passFailed(log: SegmentedLog, error: IoError): void {
    this.failed.add(log)
    // Ignore errors of a log that was closed or removed meanwhile.
    if (log.closed || error.code === 'ECLOSED') return
    this.counts.failures++
    if (error instanceof CorruptLogError) log.reportCorruption(error)
    else if (error.code === 'ENOSPC')
      this.deps.world.log.warn(
        { path: log.dir, reason: error.message },
        'cannot compact the log: the disk has too little free space',
      )
    else this.deps.world.log.warn({ path: log.dir, error }, 'cannot compact the log; the next compaction will retry')
  }
}

/** Counts the results of compaction in a directory, for metrics. */
class CompactionStats implements CompactionCounts {
  passes = 0
  failures = 0
  cleanedBytes = 0
  lastPassMs: number | null = null
  /** Logs that need compaction, and since when. */
  private waiting = new Map<SegmentedLog, number>()

  get waitingSinceMs(): number | null {
    return this.waiting.size === 0 ? null : [...this.waiting.values()].reduce((a, b) => Math.min(a, b))
  }

  /** Updates the waiting times, given all logs that currently need compaction. */
  updateWaiting(plans: readonly CompactionPlan[], nowMs: number): void {
    this.waiting = new Map(plans.map(({ log }) => [log, this.waiting.get(log) ?? nowMs]))
  }

  recordPass(log: SegmentedLog, { bytesBefore, bytesAfter }: PassStats, nowMs: number): void {
    this.passes++
    this.cleanedBytes += bytesBefore - bytesAfter
    this.lastPassMs = nowMs
    // If the log needs another pass, its waiting time is reset.
    this.waiting.delete(log)
  }
}
