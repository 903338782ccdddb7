import { ErrorCode } from '@millrace/base'
import type { BatchOrigin, MarkerBatch, ProducerBatch, ProducerCheckResult } from './batch.ts'
import type { UnknownProducers } from './unknown-producers.ts'
import { COORDINATOR_EPOCH, EPOCH, TXN_START_OFFSET } from './producer-rows.ts'
import type { ProducerRows } from './producer-rows.ts'
import { lastSequence, nextSequence } from './sequence.ts'

/** The offset of a batch that is accepted but not appended yet. */
export const NOT_APPENDED = -1

export const ACCEPTED: ProducerCheckResult = Object.freeze({ outcome: 'accepted' })
const STAGED: ProducerCheckResult = Object.freeze({ outcome: 'staged' })

/** Whether the producer fields are valid. Ids above 2^53 are never assigned. */
export function hasValidProducer({ producerId, producerEpoch, lastOffsetDelta }: ProducerBatch): boolean {
  return Number.isSafeInteger(producerId) && producerId >= 0 && producerEpoch >= 0 && lastOffsetDelta >= 0
}

/** Returns a rejection if the batch header has invalid producer fields, or else null. */
export function invalidHeader(batch: ProducerBatch, origin: BatchOrigin): ProducerCheckResult | null {
  if (hasValidProducer(batch) && (batch.baseSequence >= 0 || origin === 'coordinator')) return null
  const { producerId, producerEpoch, baseSequence } = batch
  return reject(
    ErrorCode.INVALID_RECORD,
    `invalid producer fields: id ${producerId}, epoch ${producerEpoch}, base sequence ${baseSequence}`,
  )
}

/**
 * Checks a batch from a known producer, applying Apache Kafka's rules in Kafka's order. Duplicates are detected first,
 * so a retry succeeds even if the producer has since opened a transaction. The epoch is checked before the sequence
 * number. A duplicate older than the producer's last five batches is reported as out of order.
 */
// oxlint-disable-next-line max-params -- an options object would be allocated for each batch.
export function checkKnownProducer(
  rows: ProducerRows,
  row: number,
  batch: ProducerBatch,
  origin: BatchOrigin,
  unknownProducers: UnknownProducers | null,
): ProducerCheckResult {
  const epoch = rows.integer(row, EPOCH)
  const numbered = origin !== 'coordinator' && !batch.control
  const slot = numbered ? findOriginal(rows, row, batch) : -1
  if (slot >= 0) return duplicate(rows, row, slot)
  if (batch.producerEpoch < epoch)
    return reject(
      ErrorCode.INVALID_PRODUCER_EPOCH,
      `the batch has epoch ${batch.producerEpoch}, but producer ${batch.producerId} has epoch ${epoch}`,
    )
  if (numbered && batch.baseSequence !== expectedSequence(rows, row, batch)) {
    // Treat the producer as new if it is known only from a marker. Its earlier batches may have expired, so the next
    // sequence number is unknown. Without `unknownProducers`, only `serial` batches get this treatment. All others must
    // start at sequence 0, as in Kafka.
    const isUnknown =
      batch.producerEpoch === epoch && rows.count(row) === 0 && (unknownProducers !== null || origin === 'serial')
    return isUnknown ? checkNewProducer(batch, origin, unknownProducers) : outOfOrder(rows, row, batch)
  }
  if (!batch.control && !batch.transactional && rows.double(row, TXN_START_OFFSET) >= 0)
    return reject(
      ErrorCode.INVALID_TXN_STATE,
      `producer ${batch.producerId} has an open transaction, but the batch is not part of it`,
    )
  return ACCEPTED
}

/**
 * Checks a batch from an unknown producer. If its sequence number is above 0, there are two possible causes:
 *
 * - An earlier batch was rejected, here or by a broker that was not leader yet. This batch must not overtake it.
 * - The earlier batches are gone: they expired, were lost, or are in a deleted topic or another cluster.
 *
 * If the cause is unclear, the producer gets a retriable error, which makes it resend its oldest batch first. The
 * oldest batch must never get OUT_OF_ORDER_SEQUENCE_NUMBER, because librdkafka and kafkajs treat that as fatal. Without
 * `unknownProducers`, any sequence number is accepted, as in Kafka.
 */
export function checkNewProducer(
  batch: ProducerBatch,
  origin: BatchOrigin,
  unknownProducers: UnknownProducers | null,
): ProducerCheckResult {
  const { baseSequence, producerId } = batch
  if (origin === 'coordinator' || baseSequence === 0) return ACCEPTED
  // With a new epoch per transaction (KIP-890), the first batch must have sequence 0.
  const lowest = origin === 'transaction' ? 0 : (unknownProducers?.lowestSequence(batch) ?? baseSequence)
  if (baseSequence > lowest)
    return reject(
      ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
      `sequence ${baseSequence} of producer ${producerId}: its batch with sequence ${lowest} must be written first`,
    )
  if (baseSequence === lowest || origin === 'serial' || unknownProducers?.mayContinue(producerId) === true)
    return ACCEPTED
  // Use NOT_ENOUGH_REPLICAS, because all clients retry it and know that the batch was not written.
  return reject(
    ErrorCode.NOT_ENOUGH_REPLICAS,
    `producer ${producerId} is new in this partition but begins with sequence ${baseSequence}: retry, oldest batch first`,
  )
}

/**
 * Checks a transaction marker's producer and coordinator epochs. With KIP-890, a marker carries the bumped epoch, which
 * the producer's next transaction also uses. If a transaction is already open in that epoch, the marker is late and is
 * rejected, because it would end the wrong transaction.
 */
export function checkKnownMarker(rows: ProducerRows, row: number, marker: MarkerBatch): ErrorCode {
  if (row < 0) return ErrorCode.NONE
  const { producerEpoch, coordinatorEpoch, raisedEpoch } = marker
  if (coordinatorEpoch < rows.integer(row, COORDINATOR_EPOCH)) return ErrorCode.TRANSACTION_COORDINATOR_FENCED
  const epoch = rows.integer(row, EPOCH)
  const isOfNext = raisedEpoch && producerEpoch === epoch && rows.double(row, TXN_START_OFFSET) >= 0
  return producerEpoch < epoch || isOfNext ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.NONE
}

/** Returns the slot of the producer's recent batch that this one repeats, or -1 if there is none. */
export function findOriginal(rows: ProducerRows, row: number, batch: ProducerBatch): number {
  if (batch.producerEpoch !== rows.integer(row, EPOCH)) return -1
  return rows.find(row, lastSequence(batch.baseSequence, batch.lastOffsetDelta), batch.lastOffsetDelta)
}

function duplicate(rows: ProducerRows, row: number, slot: number): ProducerCheckResult {
  const lastOffset = rows.offsetAt(row, slot)
  if (lastOffset === NOT_APPENDED) return STAGED
  return {
    outcome: 'duplicate',
    baseOffset: lastOffset - rows.deltaAt(row, slot),
    lastOffset,
    timestampMs: rows.timestampAt(row, slot),
  }
}

/** The expected sequence number of a known producer. A new epoch starts at 0. */
function expectedSequence(rows: ProducerRows, row: number, { producerEpoch }: ProducerBatch): number {
  return producerEpoch === rows.integer(row, EPOCH) ? nextSequence(rows.lastSequence(row)) : 0
}

function outOfOrder(rows: ProducerRows, row: number, batch: ProducerBatch): ProducerCheckResult {
  const { producerId, producerEpoch, baseSequence } = batch
  return reject(
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
    `sequence ${baseSequence} of producer ${producerId} in epoch ${producerEpoch}: the next sequence must be ${expectedSequence(rows, row, batch)}`,
  )
}

function reject(error: ErrorCode, message: string): ProducerCheckResult {
  return { outcome: 'refused', error, message }
}
