import { bug, type PlantedBug, rare } from './bug.ts'

const SCHEDULER = 'sdk/client/src/consumer/scheduler.ts'

/** Bugs in the consumer: at least one for each invariant of the scenario `consumers`. */
export const CONSUMER_BUGS: readonly PlantedBug[] = [
  ...[
    bug('a record is committed with the rest of its batch', [
      'sdk/client/src/consumer/queue.ts',
      'entry.next = this.hasOpenRecords ? (entry.records[entry.count - 1] as ConsumedRecord).offset + 1 : batch.next',
      'entry.next = batch.next',
    ]),
    bug('a paused partition hands out what it has fetched', [SCHEDULER, '&& !isPaused && ', '&& ']),
    bug('a consumer fetches although its memory is full', [
      SCHEDULER,
      'if (this.budget.bytes < this.half)\n      return { cursors: wanted.toSorted(byTurn), bytes: Math.min(this.half, backlogRoom),',
      'if (this.budget.bytes >= 0)\n      return { cursors: wanted.toSorted(byTurn), bytes: this.half,',
    ]),
    bug('a partition that does not move keeps the others from being fetched', [
      SCHEDULER,
      'wanted.filter(isDue)',
      'wanted.filter(() => false)',
    ]),
    bug('a member abandons its ID after ILLEGAL_GENERATION', [
      'sdk/client/src/group/membership/classic-protocol.ts',
      'if (errorCode === ErrorCode.ILLEGAL_GENERATION) this.formerId = this.memberId',
      '',
    ]),
  ].map((planted) => rare('consumers', planted)),
  rare(
    ['consumers', 'concurrency:20,orderBy:key'],
    bug('a close leaves out records that others have overtaken', [
      SCHEDULER,
      'return retries.length > 0 ? -1',
      'return true ? -1',
    ]),
  ),
  rare(
    'stalled-consumers',
    bug('a member hands out records after its session', [
      'sdk/client/src/consumer/fetch-loop.ts',
      'group === null ? null : group.awaitConfirmation(wallMs)',
      'null',
    ]),
  ),
]
