import { type Clock, type StateHolder, type StateOwner, sum } from '@millrace/base'
import { SCHEDULER_BYTES, type StateLedgers } from '@millrace/broker'

const RECORD_BYTES = 40
/** Counting visits every schedule, so its result is reused for this long. */
const COUNT_INTERVAL_US = 200_000

interface Schedule {
  /** The number of waiting records. */
  readonly size: number
}

/** The budget for a node's schedulers and their indexes. */
export class ScheduleMemory implements StateHolder {
  private readonly clock: Clock
  private readonly ledgers: StateLedgers
  private readonly running: ReadonlyMap<string, Schedule>
  /** The largest admitted size of each schedule. Only growth is claimed, so a steady flow of records costs nothing. */
  private readonly peaks = new WeakMap<Schedule, number>()
  private counted = { atUs: -Infinity, records: 0 }

  constructor(clock: Clock, ledgers: StateLedgers, running: ReadonlyMap<string, Schedule>) {
    this.clock = clock
    this.ledgers = ledgers
    this.running = running
    ledgers.track('schedules', this)
  }

  usedBytes(): number {
    return this.running.size * SCHEDULER_BYTES + this.count() * RECORD_BYTES
  }

  count(): number {
    const atUs = this.clock.monotonicUs()
    if (atUs - this.counted.atUs >= COUNT_INTERVAL_US)
      this.counted = { atUs, records: sum(Array.from(this.running.values(), ({ size }) => size)) }
    return this.counted.records
  }

  /** Returns whether a client may add records to the schedule of the topic `name`. */
  admit(schedule: Schedule, { owner, name, records }: { owner: StateOwner; name: string; records: number }): boolean {
    const { size } = schedule
    const peak = this.peaks.get(schedule) ?? size
    const growth = size + records - peak
    if (growth <= 0) return true
    // The size can also have grown through another leader, which this client must not pay for.
    const bytes = Math.min(growth, records) * RECORD_BYTES
    const isAdmitted = this.ledgers.admit('schedules', { owner, name, bytes })
    this.peaks.set(schedule, isAdmitted ? size + records : peak)
    return isAdmitted
  }
}
