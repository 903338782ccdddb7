import { logName, type Operation } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex, PartitionHistory, Reader } from './history-index.ts'

/**
 * Checks each poll: its values were sent to this partition, each offset has only one value, and everything is below the
 * high watermark.
 */
export function checkReads(index: HistoryIndex, partition: PartitionHistory, findings: Findings): void {
  for (const poll of partition.polls) {
    for (const { value, offset } of poll.values) {
      const first = partition.read.get(offset) as Reader
      if (first.value !== value)
        findings.add(
          'inconsistent-offsets',
          `offset ${offset} of ${logName(partition)} had two values: ${first.value} and ${value}`,
          first.operation,
          poll,
        )
      // Normally, only a value's first read is checked against its send. With transactions, check every read, because
      // not all readers are allowed to see the same values.
      const isKnown = first.value === value && first.operation !== poll && !partition.hasTransactions
      if (!isKnown) checkWriter(index, poll, value, findings)
    }
    checkWatermark(poll, findings)
  }
}

function checkWriter({ senders }: HistoryIndex, poll: Operation, value: string, findings: Findings): void {
  const sender = senders.get(value)
  if (sender === undefined) return findings.add('phantom', `${value} was read, but no client has sent it`, poll)
  const { operation } = sender
  if (operation.topic !== poll.topic || operation.partition !== poll.partition)
    findings.add('phantom', `${value} was read, but it was sent to another partition`, operation, poll)
  else if (operation.invokedUs > poll.endedUs)
    findings.add('phantom', `${value} was read before it was sent`, operation, poll)
  else if (operation.outcome === 'fail')
    findings.add('G1a', `${value} was read, but its send was rejected`, operation, poll)
  else if (operation.transaction !== undefined) checkTransaction(operation, poll, value, findings)
}

function checkTransaction(send: Operation, poll: Operation, value: string, findings: Findings): void {
  const { name, outcome } = send.transaction as NonNullable<Operation['transaction']>
  if (poll.committedOnly !== true) return
  if (poll.transaction?.name === name)
    findings.add('precommitted-read', `transaction ${name} has read its own ${value} before its commit`, send, poll)
  else if (outcome === 'aborted' || outcome === 'open')
    findings.add(
      'G1a',
      `${value} was read, but transaction ${name} was ${outcome === 'open' ? 'never committed' : outcome}`,
      send,
      poll,
    )
}

function checkWatermark(poll: Operation, findings: Findings): void {
  const last = poll.values.at(-1)
  const { highWatermark = -1 } = poll
  if (last !== undefined && highWatermark >= 0 && last.offset >= highWatermark)
    findings.add(
      'beyond-watermark',
      `${last.value} at offset ${last.offset} is not below the high watermark ${highWatermark}`,
      poll,
    )
}
