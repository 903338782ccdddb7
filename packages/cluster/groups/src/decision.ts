import { type CoordinatorRecord, DecisionBuilder, type TransactionalRecords } from '@millrace/base'
import { encodeWithHeaders } from './records/headers.ts'
import type { GroupRecord } from './records/kinds.ts'
import { type Budget, STEPS_PER_TURN } from './regex/resolution.ts'
import type { GroupDecision, Rebalance } from './shard-interface.ts'

/** Collects the result of one call of the state machine. */
export class GroupDecisionBuilder extends DecisionBuilder<GroupRecord> implements GroupDecision {
  readonly rebalances: Rebalance[] = []
  /**
   * The timestamp for new records: the later of the two clocks. Offsets expire by the earlier one. So a clock that is wrong for a while makes nothing look
   * old.
   */
  readonly dateMs: number
  /** One call can concern all groups of the shard, so they share it. */
  readonly regexBudget: Budget = { steps: STEPS_PER_TURN }
  transactional: (TransactionalRecords & { readonly records: CoordinatorRecord[] }) | null = null

  constructor(apply: (record: GroupRecord) => void, dateMs = 0) {
    super(encodeWithHeaders, apply)
    this.dateMs = dateMs
  }

  /** Adds a record to the transaction of a producer. The caller keeps it as pending. */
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
