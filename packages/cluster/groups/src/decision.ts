import { type CoordinatorRecord, DecisionBuilder, type TransactionalRecords } from '@millrace/base'
import { encodeWithHeaders } from './records/headers.ts'
import type { GroupRecord } from './records/kinds.ts'
import { type Budget, STEPS_PER_TURN } from './regex/resolution.ts'
import type { GroupDecision, Rebalance } from './shard-interface.ts'

/** Collects the result of one call of the state machine. */
export class GroupDecisionBuilder extends DecisionBuilder<GroupRecord> implements GroupDecision {
  readonly rebalances: Rebalance[] = []
  /**
   * The timestamp for new records. The coordinator has a monotonic clock and a wall clock, which can disagree. Records
   * are stamped with the later time and expiry is checked against the earlier time, so that a temporarily wrong clock
   * cannot make offsets expire early.
   */
  readonly dateMs: number
  /** The budget for regex matching. All groups share it, because one call can touch every group in the shard. */
  readonly regexBudget: Budget = { steps: STEPS_PER_TURN }
  transactional: (TransactionalRecords & { readonly records: CoordinatorRecord[] }) | null = null

  constructor(apply: (record: GroupRecord) => void, dateMs = 0) {
    super(encodeWithHeaders, apply)
    this.dateMs = dateMs
  }

  /** Adds a record to a producer's transaction without applying it. The caller must track the record as pending. */
  recordInTransaction({ producerId, producerEpoch }: Omit<TransactionalRecords, 'records'>, record: GroupRecord): void {
    this.transactional ??= { producerId, producerEpoch, records: [] }
    this.transactional.records.push(encodeWithHeaders(record))
  }

  rebalanced(rebalance: Rebalance): void {
    this.rebalances.push(rebalance)
  }
}

/** The time of a call, and where its records and responses go. */
export interface CallContext {
  readonly nowMs: number
  readonly out: GroupDecisionBuilder
}
