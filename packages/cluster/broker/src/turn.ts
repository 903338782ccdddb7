import type { Timers } from '@millrace/base'
import { AppendResponses } from './replicas/produce-queue.ts'

/**
 * Batches the work of one event loop turn. Incoming requests and messages only queue work. At the end of the turn, the
 * stages process it in order: write, send, respond. Work that a stage adds for an earlier stage runs in the next turn.
 */
export class Turn {
  /** Schedules a run of the stages at the end of this turn. */
  readonly schedule = (): void => {
    if (this.scheduled || this.ended) return
    this.scheduled = true
    this.timers.endOfTurn(this.run)
  }
  readonly pending = new PendingReplicas(this.schedule)
  readonly responses = new AppendResponses(this.schedule)
  private readonly timers: Timers
  private readonly stages: (() => void)[] = []
  private scheduled = false
  private ended = false

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** Adds a stage; stages run in the order in which they were added. */
  stage(run: () => void): void {
    this.stages.push(run)
  }

  end(): void {
    this.ended = true
  }

  private readonly run = (): void => {
    this.scheduled = false
    if (this.ended) return
    for (const stage of this.stages) stage()
  }
}

/** The batches that a leader or follower has queued in memory, but not yet written to its log. */
interface StagedAppends {
  writeAdmitted(): void
}

interface DelayedAppends {
  resume(): void
}

interface ChangedReplica {
  notify(): void
}

/** The replicas that have something to do at the end of this turn. */
export class PendingReplicas {
  private readonly schedule: () => void
  private produced: StagedAppends[] = []
  private replicated: StagedAppends[] = []
  private readonly delayed = new Set<DelayedAppends>()
  /** The delayed replicas that have written some of their batches since the last `resume`. */
  private readonly served = new Set<DelayedAppends>()
  private changed = new Set<ChangedReplica>()

  constructor(schedule: () => void) {
    this.schedule = schedule
  }

  /** Schedules a write of the batches that clients have produced to a leader. */
  addProduced(appends: StagedAppends): void {
    this.produced.push(appends)
    this.schedule()
  }

  /** Delays a replica's batches until `resume`, because its disk is overloaded. */
  delay(appends: DelayedAppends, hasWritten: boolean): void {
    if (hasWritten) this.served.add(appends)
    else this.delayed.add(appends)
  }

  /**
   * Resumes delayed writes once a disk has caught up. Replicas that wrote recently go last, so that they cannot starve
   * the others.
   */
  resume(): void {
    const waiting = new Set([...this.delayed, ...this.served])
    this.delayed.clear()
    this.served.clear()
    for (const appends of waiting) appends.resume()
  }

  /** Schedules a write of the batches that a follower has received. */
  addReplicated(appends: StagedAppends): void {
    this.replicated.push(appends)
    this.schedule()
  }

  /** Schedules a notification for a replica whose high watermark, log start or leadership has changed. */
  addChanged(replica: ChangedReplica): void {
    this.changed.add(replica)
    this.schedule()
  }

  /** Writes as many of this turn's batches as their logs accept. */
  write(): void {
    const { replicated, produced } = this
    if (replicated.length + produced.length === 0) return
    this.replicated = []
    this.produced = []
    for (const appends of replicated) appends.writeAdmitted()
    for (const appends of produced) appends.writeAdmitted()
  }

  /** Notifies the watchers of the replicas that changed. */
  notify(): void {
    if (this.changed.size === 0) return
    const { changed } = this
    this.changed = new Set()
    for (const replica of changed) replica.notify()
  }
}
