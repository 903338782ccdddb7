import { ErrorCode, errorName, LIMITS, type Timer } from '@millrace/base'
import type { UndeliverableRecords } from '@millrace/share'
import { Backoff } from '../backoff.ts'
import { logFields, type Leadership } from './deps.ts'
import type { StateWriter, WriterOwner } from './state-writer.ts'

const FAILED =
  'dead letters of a share group could not be written: retrying; their records count toward share.partition.max.record.locks until then'

/**
 * Moves undeliverable records to the dead letter topic in three steps (KIP-1191): persist their state as "archiving",
 * write the dead letters, then mark the records as archived. Because of the first step, a new leader finishes the job
 * instead of redelivering the records.
 */
export class Archiver {
  private readonly leadership: Leadership
  private readonly writer: StateWriter
  private readonly owner: WriterOwner
  private readonly backoff: Backoff
  private isBusy = false
  private isEnded = false
  private retry: Timer | null = null

  constructor(leadership: Leadership, writer: StateWriter, owner: WriterOwner) {
    this.leadership = leadership
    this.writer = writer
    this.owner = owner
    this.backoff = new Backoff(leadership.deps.world.random)
  }

  /** Starts writing dead letters if any records are waiting. */
  update(): void {
    const { machine } = this.owner
    if (this.isBusy || machine.counts.archiving === 0) return
    this.isBusy = true
    const runs = machine.undeliverable(LIMITS.deadLetterRuns)
    this.writer.commit(Infinity, () => {
      if (!this.isEnded) this.writeAll(runs)
    })
  }

  end(): void {
    this.isEnded = true
    this.retry?.cancel()
  }

  private writeAll(runs: readonly UndeliverableRecords[]): void {
    let pending = runs.length
    let failure: ErrorCode = ErrorCode.NONE
    for (const records of runs)
      this.write(records, (error, written) => {
        if (this.isEnded) return
        if (error !== ErrorCode.NONE) failure = error
        // Archive the records whose dead letters were committed, even after an error, so that a retry does not write
        // them again.
        const { firstOffset } = records
        const lastOffset = error === ErrorCode.NONE ? records.lastOffset : firstOffset + written - 1
        if (lastOffset >= firstOffset) this.owner.machine.archived({ firstOffset, lastOffset })
        if (--pending === 0) this.roundEnded(failure)
        this.owner.changed()
      })
  }

  private write(records: UndeliverableRecords, done: (error: ErrorCode, written: number) => void): void {
    const { deps, key } = this.leadership
    if (!deps.deadLetters.isEnabled(key.groupId)) return done(ErrorCode.NONE, 0)
    deps.deadLetters.write(key, records, (error, written) => {
      deps.counters.deadLetters += written
      done(error, written)
    })
  }

  private roundEnded(error: ErrorCode): void {
    const { world, log } = this.leadership.deps
    if (error === ErrorCode.NONE) {
      this.isBusy = false
      return this.backoff.reset()
    }
    log.warn('dead letters', { ...logFields(this.leadership), error: errorName(error) }, FAILED)
    this.retry = world.timers.after(this.backoff.nextUs(), () => {
      this.isBusy = false
      this.owner.changed()
    })
  }
}
