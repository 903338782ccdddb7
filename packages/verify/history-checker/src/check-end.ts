import { logName } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex, PartitionHistory } from './history-index.ts'

/**
 * Checks that the final read found every record that was acknowledged with acks=all or that any client had read.
 * Records below the log start offset are exempt.
 */
export function checkEnd(index: HistoryIndex, partition: PartitionHistory, findings: Findings): void {
  const start = partition.finalStart ?? 0
  const lost = (offset: number): boolean => offset >= start && !partition.readInTheEnd.has(offset)
  for (const send of partition.sends) {
    if (!index.isCommitted(send)) continue
    const value = send.values.find(({ offset }) => lost(offset))
    if (value !== undefined)
      findings.add(
        ...partition.describeAbsence(
          'unseen',
          value.value,
          `was acknowledged at offset ${value.offset} of ${logName(partition)}, but that offset is not in the log`,
        ),
        send,
      )
  }
  for (const [offset, { value, operation }] of partition.read)
    if (lost(offset) && isVisible(index, value))
      findings.add(
        ...partition.describeAbsence(
          'vanished',
          value,
          `was read at offset ${offset} of ${logName(partition)}, but that offset is not in the log at the end`,
        ),
        operation,
      )
}

/**
 * Whether a value is visible to `read_committed` consumers. A value can appear in a poll without being visible, because
 * `read_uncommitted` consumers also see aborted records.
 */
function isVisible(index: HistoryIndex, value: string): boolean {
  const sender = index.senders.get(value)
  return sender === undefined || index.isVisible(sender.operation)
}

/** Checks that the log start offset is explained by the requested deletions. */
export function checkLogStart(partition: PartitionHistory, findings: Findings): void {
  for (const operation of [...partition.polls, ...partition.lookups]) {
    const { kind, asked, answer = -1, logStart = -1 } = operation
    const start = kind === 'poll' ? logStart : asked === 'earliest' ? answer : -1
    if (start > partition.deletable)
      findings.add(
        'log-start',
        `the log of ${logName(partition)} starts at ${start}, but only records below ${partition.deletable} may be deleted`,
        operation,
      )
  }
}
