import { logName, type Operation } from './operation.ts'
import type { Findings } from './findings.ts'
import { isAcknowledged, type PartitionHistory } from './history-index.ts'

/** Checks that the produce acknowledgements are consistent with each other, and with the records that were read. */
export function checkWrites(partition: PartitionHistory, findings: Findings): void {
  checkAcknowledged(partition, findings)
  checkDuplicates(partition, findings)
  checkRealTime(partition, findings)
  checkConnections(partition, findings)
}

/** Checks that an offset acknowledged with acks=all never holds a different value. */
function checkAcknowledged(partition: PartitionHistory, findings: Findings): void {
  const acknowledged = new Map<number, Operation>()
  for (const send of partition.sends) {
    if (!isAcknowledged(send)) continue
    for (const { value, offset } of send.values) {
      const other = acknowledged.get(offset)
      if (other !== undefined)
        findings.add(
          'reassigned-offset',
          `offset ${offset} of ${logName(partition)} was acknowledged for two values`,
          other,
          send,
        )
      acknowledged.set(offset, send)
      const seen = partition.read.get(offset)
      if (seen !== undefined && seen.value !== value)
        findings.add(
          ...partition.describeAbsence(
            'lost-write',
            value,
            `was acknowledged at offset ${offset}, but ${seen.value} was read there`,
          ),
          send,
          seen.operation,
        )
    }
  }
}

/**
 * Checks that the log has no more copies of a value than its producer may have sent.
 *
 * Even an idempotent send can be appended again once the original batch is deleted, because a replica no longer
 * recognizes the retry. So for idempotent sends, copies that may have been deleted are not counted.
 */
function checkDuplicates(partition: PartitionHistory, findings: Findings): void {
  for (const send of partition.sends) {
    const copies = send.copies ?? 1
    const offsets = send.values.map(({ value }) => {
      const all = partition.offsetsByValue.get(value) ?? []
      return send.numbered === undefined ? all : all.filter((offset) => offset >= partition.deletable)
    })
    offsets.forEach((offsets, at) => {
      // Allow one copy even for a rejected write. If a rejected write is in the log, another check reports it as an
      // aborted read (G1a).
      if (offsets.length > Math.max(1, copies))
        findings.add(
          'duplicate',
          `${send.values[at]?.value} is in the log at the offsets ${offsets.join(' and ')}, but it was sent at most ${copies} times`,
          send,
        )
    })
    if (copies === 1) checkOrder(send, offsets, findings)
  }
}

/**
 * Checks that a send's values are in order in the log. If they were certainly sent as one batch, they must also be
 * contiguous. A real client may split a send into several batches, so only the order is checked for it.
 */
function checkOrder(send: Operation, offsets: readonly (readonly number[])[], findings: Findings): void {
  let before: { readonly at: number; readonly offset: number } | null = null
  for (const [at, [offset, ...more]] of offsets.entries()) {
    if (offset === undefined || more.length > 0) continue
    if (before !== null) {
      const gap = offset - before.offset - (at - before.at)
      const { value } = send.values[at] as { readonly value: string }
      if (send.connection === undefined ? offset <= before.offset : gap !== 0)
        findings.add(
          send.connection === undefined ? 'nonmonotonic-send' : 'torn-batch',
          `${value} is at offset ${offset}, but an earlier value of the same send is at ${before.offset}`,
          send,
        )
    }
    before = { at, offset }
  }
}

/** Checks that a send gets higher offsets than every record that was acknowledged before it began. */
function checkRealTime(partition: PartitionHistory, findings: Findings): void {
  const begun = partition.sends.filter(isAcknowledged).sort((a, b) => a.invokedUs - b.invokedUs)
  const ended = begun.slice().sort((a, b) => a.endedUs - b.endedUs)
  let last: Operation | undefined
  let at = 0
  for (const send of begun) {
    for (; (ended[at]?.endedUs ?? Infinity) < send.invokedUs; at++)
      if (last === undefined || lastOffset(ended[at] as Operation) > lastOffset(last)) last = ended[at]
    if (last !== undefined && (send.values[0]?.offset ?? 0) <= lastOffset(last))
      findings.add(
        'offset-order',
        `a record has a smaller offset than one that was acknowledged before it was sent`,
        last,
        send,
      )
  }
}

/**
 * Checks that the requests of one connection are appended in send order. Only records that were read, or acknowledged
 * with acks=all, are compared, because only their offsets are final.
 */
function checkConnections(partition: PartitionHistory, findings: Findings): void {
  const before = new Map<number, { readonly send: Operation; readonly offset: number }>()
  for (const send of partition.sends) {
    const { connection = -1, copies = 1 } = send
    if (connection < 0 || copies !== 1) continue
    const offset = finalOffset(send, partition)
    if (offset === null) continue
    const previous = before.get(connection)
    if (previous !== undefined && offset <= previous.offset)
      findings.add(
        'nonmonotonic-send',
        `two requests of connection ${connection} were appended in the wrong order`,
        previous.send,
        send,
      )
    before.set(connection, { send, offset })
  }
}

function finalOffset(send: Operation, { offsetsByValue, read }: PartitionHistory): number | null {
  const first = send.values[0]
  if (first === undefined) return null
  if (isAcknowledged(send)) return first.offset
  const offset = offsetsByValue.get(first.value)?.[0]
  return offset !== undefined && read.get(offset)?.value === first.value ? offset : null
}

function lastOffset({ values }: Operation): number {
  return values.at(-1)?.offset ?? -1
}
