import type { FetchLoop } from '../consumer/fetch-loop.ts'
import type { LeaderEpochs } from '../consumer/leader-epochs.ts'
import type { FailedRecords } from '../records/failed-records.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { GroupStart } from './offsets/group-start.ts'
import type { Shutdown } from './shutdown.ts'

interface ConsumerInternalsDeps {
  readonly shutdown: Shutdown
  readonly fetchLoop: FetchLoop
  readonly groupStart: GroupStart
}

/** What Connect and the KafkaJS replacement need from a group consumer, beyond its public API. */
export class ConsumerInternals {
  commitsStartOnFailure = false
  private readonly deps: ConsumerInternalsDeps

  constructor(deps: ConsumerInternalsDeps) {
    this.deps = deps
  }

  /** The error that has stopped the consumer, which may still be waiting for its other handlers. */
  get failure(): Shutdown['failure'] {
    return this.deps.shutdown.failure
  }

  /**
   * Records an error as the reason for leaving the group. Call it before the consumer is closed. With `commitStart`, a
   * partition without a committed offset gets one to hold that reason, whatever the consumer's option says.
   */
  reportFailure(error: unknown, records: FailedRecords | null, { commitStart = false } = {}): void {
    this.commitsStartOnFailure ||= commitStart
    this.deps.shutdown.reportFailure(error, records)
  }

  /** Returns the leader epochs of the records that were read from a partition of this member. */
  leaderEpochs(topicPartition: TopicPartition): LeaderEpochs | undefined {
    return this.deps.fetchLoop.find(topicPartition)?.epochs
  }

  /** Returns the metadata for an offset that another client commits in place of this member. */
  startMark(topicPartition: TopicPartition): string | undefined {
    const owner = this.deps.fetchLoop.find(topicPartition)
    return owner && this.deps.groupStart.mark(owner.cursor).metadata
  }
}
