import { appendTo } from '@millrace/base'
import { logName, type Operation, type ProducerSequence } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex, PartitionHistory } from './history-index.ts'

/** Checks that no two producers were assigned the same producer ID. */
export function checkProducerIds({ producers }: HistoryIndex, findings: Findings): void {
  const given = new Map<number, Operation>()
  for (const operation of producers) {
    const { producerId } = operation.numbered as ProducerSequence
    const other = given.get(producerId)
    if (other !== undefined)
      findings.add(
        'producer-id-given-twice',
        `producer id ${producerId} was assigned to two producers`,
        other,
        operation,
      )
    given.set(producerId, operation)
  }
}

/**
 * Checks that an idempotent producer's batches are in sequence order, without gaps within an epoch. Skipped if records
 * may have been deleted, because deletion can make a broker forget the producer and accept any sequence number.
 */
export function checkSequences(index: HistoryIndex, partition: PartitionHistory, findings: Findings): void {
  if (partition.deletable > 0) return
  for (const sends of byProducer(partition)) {
    let last: { readonly send: Operation; readonly offset: number } | null = null
    let before: Operation | null = null
    for (const send of sends) {
      const offset = findBatchOffset(send, partition)
      if (offset !== null) {
        if (last !== null && offset <= last.offset)
          findings.add(
            'producer-order',
            `batches of an idempotent producer are in the wrong order in ${logName(partition)}`,
            last.send,
            send,
          )
        if (index.complete && before !== null && sameEpoch(before, send) && findBatchOffset(before, partition) === null)
          findings.add(
            'producer-gap',
            `a batch of an idempotent producer is in ${logName(partition)}, but the one before it is missing`,
            before,
            send,
          )
        last = { send, offset }
      }
      before = send
    }
  }
}

/** Groups the idempotent sends by producer, each group in sequence order. */
function byProducer({ sends }: PartitionHistory): Iterable<readonly Operation[]> {
  const found = new Map<number, Operation[]>()
  for (const send of sends) {
    if (send.numbered === undefined) continue
    const { producerId } = send.numbered
    appendTo(found, producerId, send)
  }
  return found.values()
}

function sameEpoch(one: Operation, other: Operation): boolean {
  return one.numbered?.epoch === other.numbered?.epoch
}

/** The offset of a batch, as it was acknowledged or read. */
function findBatchOffset({ values }: Operation, { offsetsByValue }: PartitionHistory): number | null {
  const [first] = values
  return first === undefined ? null : (offsetsByValue.get(first.value)?.[0] ?? null)
}
