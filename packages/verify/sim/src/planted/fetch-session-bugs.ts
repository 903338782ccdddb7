import { bug, type PlantedBug } from './bug.ts'

export const FETCH_SESSION_BUGS: readonly PlantedBug[] = [
  bug('a fetch is answered with what compaction left without records, though records follow', [
    'cluster/kafka-api/src/fetch/pending-fetch.ts',
    'if (partition.skipIfEmpty(slice)) {',
    'if (false) {',
  ]),
  bug('a partition with new records is left out of an incremental answer', [
    'cluster/kafka-api/src/fetch/fetch-session.ts',
    'this.bytes > 0 ||\n',
    '',
  ]),
  bug('a fetch session goes on under an epoch that is not its next', [
    'cluster/kafka-api/src/fetch/fetch-context.ts',
    'if (session.epoch !== sessionEpoch) return ErrorCode.INVALID_FETCH_SESSION_EPOCH\n',
    '',
  ]),
  bug('a fetch session reads on where it began', [
    'cluster/kafka-api/src/fetch/fetch-session.ts',
    'known.setRequest(entry)\n          continue',
    'continue',
  ]),
  bug('a fetch session forgets no partition', [
    'cluster/kafka-api/src/fetch/fetch-session.ts',
    'for (const topic of forgotten) this.forget(topic, removed)\n',
    '',
  ]),
]
