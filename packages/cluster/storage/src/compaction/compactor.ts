import type { Done, IoError, Steps } from '@millrace/base'
import type { CompactionCounts, CompactionSettings } from '../types.ts'
import { attempted, inOrder } from '../disk/flow.ts'
import { PacedTurns } from '../disk/paced-turns.ts'
import { LogDamage } from '../segment/segment-file.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import type { LogServices } from '../log/services.ts'
import { type CompactionPlan, compactionPlans, hasMaxLag, isRollDue, readAges } from './choice.ts'
import { CompactionPass, type Compacted } from './pass.ts'

/** Compacts the logs of one directory, one at a time. */
export class Compactor {
  readonly counts = new Counts()
  private readonly services: LogServices
  private readonly logs: () => Iterable<SegmentedLog>
  private turns: PacedTurns | null = null
  /** Logs whose compaction failed since the last call of `run`. The next call retries them. */
  private failed = new Set<SegmentedLog>()
  /** Logs roll once for each call of `run`, and not after each pass: records with old timestamps are overdue at once. */
  private mayRoll = false
  private readonly pauses = new Set<{ readonly log: SegmentedLog }>()
  private ended = false
  private onStopped: (() => void) | null = null

  constructor(services: LogServices, logs: () => Iterable<SegmentedLog>) {
    this.services = services
    this.logs = logs
  }

  /** The new rate also applies to a running compaction. */
  run(settings: CompactionSettings): void {
    this.turns?.setRate(settings.bytesPerSecond)
    this.mayRoll = true
    if (this.turns !== null || this.ended) return
    this.failed = new Set()
    this.begin(settings)
  }

  /** Begins no pass of this log until the returned function is called. */
  pause(log: SegmentedLog): () => void {
    const pause = { log }
    this.pauses.add(pause)
    return () => void this.pauses.delete(pause)
  }

  /** Stops. Calls `done` asynchronously, after the running pass. */
  end(done: () => void): void {
    this.ended = true
    if (this.turns === null) return void this.services.world.timers.after(0, done)
    this.onStopped = done
    this.turns.end()
  }

  private begin(settings: CompactionSettings): void {
    const { world, background } = this.services
    if (this.services.failed !== null || this.ended) return this.rest()
    const turns = new PacedTurns(world, background, this.turns?.bytesPerSecond ?? settings.bytesPerSecond)
    this.turns = turns
    background.run(this.prepare(settings), () => this.choose(settings, turns))
  }

  private *prepare(settings: CompactionSettings): Steps {
    if (this.mayRoll) yield* this.rollOverdue(settings)
    yield* readAges(this.logs())
  }

  /** Rolls the overdue segments that no append has rolled. */
  private *rollOverdue(settings: CompactionSettings): Steps {
    this.mayRoll = false
    const { world, journal, space } = this.services
    for (const log of this.logs()) {
      if (!hasMaxLag(log) || this.ended || space.full) continue
      // A crash may have prevented the erasure after the last pass.
      if (journal?.hasInheritedFiles === true) journal.eraseSoon()
      const isDue = isRollDue(log, settings.nowMs?.() ?? world.clock.wallMs())
      const error = isDue ? attempted(() => log.writer.rollEmpty(world.clock.wallMs())) : null
      if (error !== null) this.passFailed(log, error)
      yield
    }
  }

  private choose(settings: CompactionSettings, turns: PacedTurns): void {
    const { world } = this.services
    if (this.services.failed !== null || this.ended) return this.rest()
    const nowMs = settings.nowMs?.() ?? world.clock.wallMs()
    const plans = compactionPlans(this.logs(), nowMs)
    this.counts.looked(plans, world.clock.wallMs())
    const plan = plans.find(({ log }) => !this.failed.has(log) && ![...this.pauses].some((pause) => pause.log === log))
    if (plan === undefined) return this.rest()
    const beganUs = world.clock.monotonicUs()
    const pass = new CompactionPass(plan, turns, {
      keyMapBytes: settings.keyMapBytes,
      nowMs,
      clock: settings.tombstoneClock?.(),
    })
    inOrder([(ended) => this.settle(plan, ended), (ended) => pass.run(ended)], (error) => {
      if (error !== null) this.passFailed(plan.log, error)
      else this.passed(plan.log, pass.did, world.clock.monotonicUs() - beganUs)
      world.timers.after(0, () => this.begin(settings))
    })
  }

  /** Makes the journal drop the log's records first. Otherwise a replay after a crash would restore records that the pass removes. */
  private settle({ log, end }: CompactionPlan, done: Done<void>): void {
    const { journal } = this.services
    if (journal === null || end <= log.settledEnd) return done(null)
    const settled = [...this.logs()].map((one) => ({ one, generation: one.generation, below: one.recoveryPoint }))
    journal.releaseRecords(log, (error) => {
      for (const { one, generation, below } of settled)
        if (error === null && one.generation === generation) one.settledEnd = Math.max(one.settledEnd, below)
      done(error)
    })
  }

  private rest(): void {
    this.turns = null
    const done = this.onStopped
    this.onStopped = null
    done?.()
  }

  private passed(log: SegmentedLog, did: Compacted, us: number): void {
    const { world } = this.services
    const { dir: path, cleanedEnd } = log
    if (hasMaxLag(log) && did.segments > 0) this.services.journal?.eraseSoon()
    this.counts.passed(log, did, world.clock.wallMs())
    world.log.info({ path, cleanedEnd, ...did, ms: Math.round(us / 1000) }, 'log compacted')
  }

  private passFailed(log: SegmentedLog, error: IoError): void {
    this.failed.add(log)
    // Ignore errors of a log that was closed or removed meanwhile.
    if (log.closed || error.code === 'ECLOSED') return
    this.counts.failures++
    if (error instanceof LogDamage) log.damaged(error)
    else if (error.code === 'ENOSPC')
      this.services.world.log.warn(
        { path: log.dir, reason: error.message },
        'cannot compact the log: the disk has too little free space',
      )
    else
      this.services.world.log.warn({ path: log.dir, error }, 'cannot compact the log; the next compaction will retry')
  }
}

/** Counts the results of compaction in a directory, for metrics. */
class Counts implements CompactionCounts {
  passes = 0
  failures = 0
  cleanedBytes = 0
  lastPassMs: number | null = null
  /** Logs that need compaction, and since when. */
  private waiting = new Map<SegmentedLog, number>()

  get waitingSinceMs(): number | null {
    return this.waiting.size === 0 ? null : [...this.waiting.values()].reduce((a, b) => Math.min(a, b))
  }

  /** Call this with all logs that need compaction now. */
  looked(plans: readonly CompactionPlan[], nowMs: number): void {
    this.waiting = new Map(plans.map(({ log }) => [log, this.waiting.get(log) ?? nowMs]))
  }

  passed(log: SegmentedLog, { bytesBefore, bytesAfter }: Compacted, nowMs: number): void {
    this.passes++
    this.cleanedBytes += bytesBefore - bytesAfter
    this.lastPassMs = nowMs
    // If the log needs another pass, its waiting time is reset.
    this.waiting.delete(log)
  }
}
