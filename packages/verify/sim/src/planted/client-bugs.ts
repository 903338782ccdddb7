import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in the client library. The programs that use the library must detect each bug. */
export const CLIENT_BUGS: readonly PlantedBug[] = [
  bug('a record that may be written counts as refused', [
    'sdk/client/src/producer/failed-batches.ts',
    'if (!(outcome instanceof Error) && !MAYBE_WRITTEN.has(outcome.errorCode as ErrorCode)) batch.refused()',
    'batch.refused()',
  ]),
  bug('a producer takes back records that may be written', [
    'sdk/client/src/producer/failed-batches.ts',
    'if (batch.maybeWritten || !batch.withdrawRecords()) return',
    'if (!batch.withdrawRecords()) return',
  ]),
  bug('a batch is repeated with new sequence numbers', [
    'sdk/client/src/producer/failed-batches.ts',
    'if (isRetriable(error)) return this.retry({ queue, batch }, error)',
    'if (isRetriable(error)) return queue.sequence?.beginEpoch(), batch.resetSequences(), this.retry({ queue, batch }, error)',
  ]),
  bug('a record waits for its leader for ever', [
    'sdk/client/src/producer/sender.ts',
    'this.failed.expire(queue, queue.takeExpired(now))',
    '',
  ]),
  bug('a producer accepts any number of records', [
    'sdk/client/src/producer/intake.ts',
    'return this.bufferedBytes < this.deps.bufferBytes',
    'return this.bufferedBytes >= 0',
  ]),
  bug('a closed producer keeps a timer', ['sdk/client/src/producer/intake.ts', 'this.watching?.cancel()', '']),
  bug('nobody hears of the room that expired records leave', [
    'sdk/client/src/producer/intake.ts',
    'timeout(accepted.record)) } this.admit()',
    'timeout(accepted.record)) }',
  ]),
  bug('an unknown error of a broker ends a consumer', [
    'sdk/client/src/error-reactions.ts',
    "UNKNOWN_SERVER_ERROR: 'continue'",
    "UNKNOWN_SERVER_ERROR: 'fail'",
  ]),
  bug('a producer does not copy records that have to wait', [
    'sdk/client/src/producer/intake.ts',
    'const own = encoding === null ? { ...accepted, record: ownRecord(accepted.record, this.deps) } : accepted',
    'const own = accepted',
  ]),
  bug('a closed consumer keeps its connections', [
    'sdk/client/src/group/group-consumer.ts',
    'for (const pool of [this.fetchPool, this.coordinatorPool, this.joinPool]) pool.close()',
    'for (const pool of [this.coordinatorPool, this.joinPool]) pool.close()',
  ]),
  bug('a consumer skips records whose schema is missing', [
    'sdk/client/src/consumer/record-preparation.ts',
    '    cursor.queue.trim()\n',
    '    while (cursor.queue.hasOpenRecords) cursor.queue.done(cursor.queue.takeEntry())\n',
  ]),
].map((planted) => rare('real-clients', planted))
