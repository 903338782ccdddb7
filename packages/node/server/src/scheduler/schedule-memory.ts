import { scheduleTopic, type StateHolder, type StateOwner, sum } from '@millrace/base'
import { type Broker, SCHEDULER_BYTES } from '@millrace/broker'
import type { TopicScheduler } from '@millrace/scheduler'

const RECORD_BYTES = 40
const DISPATCHER_BYTES = 500_000
/** This many records need no claim, so that a large schedule does not stop the delayed retries of all consumers. */
const FREE_RECORDS = 1000
/** Counting visits every schedule, so its result is reused for this long. */
const COUNT_INTERVAL_US = 200_000
/** Admitted records count as in flight for up to this long. Some are never written, such as duplicates. */
const IN_FLIGHT_US = 10_000_000
/** The indexes may reach this share of the heap size, which is one and a half times their budget. */
const CEILING_HEAP_SHARE = 3 / 4

type SchedulerLookup = (target: string) => TopicScheduler | undefined

/** The budget for a node's schedulers and their indexes. */
export class ScheduleMemory implements StateHolder {
  private readonly context: Broker['context']
  private readonly running: ReadonlyMap<string, TopicScheduler>
  private readonly schedulerOf: SchedulerLookup
  /** The largest admitted size of each schedule. Only growth is claimed, so a steady flow of records costs nothing. */
  private readonly peaks = new WeakMap<TopicScheduler, number>()
  /** The offset at which each log will end when the admitted batches are committed. */
  private readonly expectedEnds = new WeakMap<TopicScheduler, { offset: number; readonly untilUs: number }>()
  /** An upper bound of the records in all indexes, which saves counting them for each batch. */
  private maxIndexed = 0
  private counted = { atUs: -Infinity, records: 0, unread: 0, dispatchers: 0 }

  constructor(context: Broker['context'], running: ReadonlyMap<string, TopicScheduler>, schedulerOf: SchedulerLookup) {
    this.context = context
    this.running = running
    this.schedulerOf = schedulerOf
    context.ledgers.track('schedules', this)
  }

  usedBytes(): number {
    const { records, unread, dispatchers } = this.recount()
    return this.running.size * SCHEDULER_BYTES + dispatchers * DISPATCHER_BYTES + (records + unread) * RECORD_BYTES
  }

  /** Records are claimed under the name of their target, and a new schedule topic under its own. */
  heldBytes(name: string): number {
    const schedule = this.schedulerOf(name)
    if (schedule === undefined) return this.context.image.topicByName(name) === null ? 0 : SCHEDULER_BYTES
    return Math.max(schedule.size, this.peaks.get(schedule) ?? 0) * RECORD_BYTES
  }

  count(): number {
    return this.recount().records
  }

  /** Unloads the largest index if all of them together endanger the node. Loading makes no claims. */
  enforceCeiling(indexed: number): void {
    const maxRecords = (this.context.ledgers.budgetBytes('heap') * CEILING_HEAP_SHARE) / RECORD_BYTES
    this.maxIndexed += indexed
    if (this.maxIndexed <= maxRecords) return
    const schedules = [...this.running.values()]
    this.maxIndexed = sum(schedules.map(({ size }) => size))
    if (this.maxIndexed <= maxRecords) return
    schedules.reduce((largest, schedule) => (schedule.size > largest.size ? schedule : largest)).unload()
  }

  /** Returns whether a client may add records to a schedule. */
  admit(schedule: TopicScheduler, owner: StateOwner, records: number): boolean {
    if (schedule.isUnloaded) return false
    const nowUs = this.context.world.clock.monotonicUs()
    const known = this.expectedEnds.get(schedule)
    const end = known !== undefined && nowUs < known.untilUs ? known : { offset: 0, untilUs: nowUs + IN_FLIGHT_US }
    const pending = Math.max(this.unread(schedule), end.offset - schedule.position)
    if (!this.claim(schedule, { owner, size: schedule.size + pending, records })) return false
    end.offset = schedule.position + pending + records
    this.expectedEnds.set(schedule, end)
    return true
  }

  private claim(schedule: TopicScheduler, batch: { owner: StateOwner; size: number; records: number }): boolean {
    const { owner, size, records } = batch
    const peak = this.peaks.get(schedule) ?? Math.max(size, FREE_RECORDS)
    // Schedules that had their peaks at different times may not fit together.
    const isFull = this.usedBytes() > this.context.ledgers.budgetBytes('schedules')
    const growth = size + records - (isFull ? FREE_RECORDS : peak)
    if (growth <= 0) return true
    // The size can also have grown through another leader, which this client must not pay for.
    const bytes = Math.min(growth, records) * RECORD_BYTES
    const isAdmitted = this.context.ledgers.admit('schedules', { owner, name: schedule.target, bytes })
    // The size of a partly loaded schedule would become a peak far below its real one.
    if (schedule.isLoaded) this.peaks.set(schedule, isAdmitted ? size + records : peak)
    return isAdmitted
  }

  /** Returns an upper bound of the records that the index has yet to see, such as those behind an open transaction. */
  private unread({ target, isLoaded, position }: TopicScheduler): number {
    const replica = this.context.replicas.find(scheduleTopic(target), 0)
    return isLoaded && typeof replica !== 'number' ? Math.max(0, replica.latestOffset(-1, 0).offset - position) : 0
  }

  private recount(): typeof this.counted {
    const atUs = this.context.world.clock.monotonicUs()
    if (atUs - this.counted.atUs < COUNT_INTERVAL_US) return this.counted
    const schedules = [...this.running.values()]
    const dispatchers = schedules.filter(({ hasDispatcher }) => hasDispatcher).length
    const unread = sum(schedules.map((schedule) => this.unread(schedule)))
    return (this.counted = { atUs, records: sum(schedules.map(({ size }) => size)), unread, dispatchers })
  }
}
