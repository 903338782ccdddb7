import { BUDGETS, MillraceError, sizeText } from '@millrace/base'
import type { Client } from '@millrace/client'
import { estimateQuery, type QueryResult, type RecordDecoder, runQuery, type ScanStats } from '@millrace/query'
import { type Failure, toProblem } from '../failures.ts'
import type { Job } from '../jobs/visitor-jobs.ts'
import { boundsOf, type QuerySettings } from './query-settings.ts'
import { QuerySlots } from './query-slots.ts'

/** Limits the result size, because the console keeps rows in memory and nobody reads more on a page. */
const MAX_ROWS = 10_000

/** Limits concurrent queries, because each runs in its own process with a copy of its records. */
const slots = new QuerySlots()

interface QueryJobOptions {
  readonly client: Client
  readonly sql: string
  readonly decode: RecordDecoder
  readonly settings: QuerySettings
  /** The stored bytes of a topic; null if they are unknown. */
  readonly bytesOf: (topic: string) => number | null
}

/** A running or finished SQL query. */
export class QueryJob implements Job {
  readonly sql: string
  readonly settings: QuerySettings
  readonly startedMs = Date.now()
  result: QueryResult | null = null
  problem: Pick<Failure, 'message' | 'fix'> | null = null
  tookMs: number | null = null
  /** Whether the query is queued until other queries free up memory. */
  isWaiting = true
  /** The scan statistics of each topic. */
  readonly seen = new Map<string, ScanStats>()
  private readonly stopping = new AbortController()

  constructor(options: QueryJobOptions) {
    this.sql = options.sql
    this.settings = options.settings
    void this.run(options)
  }

  get isRunning(): boolean {
    return this.tookMs === null
  }

  get readBytes(): number {
    return (this.result?.seen ?? [...this.seen.values()]).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  stop(): void {
    const fix = 'Run it again, and keep its page open until it has finished.'
    this.stopping.abort(new MillraceError('REQUEST_REFUSED', 'The query was stopped.', { fix }))
  }

  private async run(options: QueryJobOptions): Promise<void> {
    try {
      this.result = await slots.run(this.stopping.signal, () => this.execute(options))
    } catch (error) {
      this.problem = toProblem(error)
    }
    this.tookMs = Date.now() - this.startedMs
  }

  private async execute({ client, sql, decode, settings, bytesOf }: QueryJobOptions): Promise<QueryResult> {
    const { signal } = this.stopping
    this.isWaiting = false
    const bounds = { ...boundsOf(settings), maxMemoryBytes: BUDGETS.queryMemoryBytes }
    const estimates = await estimateQuery(client, sql, { ...bounds, signal, bytesOf })
    checkSize(
      estimates.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0),
      bounds.maxBytes,
    )
    return runQuery(client, sql, {
      ...bounds,
      decode,
      maxRows: MAX_ROWS,
      maxResultBytes: BUDGETS.resultBytes,
      signal,
      onProgress: (seen) => void this.seen.set(seen.topic, seen),
    })
  }
}

function checkSize(bytes: number, maxBytes: number): void {
  if (bytes <= maxBytes) return
  throw new MillraceError(
    'REQUEST_REFUSED',
    `Not run: it would read ${sizeText(bytes)}, and ${sizeText(maxBytes)} are allowed.`,
    {
      fix: 'Choose a shorter range, or raise the scan limit.',
    },
  )
}
