import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in the detection and repair of damaged segments. */
export const SCRUB_BUGS: readonly PlantedBug[] = [
  rare(
    ['scrub', '"read"'],
    bug('a fetch checks the CRC of only its first batch', [
      'cluster/storage/src/log/reader.ts',
      'check.whole(bytes, to)',
      'check.header(bytes, to)',
    ]),
  ),
  rare(
    ['scrub', '"nothing"'],
    bug('only leaders are scrubbed', [
      'cluster/broker/src/integrity/scrubber.ts',
      'this.deps.slots.withLog(log) === null',
      "this.deps.slots.withLog(log)?.machine.role !== 'leader'",
    ]),
  ),
  rare(
    ['scrub', 'fewer-replicas'],
    bug('a removed replica is deleted before a remaining one is verified', [
      'cluster/broker/src/integrity/retired-logs.ts',
      'isProved || log.sizeBytes === 0',
      'isProved || log.sizeBytes >= 0',
    ]),
  ),
  rare(
    'scrub',
    bug('a repair leaves damaged bytes in the new segment', [
      'cluster/storage/src/integrity/segment-repair.ts',
      'this.#file?.truncateBlocking(this.#fresh.size)',
      'undefined',
    ]),
  ),
]
