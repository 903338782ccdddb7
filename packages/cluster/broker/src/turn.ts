import { LIMITS, type Timers } from '@millrace/base'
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

/** A leader, follower or mirror that has batches for its log. */
interface Writer {
  /** Writes what the log admits now, and calls `PendingReplicas.delay` if batches remain. */
  writeAdmitted(): void
}

interface ChangedReplica {
  notify(): void
}

/**
 * The replicas that have something to do at the end of this turn.
 *
 * All writers that a disk refuses wait in one queue, whatever their role. A writer keeps its place until it has
 * written, and new writers go behind it. So each waits for at most one write of every other.
 */
export class PendingReplicas {
  private readonly schedule: () => void
  private writers: Writer[] = []
  /** The writers that wait for a disk, in the order of their turns. */
  private readonly delayed = new Set<Writer>()
  /** The writers that have written only some of their batches in this turn. They go to the back of `delayed`. */
  private readonly served: Writer[] = []
  private isResumed = false
  private reservedBytes = 0
  private changed = new Set<ChangedReplica>()

  constructor(schedule: () => void) {
    this.schedule = schedule
  }

  /** Schedules a write of the batches that a replica has received. */
  addWriter(writer: Writer): void {
    this.writers.push(writer)
    this.schedule()
  }

  /** Delays a replica's batches until `resume`, because its disk is overloaded. */
  delay(writer: Writer, hasWritten: boolean): void {
    if (hasWritten) this.served.push(writer)
    else this.delayed.add(writer)
  }

  /** Gives the delayed writers their turns, because a disk has caught up. */
  resume(): void {
    if (this.delayed.size + this.served.length === 0) return
    this.isResumed = true
    this.schedule()
  }

  /**
   * Reserves room for a writer that will use its turn later. The disk does not see such bytes yet, so they are limited
   * here. Returns false if the writer must keep waiting.
   */
  reserve(bytes: number): boolean {
    if (this.reservedBytes >= LIMITS.journalBacklogBytes / 8) return false
    this.reservedBytes += bytes
    return true
  }

  /** Schedules a notification for a replica whose high watermark, log start or leadership has changed. */
  addChanged(replica: ChangedReplica): void {
    this.changed.add(replica)
    this.schedule()
  }

  /** Writes as many of this turn's batches as their logs accept. */
  write(): void {
    const { delayed, isResumed } = this
    if (this.writers.length === 0 && !isResumed) return
    const writers = isResumed ? [...delayed, ...this.writers] : this.writers
    if (isResumed) delayed.clear()
    this.writers = []
    this.isResumed = false
    this.reservedBytes = 0
    for (const writer of writers) writer.writeAdmitted()
    for (const writer of this.served.splice(0)) {
      delayed.delete(writer)
      delayed.add(writer)
    }
  }

  /** Notifies the watchers of the replicas that changed. */
  notify(): void {
    if (this.changed.size === 0) return
    const { changed } = this
    this.changed = new Set()
    for (const replica of changed) replica.notify()
  }
}
