import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import { DELIVERY_HEADERS } from '@millrace/records'
import { claim, ClaimProducer, ConflictError } from './claim.ts'
import { contentBytes, type WaitingRecord } from './payloads.ts'
import { dueTime } from './schedule-log.ts'
import type { ScheduleReader } from './schedule-reader.ts'

/**
 * The result of releasing a record. An `already-due` record is left unchanged, so that it keeps its place in the
 * delivery order.
 */
export type ReleaseOutcome = 'released' | 'already-due' | 'not-waiting'

const ATTEMPTS = 3
/** The maximum total size of a claim's records, which must fit into one batch. */
const CLAIM_BYTES = 256 << 10
const RECORD_OVERHEAD_BYTES = 100

/**
 * Makes waiting records due now, one at a time, and yields each outcome. Uses `claim`, so that a record that was
 * delivered or cancelled meanwhile is not revived. The transactional ID is `millrace-release-TOPIC`, to avoid fencing
 * the scheduler.
 */
export async function* release(
  client: Client,
  reader: ScheduleReader,
  scheduleIds: readonly string[],
): AsyncGenerator<{ readonly scheduleId: string; readonly outcome: ReleaseOutcome }, void> {
  await using producer = openProducer(client, reader)
  for (const scheduleId of scheduleIds) yield { scheduleId, outcome: await releaseOne(producer, reader, scheduleId) }
}

/**
 * Makes all currently waiting records due now, in delivery order, and yields the running count. Skips records that are
 * delivered, cancelled or replaced meanwhile.
 */
export async function* releaseAll(client: Client, reader: ScheduleReader): AsyncGenerator<number, void> {
  await using producer = openProducer(client, reader)
  const batch: WaitingRecord[] = []
  let [released, bytes] = [0, 0]
  for await (const record of reader.records(Infinity)) {
    batch.push(record)
    bytes += contentBytes(record) + RECORD_OVERHEAD_BYTES
    if (bytes < CLAIM_BYTES) continue
    yield (released += await releaseBatch(producer, reader, batch.splice(0)))
    bytes = 0
  }
  yield released + (await releaseBatch(producer, reader, batch))
}

function openProducer(client: Client, { log }: ScheduleReader): ClaimProducer {
  // A record may fit into the schedule topic only with compression.
  return new ClaimProducer(client, { transactionalId: `millrace-release-${log.target}`, compression: 'gzip' })
}

/**
 * Releases a batch, and resolves with the number released. On a conflict, bisects the batch to isolate the changed
 * record.
 */
async function releaseBatch(
  producer: ClaimProducer,
  reader: ScheduleReader,
  batch: readonly WaitingRecord[],
): Promise<number> {
  const nowMs = Date.now()
  const current = batch.filter(({ key, offset }) => {
    const entry = reader.log.index.get(key)
    return entry?.offset === offset && entry.dueMs > nowMs
  })
  if (current.length === 0 || (await tryRelease(producer, reader, current))) return current.length
  if (current.length === 1) return 0
  const first = await releaseBatch(producer, reader, current.splice(0, current.length >> 1))
  return first + (await releaseBatch(producer, reader, current))
}

/** Releases all of the records, or resolves with false after a conflict. */
async function tryRelease(
  producer: ClaimProducer,
  { log }: ScheduleReader,
  records: readonly WaitingRecord[],
): Promise<boolean> {
  const nowMs = Date.now()
  const replacements = records.map((waiting) => ({ waiting, by: dueAt(waiting, nowMs) }))
  try {
    await producer.transaction((transaction) => claim(transaction, log, replacements))
    return true
  } catch (error) {
    if (error instanceof ConflictError) return false
    throw error
  }
}

async function releaseOne(
  producer: ClaimProducer,
  reader: ScheduleReader,
  scheduleId: string,
): Promise<ReleaseOutcome> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const waiting = await reader.record(scheduleId)
    if (waiting === null) return 'not-waiting'
    if (dueTime(waiting) <= Date.now()) return 'already-due'
    if (await tryRelease(producer, reader, [waiting])) return 'released'
  }
  throw new MillraceError('REQUEST_REFUSED', `An application keeps replacing the scheduled record ${scheduleId}.`, {
    retriable: true,
    fix: 'Try again.',
  })
}

function dueAt({ value, headers }: WaitingRecord, nowMs: number) {
  const others = headers.filter(({ key }) => key !== DELIVERY_HEADERS.at && key !== DELIVERY_HEADERS.after)
  return { value, headers: [...others, { key: DELIVERY_HEADERS.at, value: String(nowMs) }], timestamp: nowMs }
}
