import { type Clock, type StateHolder, type StateOwner, sum } from '@millrace/base'
import { SCHEDULER_BYTES, type StateLedgers } from '@millrace/broker'

const RECORD_BYTES = 40
const DISPATCHER_BYTES = 500_000
/** This many records need no claim, so that a large schedule does not stop the delayed retries of all consumers. */
const FREE_RECORDS = 1000
/** Counting visits every schedule, so its result is reused for this long. */
const COUNT_INTERVAL_US = 200_000

interface Schedule {
  /** The number of waiting records. */
  readonly size: number
  readonly isLoaded: boolean
  readonly hasDispatcher: boolean
}

/** The budget for a node's schedulers and their indexes. */
export class ScheduleMemory implements StateHolder {
  private readonly clock: Clock
  private readonly ledgers: StateLedgers
  private readonly running: ReadonlyMap<string, Schedule>
  /** The largest admitted size of each schedule. Only growth is claimed, so a steady flow of records costs nothing. */
  private readonly peaks = new WeakMap<Schedule, number>()
  private counted = { atUs: -Infinity, records: 0, dispatchers: 0 }

  constructor(clock: Clock, ledgers: StateLedgers, running: ReadonlyMap<string, Schedule>) {
    this.clock = clock
    this.ledgers = ledgers
    this.running = running
    ledgers.track('schedules', this)
  }

  usedBytes(): number {
    const { records, dispatchers } = this.recount()
    return this.running.size * SCHEDULER_BYTES + dispatchers * DISPATCHER_BYTES + records * RECORD_BYTES
  }

  count(): number {
    return this.recount().records
  }

  private recount(): typeof this.counted {
    const atUs = this.clock.monotonicUs()
    if (atUs - this.counted.atUs < COUNT_INTERVAL_US) return this.counted
    const schedules = [...this.running.values()]
    const dispatchers = schedules.filter(({ hasDispatcher }) => hasDispatcher).length
    return (this.counted = { atUs, records: sum(schedules.map(({ size }) => size)), dispatchers })
  }

  /** Returns whether a client may add records to the schedule of the topic `name`. */
  admit(schedule: Schedule, { owner, name, records }: { owner: StateOwner; name: string; records: number }): boolean {
    const { size } = schedule
    const peak = this.peaks.get(schedule) ?? Math.max(size, FREE_RECORDS)
    const growth = size + records - peak
    if (growth <= 0) return true
    // The size can also have grown through another leader, which this client must not pay for.
    const bytes = Math.min(growth, records) * RECORD_BYTES
    const isAdmitted = this.ledgers.admit('schedules', { owner, name, bytes })
    // The size of a partly loaded schedule would become a peak far below its real one.
    if (schedule.isLoaded) this.peaks.set(schedule, isAdmitted ? size + records : peak)
    return isAdmitted
  }
}
