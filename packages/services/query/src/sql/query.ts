import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { RecordDecoder } from '../decoding/record-decoder.ts'
import { Engine } from '../engine/engine.ts'
import { type QueryRow, type ResultColumns, sizeOfRow } from '../engine/messages.ts'
import { QueryLimitError } from '../errors.ts'
import type { ResultNote } from '../notes.ts'
import { DEFAULTS, type QueryBounds } from './bounds.ts'
import { loadTopic, type ScanStats } from './load.ts'
import { planQuery, type TopicPlan, withAdvice } from './plan.ts'
import { LoadFindings, RowWriter } from './rows.ts'

export interface QueryOptions extends QueryBounds {
  readonly decode: RecordDecoder
  readonly signal?: AbortSignal | undefined
  /** Called while a topic is read. */
  readonly onProgress?: ((seen: ScanStats) => void) | undefined
  /**
   * The size limit for a row. The result is cut off before the first larger row, and a note says so. If no limit is
   * set, a row over 150 MB is an error.
   */
  readonly maxRowBytes?: number | undefined
}

/** A running query whose topics are loaded, and whose rows can be read. */
export interface OpenQuery extends ResultColumns {
  readonly seen: readonly ScanStats[]
  /** The rows in batches. SQLite computes them on demand. */
  readonly rows: AsyncIterable<readonly QueryRow[]>
  /** Returns notes on what the result omits or approximates. Some notes appear only after the rows are read. */
  readonly notes: () => Promise<readonly ResultNote[]>
}

const ROWS_PER_BATCH = 1_000

/** Loads the topics of a statement, and calls `use` with its result. The SQLite process exits when `use` completes. */
export async function withQuery<T>(
  client: Client,
  sql: string,
  options: QueryOptions,
  use: (query: OpenQuery) => Promise<T>,
): Promise<T> {
  const maxMs = options.maxMs ?? DEFAULTS.maxMs
  const timeout = new AbortController()
  const timer = setTimeout(() => timeout.abort(tooLong(maxMs)), Math.min(maxMs, MAX_TIMER_MS))
  const signal = AbortSignal.any([timeout.signal, ...(options.signal === undefined ? [] : [options.signal])])
  try {
    await using engine = new Engine({ maxMemoryBytes: options.maxMemoryBytes ?? DEFAULTS.maxMemoryBytes, signal })
    const plan = await planQuery(client, engine, sql, options)
    const { maxBytes = DEFAULTS.maxBytes, maxRowBytes = Number.POSITIVE_INFINITY, onProgress = () => {} } = options
    const seen: ScanStats[] = []
    const ofRecords: ResultNote[] = []
    const findings = new LoadFindings()
    for (const topic of plan.topics) {
      const writer = new RowWriter(options.decode, plan, topic, findings)
      const own = await loadTopic(topic, { client, engine, writer, maxBytes, signal, onProgress })
      seen.push(own.seen)
      if (own.isPartial && plan.topics.length > 1 && plan.uses.matchesTables) throw partialJoin(topic)
      ofRecords.push(...(own.seen.isCut ? [truncationNote(topic)] : []), ...own.notes, ...writer.gaps.notes)
    }
    const columns = await engine.request('run', { sql, maxRowBytes, findings, skipUndecodable: plan.skipUndecodable })
    const notes = async (): Promise<readonly ResultNote[]> => [...ofRecords, ...(await engine.request('notes', {}))]
    return await use({ ...columns, seen, rows: readRows(engine), notes })
  } catch (error) {
    signal.throwIfAborted()
    throw withAdvice(error as Error)
  } finally {
    clearTimeout(timer)
  }
}

function truncationNote({ topic, maxRecords, isFromStart }: TopicPlan): ResultNote {
  const message = `Only the ${isFromStart ? 'first' : 'last'} ${maxRecords} of the records of ${topic} were read.`
  return { kind: 'record-limit', message, topic, count: maxRecords }
}

/** A join often needs all records of one topic, such as a table of customers, and only the user knows of which. */
function partialJoin({ topic }: TopicPlan): MillraceError {
  const message = `The range leaves out records of ${topic}, which the join or subquery may need.`
  return new MillraceError('REQUEST_REFUSED', message, {
    fix: "Query all records, and limit each topic in the statement, as in: from orders o join … where o.time > datetime('now', '-1 hour').",
  })
}

/** The longest delay that Node's timers support. A longer one would fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1

function tooLong(maxMs: number): QueryLimitError {
  return new QueryLimitError('time', `The query took longer than ${maxMs / 1_000} s.`)
}

/** Yields the remaining rows of the running statement. */
export async function* readRows(engine: Engine): AsyncGenerator<readonly QueryRow[]> {
  for (;;) {
    const rows = await engine.request('next', { max: ROWS_PER_BATCH })
    if (rows.length === 0) return
    yield rows
  }
}

export interface QueryResult extends ResultColumns {
  readonly rows: readonly QueryRow[]
  /** Whether the result was truncated. */
  readonly isCut: boolean
  readonly seen: readonly ScanStats[]
  /** Notes on what the result omits or approximates. */
  readonly notes: readonly ResultNote[]
}

export interface ResultLimits {
  /** The maximum number of rows. Default 1,000. */
  readonly maxRows?: number | undefined
  /** The result ends after this many bytes, or before a single row larger than this. Default 20 MB. */
  readonly maxResultBytes?: number | undefined
}

/**
 * Reads the topics of a statement and returns its first rows. Rejects with `MillraceError`, whose `fix` says what to
 * do.
 */
export function runQuery(
  client: Client,
  sql: string,
  { maxRows = 1_000, maxResultBytes = 20e6, ...options }: QueryOptions & ResultLimits,
): Promise<QueryResult> {
  return withQuery(
    client,
    sql,
    { maxRowBytes: maxResultBytes, ...options },
    async ({ columns, formats, seen, ...query }) => {
      const { rows, hasMore } = await firstRows(query.rows, { maxRows, maxResultBytes })
      const message = `The result has more rows than these ${rows.length}.`
      const notes = [...(await query.notes()), ...(hasMore ? [{ kind: 'row-limit', message } as const] : [])]
      return { columns, formats, rows, isCut: notes.some(({ kind }) => kind === 'row-limit'), seen, notes }
    },
  )
}

async function firstRows(
  all: OpenQuery['rows'],
  { maxRows, maxResultBytes }: { readonly maxRows: number; readonly maxResultBytes: number },
): Promise<{ readonly rows: readonly QueryRow[]; readonly hasMore: boolean }> {
  const rows: QueryRow[] = []
  let bytes = 0
  for await (const batch of all)
    for (const row of batch) {
      if (rows.length === maxRows || bytes > maxResultBytes) return { rows, hasMore: true }
      rows.push(row)
      bytes += sizeOfRow(row)
    }
  return { rows, hasMore: false }
}
