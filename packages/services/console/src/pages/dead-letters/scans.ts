import type { Client, DeadLetter, DeadLetterList, DeadLetterOptions, DeadLetterState } from '@millrace/client'
import { recordBytes, copyRecord, type DecodedRecord, RecordDecoder } from '@millrace/query'
import { SCHEMA_HEADERS } from '@millrace/registry/internal'
import { type Job, VisitorJobs } from '../jobs/visitor-jobs.ts'
import { type PageRequest, PageError } from '../page.ts'
import { type Call, DeadLetterJob } from './job.ts'
import { userRegistry } from '../schemas/user-schemas.ts'

/**
 * The maximum number of offsets that the page scans in a topic. The limit is divided among the partitions, and the
 * newest offsets are read.
 */
const MAX_OFFSETS = 100_000
const MAX_ROWS = 100
/** Records larger than this have no preview, because rows are kept in memory. */
const MAX_ROW_BYTES = 8_192
const MAX_TOPIC_LENGTH = 249
const FRESH_MS = 10_000
/**
 * The pause between scans, as a multiple of the time that the last scan took. This limits the load that an open tab
 * puts on the cluster.
 */
const PAUSE = 10

/** The dead letter topic that a page shows. */
export interface Source {
  readonly name: string
  readonly topicId: string
  readonly partitions: number
  /**
   * When the user last finished sending records back. A scan from before that time may still show those records as
   * waiting.
   */
  readonly sentMs: number | null
}

export interface Row extends DecodedRecord {
  readonly state: DeadLetterState
  /** The record's size if its key and value were too large to keep, or null if they were kept. */
  readonly omittedBytes: number | null
}

export interface Sample {
  /** The newest dead letters of one cause, the newest first. */
  readonly rows: readonly Row[]
  /** The number of dead letters of all causes, by minute since the Unix epoch. */
  readonly perMinute: ReadonlyMap<number, number>
}

/** A background read with a cached result. The previous result stays visible while the read is repeated. */
export class Scan<T> implements Job {
  job: DeadLetterJob<T>
  private previous: DeadLetterJob<T> | null = null
  private readonly call: Call<T>
  private readonly freshMs: number

  constructor(call: Call<T>, freshMs = FRESH_MS) {
    this.freshMs = freshMs
    this.call = call
    this.job = new DeadLetterJob(call)
  }

  get isRunning(): boolean {
    return this.job.isRunning
  }

  /** The job whose outcome the page shows. */
  get shown(): DeadLetterJob<T> {
    return this.isRunning ? (this.previous ?? this.job) : this.job
  }

  get isStale(): boolean {
    const { isRunning, result, ageMs, tookMs } = this.job
    return !isRunning && (result === null || ageMs > Math.max(this.freshMs, PAUSE * tookMs))
  }

  repeat(): void {
    this.previous = this.job.result === null && this.job.error === null ? null : this.job
    this.job = new DeadLetterJob(this.call)
  }

  stop(): void {
    this.job.stop()
  }
}

export const SCAN_LIMITS = { maxPerVisitor: 8, maxKept: 32, maxRunning: 4, stoppedAfterMs: 60_000, keptMs: 60_000 }
const lists = new VisitorJobs<Scan<DeadLetterList>>(SCAN_LIMITS)
const samples = new VisitorJobs<Scan<Sample>>(SCAN_LIMITS)

/** Counts the newest dead letters of a topic by cause, with the user's own client. */
export function scanCauses(request: PageRequest, source: Source): Promise<Scan<DeadLetterList>> {
  const { deadLetters } = request.visitor.client
  return getOrStart(lists, request, {
    key: [source.name, source.topicId, source.sentMs],
    call: (options) => deadLetters.list(source.name, { ...options, last: lastOf(source) }),
  })
}

/** Reads the rows of one cause and the data of the chart. */
export function scanRecords(request: PageRequest, source: Source, cause: string): Promise<Scan<Sample>> {
  const { client } = request.visitor
  const decoder = new RecordDecoder({ registry: userRegistry(request), onForbidden: 'report' })
  return getOrStart(samples, request, {
    key: [source.name, source.topicId, source.sentMs, cause],
    call: (options) => readSample(client, source.name, { ...options, last: lastOf(source), cause, decoder }),
  })
}

function lastOf({ partitions }: Source): number {
  return Math.ceil(MAX_OFFSETS / partitions)
}

export async function getOrStart<T>(
  scans: VisitorJobs<Scan<T>>,
  { visitor }: PageRequest,
  { key, call, freshMs }: { readonly key: readonly unknown[]; readonly call: Call<T>; readonly freshMs?: number },
): Promise<Scan<T>> {
  const name = JSON.stringify(key)
  let scan = scans.touch(visitor, name)
  if (scan === null) {
    if (!scans.canStart(visitor)) throw new PageError(503, 'Too many topics are being read.', 'Try again in a minute.')
    scan = new Scan(call, freshMs)
    scans.add(visitor, name, scan)
  } else if (scan.isStale && scans.canStart(visitor)) scan.repeat()
  // A caller that passes `freshMs` accepts an older result, so it does not wait while the scan is being refreshed.
  await (freshMs === undefined ? scan.job : scan.shown).awaitBriefly()
  return scan
}

type KeptRow = Omit<Row, 'decoded'>

async function readSample(
  { deadLetters }: Client,
  topic: string,
  { cause, decoder, ...options }: DeadLetterOptions & { readonly decoder: RecordDecoder },
): Promise<Sample> {
  const perMinute = new Map<number, number>()
  let kept: KeptRow[] = []
  for await (const letter of deadLetters.read(topic, options)) {
    const minute = Math.floor(letter.timestamp / 60_000)
    perMinute.set(minute, (perMinute.get(minute) ?? 0) + 1)
    if (letter.cause === cause) kept.push(toRow(letter))
    if (kept.length === 2 * MAX_ROWS) kept = newestRows(kept)
  }
  const rows = newestRows(kept)
  const decoded = await decoder.decodeAll(rows)
  return { perMinute, rows: rows.map((row, at) => ({ ...row, ...(decoded[at] as DecodedRecord), topic })) }
}

function newestRows(rows: readonly KeptRow[]): KeptRow[] {
  return rows.toSorted((a, b) => b.timestamp - a.timestamp || b.offset - a.offset).slice(0, MAX_ROWS)
}

/**
 * Converts a dead letter to a table row. The row's `topic` is set to the origin topic for decoding, because the
 * record's schemas are registered under the origin topic's subjects.
 */
function toRow({ topic, origin, partition, offset, timestamp, key, value, headers, state }: DeadLetter): KeptRow {
  const owner = origin !== null && origin.length <= MAX_TOPIC_LENGTH ? origin : topic
  const schemaHeaders = headers.filter(
    (header) => header.key === SCHEMA_HEADERS.key || header.key === SCHEMA_HEADERS.value,
  )
  const record = { topic: owner, partition, offset, timestamp, key, value, headers: schemaHeaders }
  const bytes = recordBytes(record)
  if (bytes <= MAX_ROW_BYTES) return { ...copyRecord(record), state, omittedBytes: null }
  return { ...record, key: null, value: null, headers: [], state, omittedBytes: bytes }
}
