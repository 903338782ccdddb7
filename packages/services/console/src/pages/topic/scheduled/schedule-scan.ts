import type { Client, DeadLetterOptions } from '@millrace/client'
import type { WaitingRetries } from '@millrace/client/internal'
import { copyRecord, type DecodedRecord, recordBytes, RecordDecoder } from '@millrace/query'
import { scheduledTargets, type ScheduleEntry, ScheduleReader, type ScheduleSummary } from '@millrace/scheduler'
import { getOrStart, type Scan, SCAN_LIMITS } from '../../dead-letters/scans.ts'
import { VisitorJobs } from '../../jobs/visitor-jobs.ts'
import type { PageRequest } from '../../page.ts'
import { userRegistry } from '../../schemas/user-schemas.ts'

/** The limits of a scan. Indexing 500,000 records takes 20 MB of memory. */
export const READ_LIMITS = { timeoutMs: 30_000, maxRecords: 500_000 }
const MAX_ROWS = 50
/** Records larger than this have no preview, because rows are kept in memory. */
const MAX_ROW_BYTES = 8_192
const STEPS = 60
const MINUTE_MS = 60_000
const UNITS = [
  { unit: 'minute', stepMs: MINUTE_MS },
  { unit: 'hour', stepMs: 60 * MINUTE_MS },
  { unit: 'day', stepMs: 1_440 * MINUTE_MS },
  { unit: 'week', stepMs: 7 * 1_440 * MINUTE_MS },
] as const

/** The number of records due in each time interval. */
export interface Histogram {
  readonly unit: string
  readonly startMs: number
  readonly stepMs: number
  readonly counts: readonly number[]
}

export interface Row extends Pick<ScheduleEntry, 'scheduleId' | 'dueMs'> {
  /** The decoded record, or null if it is too large to preview. */
  readonly record: DecodedRecord | null
  readonly bytes: number
}

export interface Schedule extends ScheduleSummary {
  readonly readMs: number
  /** The waiting retries of a retry topic. Null for other topics, or if the schedule was read only in part. */
  readonly retries: WaitingRetries | null
  readonly histogram: Histogram
  /** The first records, in the order of their delivery. */
  readonly rows: readonly Row[]
}

type ScanResult = Schedule | 'no-schedule'

const scans = new VisitorJobs<Scan<ScanResult>>(SCAN_LIMITS)

/** Reads the records that are scheduled for later delivery to a topic, with the user's own client. */
export function scanSchedule(request: PageRequest, topic: { name: string; id: unknown }): Promise<Scan<ScanResult>> {
  const { client } = request.visitor
  const decoder = new RecordDecoder({ registry: userRegistry(request), onForbidden: 'report' })
  return getOrStart(scans, request, {
    key: [topic.name, topic.id],
    call: (options) => readSchedule(client, topic.name, { ...options, decoder }),
  })
}

async function readSchedule(
  client: Client,
  topic: string,
  { signal, onProgress, decoder }: Pick<DeadLetterOptions, 'signal' | 'onProgress'> & { decoder: RecordDecoder },
): Promise<ScanResult> {
  // Check that the schedule topic exists, because a request for a missing schedule topic would create it. List the
  // topics instead of using the snapshot, which may be stale.
  if (!scheduledTargets(await client.admin.listTopics(signal && { signal })).includes(topic)) return 'no-schedule'
  using reader = await ScheduleReader.open(client, topic, {
    ...READ_LIMITS,
    signal,
    onProgress: (progress) => onProgress?.({ ...progress, sent: 0 }),
  })
  const readMs = Date.now()
  const summary = reader.summary(readMs)
  const spanMs = (summary.lastDueMs ?? readMs) - readMs
  const { unit, stepMs } = UNITS.find((candidate) => spanMs < (STEPS - 1) * candidate.stepMs) ?? UNITS[3]
  const startMs = Math.floor(readMs / stepMs) * stepMs
  const histogram = { unit, startMs, stepMs, counts: reader.histogram({ startMs, stepMs, steps: STEPS }) }
  const rows: Row[] = []
  for await (const entry of reader.entries(MAX_ROWS)) {
    signal?.throwIfAborted()
    rows.push(await toRow(entry, decoder))
  }
  return { ...summary, readMs, retries: reader.log.retries(), histogram, rows }
}

async function toRow(entry: ScheduleEntry, decoder: RecordDecoder): Promise<Row> {
  const { topic, scheduleId, dueMs, key, value, headers } = entry
  const record = { topic, partition: 0, offset: 0, timestamp: dueMs, key, value, headers }
  const bytes = recordBytes(record)
  const [decoded = null] = bytes > MAX_ROW_BYTES ? [] : await decoder.decodeAll([copyRecord(record)])
  return { scheduleId, dueMs, record: decoded, bytes }
}
