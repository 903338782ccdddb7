// Writes the logs that `contents.ts` describes. Large logs reuse one encoded batch and change only its header, which is
// much faster than encoding every batch.
import { encodeBatch, encodeMarker, readRecords, setBaseOffset, setProducer, writeBatchHeader } from '@millrace/records'
import {
  CLICK_BYTES,
  CLICKS,
  type Contents,
  FIRST_OFFSET,
  FUTURE_PARTITION,
  HISTORY,
  HOUR_MS,
  KEYS_IN_BATCH,
  PAYMENTS,
  PROFILES,
  RECORDS_IN_BATCH,
  RECORDS_IN_SEGMENT,
} from './contents.ts'
import { type LogFiles, Snapshot } from './log-files.ts'

const TRANSACTIONS_IN_SEGMENT = 500_000
const KEYS_IN_SEGMENT = 2_000_000
const NO_PRODUCERS = new Snapshot().finish()

/** The function that writes each topic's log. */
export const LOG_WRITERS: Readonly<Record<string, (log: LogFiles, contents: Contents, partition: number) => void>> = {
  [HISTORY]: writeHistory,
  [PAYMENTS]: writePayments,
  [PROFILES]: writeProfiles,
  [CLICKS]: writeClicks,
}

function writeHistory(log: LogFiles, contents: Contents): void {
  for (let baseOffset = FIRST_OFFSET; baseOffset < contents.historyEnd; baseOffset += RECORDS_IN_BATCH) {
    if (baseOffset > FIRST_OFFSET && (baseOffset - FIRST_OFFSET) % RECORDS_IN_SEGMENT === 0) log.roll(NO_PRODUCERS)
    const records = Array.from({ length: RECORDS_IN_BATCH }, (_, at) => ({
      timestamp: contents.timeOf(baseOffset + at),
      key: null,
      value: Buffer.from(String(baseOffset + at)),
    }))
    log.append(encodeBatch(records, { baseOffset, leaderEpoch: contents.epochOf(baseOffset) }))
  }
  log.close(NO_PRODUCERS)
}

function writePayments(log: LogFiles, contents: Contents): void {
  const { recentMs: timestamp, transactions } = contents
  const first = { leaderEpoch: 0, producerId: 0, producerEpoch: 0, coordinatorEpoch: 0, offset: 0, timestamp }
  const payment = encodeBatch([{ timestamp, key: null, value: Buffer.from('old') }], { ...first, transactional: true })
  const [commit, abort] = [encodeMarker({ ...first, type: 'commit' }), encodeMarker({ ...first, type: 'abort' })]
  const snapshot = new Snapshot(transactions, contents.sizes.abortedTransactions)
  for (let producerId = 0; producerId < transactions; producerId++) {
    if (producerId > 0 && producerId % TRANSACTIONS_IN_SEGMENT === 0) log.roll()
    const offset = log.endOffset
    appendAs(log, payment, producerId, 0)
    appendAs(log, contents.isCommitted(producerId) ? commit : abort, producerId, -1)
    snapshot.addProducer({ producerId, sequence: 0, offset, timestamp, coordinatorEpoch: 0 })
    if (!contents.isCommitted(producerId)) snapshot.addAborted(producerId, offset)
  }
  log.close(snapshot.finish())
}

function writeProfiles(log: LogFiles, contents: Contents): void {
  const { recentMs: timestamp, cleanedEnd, profilesEnd } = contents
  const blank = { timestamp, key: new Uint8Array(4), value: Buffer.from('name') }
  const batch = encodeBatch(Array.from({ length: KEYS_IN_BATCH }, () => blank))
  const view = new DataView(batch.buffer)
  const keyPositions = Array.from(readRecords(batch, 0), ({ key }) => (key as Uint8Array).byteOffset)
  const header = { leaderEpoch: 0, baseTimestamp: timestamp, maxTimestamp: timestamp, recordCount: KEYS_IN_BATCH }
  while (log.endOffset < profilesEnd) {
    const baseOffset = log.endOffset
    keyPositions.forEach((position, at) => view.setUint32(position, contents.keyOf(baseOffset + at)))
    writeBatchHeader(batch, { ...header, baseOffset, lastOffsetDelta: KEYS_IN_BATCH - 1 })
    log.append(batch)
    const isFull = (log.endOffset - FIRST_OFFSET) % KEYS_IN_SEGMENT === 0
    if (isFull || log.endOffset === cleanedEnd || log.endOffset === profilesEnd) log.roll(NO_PRODUCERS)
  }
  log.close(NO_PRODUCERS)
}

function writeClicks(
  log: LogFiles,
  { recentMs, clicks, clickProducer: producerId }: Contents,
  partition: number,
): void {
  const batch = encodeBatch([{ timestamp: recentMs, key: null, value: new Uint8Array(CLICK_BYTES) }])
  const header = { leaderEpoch: 0, lastOffsetDelta: 0, recordCount: 1, producerId, producerEpoch: 0 }
  for (let baseSequence = 0; baseSequence < clicks; baseSequence++) {
    const isFuture = partition === FUTURE_PARTITION && baseSequence === 0
    const timestamp = recentMs + (isFuture ? 24 * HOUR_MS : baseSequence)
    const times = { baseTimestamp: timestamp, maxTimestamp: timestamp }
    writeBatchHeader(batch, { ...header, ...times, baseOffset: log.endOffset, baseSequence })
    log.append(batch)
  }
  const last = { sequence: clicks - 1, offset: log.endOffset - 1, timestamp: recentMs + clicks - 1 }
  const snapshot = new Snapshot(1)
  snapshot.addProducer({ ...last, producerId, coordinatorEpoch: -1 })
  log.close(snapshot.finish())
}

function appendAs(log: LogFiles, batch: Uint8Array, producerId: number, baseSequence: number): void {
  setBaseOffset(batch, 0, log.endOffset)
  setProducer(batch, 0, { producerId, producerEpoch: 0, baseSequence })
  log.append(batch)
}
