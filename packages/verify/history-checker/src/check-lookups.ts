import { ErrorCode, firstIndex } from '@millrace/base'
import { logName, type Operation } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex, PartitionHistory } from './history-index.ts'

/** The position of a client, and the leader epoch of the last batch that it has read. */
interface Progress {
  readonly epoch: number
  readonly end: number
  readonly operation: Operation
}

/** Compares the responses to ListOffsets and OffsetForLeaderEpoch with the records that were read. */
export function checkLookups(index: HistoryIndex, partition: PartitionHistory, findings: Findings): void {
  checkPositions(partition, findings)
  checkTimestamps(index, partition, findings)
}

/**
 * Checks that later responses agree with what a client has already read:
 * - The end offset never decreases.
 * - The client's position stays in range.
 * - The leader epoch of the last batch read does not end before that position.
 *
 * Requests without a leader epoch are skipped, because they may have reached a stale leader.
 */
function checkPositions(partition: PartitionHistory, findings: Findings): void {
  const progress = new Map<string, Progress>()
  for (const operation of inOrder(partition)) {
    const { client, kind, asked, epoch = -1, from = -1, answer = -1, error } = operation
    if (asked === 'epoch-end' && answer >= 0 && answer < from)
      findings.add(
        'position-lost',
        `records of an epoch were read up to offset ${from} of ${logName(partition)}, but the epoch ends at ${answer}`,
        operation,
      )
    if (epoch < 0) continue
    const known = progress.get(client)
    const later = known !== undefined && epoch >= known.epoch
    if (asked === 'latest' && later && answer < known.end)
      findings.add(
        'latest-went-back',
        `the end of ${logName(partition)} went back from ${known.end} to ${answer}`,
        known.operation,
        operation,
      )
    const outOfRange = kind === 'poll' && error === ErrorCode.OFFSET_OUT_OF_RANGE
    if (outOfRange && later && from <= known.end && partition.deletable === 0)
      findings.add(
        'position-lost',
        `${logName(partition)} was read up to offset ${from}, but this offset is out of range now`,
        known.operation,
        operation,
      )
    const end = kind === 'poll' ? (operation.values.at(-1)?.offset ?? -1) + 1 : asked === 'latest' ? answer : 0
    if (end > 0 && (known === undefined || epoch > known.epoch || end > known.end))
      progress.set(client, {
        epoch: Math.max(epoch, known?.epoch ?? 0),
        end: Math.max(end, known?.end ?? 0),
        operation,
      })
  }
}

/**
 * Checks that a timestamp lookup returns the first record at or after the timestamp. The check applies only if the
 * history contains all earlier records.
 */
function checkTimestamps({ senders }: HistoryIndex, partition: PartitionHistory, findings: Findings): void {
  const lookups = partition.lookups.filter(({ asked, answer = -1 }) => asked === 'timestamp' && answer >= 0)
  if (lookups.length === 0) return
  const known = [...partition.read]
    .map(([offset, { value }]) => ({ offset, timestampMs: senders.get(value)?.operation.timestampMs ?? -1 }))
    .sort((a, b) => a.offset - b.offset)
  const youngest: number[] = []
  for (const { timestampMs } of known) youngest.push(Math.max(timestampMs, youngest.at(-1) ?? -1))
  for (const lookup of lookups) {
    const { from = 0, answer = 0 } = lookup
    const at = firstIndex(known.length, (index) => (known[index]?.offset ?? 0) >= answer)
    const found = known[at]
    if (found?.offset === answer && found.timestampMs >= 0 && found.timestampMs < from)
      findings.add(
        'wrong-timestamp',
        `the record at offset ${answer} has the timestamp ${found.timestampMs}, but ${from} was requested`,
        lookup,
      )
    if (partition.deletable === 0 && at > 0 && (youngest[at - 1] as number) >= from)
      findings.add(
        'wrong-timestamp',
        `an earlier record than offset ${answer} of ${logName(partition)} has the timestamp ${youngest[at - 1]}`,
        lookup,
      )
  }
}

/**
 * Sorts polls and lookups by end time. This preserves each client's order, because a client has one operation per
 * partition at a time.
 */
function inOrder({ polls, lookups }: PartitionHistory): Operation[] {
  return [...polls, ...lookups].sort((a, b) => a.endedUs - b.endedUs)
}
