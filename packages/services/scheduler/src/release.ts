import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import { DELIVERY_HEADERS } from '@millrace/records'
import { claim, ClaimProducer, ConflictError } from './claim.ts'
import type { WaitingRecord } from './payloads.ts'
import { type ScheduleReader, toEntry } from './schedule-reader.ts'

/** `already-due`: the record was left as it is, so that it keeps its order. */
export type ReleaseOutcome = 'released' | 'already-due' | 'not-waiting'

const ATTEMPTS = 3

/**
 * Makes waiting records due now, one after the other, and yields the outcome of each. A record is replaced with a claim, so one that is delivered or
 * cancelled meanwhile does not come back. The transactional ID is `millrace-release-TOPIC`, because that of the scheduler would fence it.
 */
export async function* release(
  client: Client,
  reader: ScheduleReader,
  scheduleIds: readonly string[],
): AsyncGenerator<{ readonly scheduleId: string; readonly outcome: ReleaseOutcome }, void> {
  const transactionalId = `millrace-release-${reader.log.target}`
  // A record may fit into the schedule topic only with compression.
  await using producer = new ClaimProducer(client, { transactionalId, compression: 'gzip' })
  for (const scheduleId of scheduleIds) yield { scheduleId, outcome: await releaseOne(producer, reader, scheduleId) }
}

async function releaseOne(
  producer: ClaimProducer,
  reader: ScheduleReader,
  scheduleId: string,
): Promise<ReleaseOutcome> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const waiting = await reader.record(scheduleId)
    if (waiting === null) return 'not-waiting'
    const nowMs = Date.now()
    if (toEntry(reader.log.target, waiting).dueMs <= nowMs) return 'already-due'
    try {
      const by = dueAt(waiting, nowMs)
      await producer.transaction((transaction) => claim(transaction, reader.log, [{ waiting, by }]))
      return 'released'
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error
    }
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
