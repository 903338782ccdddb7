import { BUDGETS } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import {
  recordBytes,
  compileFilter,
  type RecordDecoder,
  type SearchOptions,
  type SearchState,
  TopicSearch,
} from '@millrace/query'
import { type Failure, toProblem } from '../../failures.ts'
import { type Job, VisitorJobs } from '../../jobs/visitor-jobs.ts'
import { type PageRequest, PageError } from '../../page.ts'
import { MATCHES_PER_PAGE, type MessagesUrl } from './messages-url.ts'

const MAX_FOUND = 1_000
/** A search checks the total size of its results each time it has found this many more matches. */
const MATCHES_PER_RUN = 20
/**
 * The longest expected gap between automatic refreshes. A request after a longer gap is assumed to be a user action.
 */
const MAX_REFRESH_MS = 30_000

/** A search through a topic, which runs while its page is being viewed. */
export class SearchJob implements Job {
  decoder: RecordDecoder
  problem: Pick<Failure, 'message' | 'fix'> | null = null
  /** Identifies the search as the user typed it. */
  readonly question: string
  readonly askedMs: number
  /** Whether the filter looks at the column `error`, which depends on the subjects in the registry. */
  private readonly readsErrors: boolean
  private options: SearchOptions
  private search: TopicSearch
  /** The time at which a page last displayed this search, or null if the search was not running at that time. */
  private shownRunningMs: number | null = null
  /**
   * Whether the search has failed with an error that the user has not seen yet. The search is not retried until the
   * error has been shown.
   */
  private hasFailed = false
  private running: AbortController | null = null
  private startedMs = 0
  private searchedMs = 0

  constructor(request: PageRequest, decoder: RecordDecoder, { topic, address }: Wanted) {
    const { start, partition, filter } = address
    this.decoder = decoder
    this.question = searchKey(request)
    this.askedMs = request.nowMs
    this.options = {
      client: request.visitor.client,
      topic: topic.name,
      filter: compileFilter(filter),
      decode: decoder,
      from: typeof start === 'object' ? { timestamp: start.timeMs } : undefined,
      partitions: partition === null ? undefined : [partition],
      maxFound: MATCHES_PER_RUN,
    }
    this.readsErrors = this.options.filter.kind === 'condition' && /\berror\b/i.test(filter)
    this.search = new TopicSearch(this.options)
  }

  get isText(): boolean {
    return this.options.filter.kind === 'text'
  }

  get state(): SearchState {
    return this.search.state
  }

  get isRunning(): boolean {
    return this.running !== null
  }

  /** Whether a page is still polling for the search to finish. */
  get isAwaited(): boolean {
    return this.shownRunningMs !== null && performance.now() - this.shownRunningMs < MAX_REFRESH_MS
  }

  /** Called when a page displays the search. */
  shown(): void {
    this.hasFailed = false
    this.shownRunningMs = this.isRunning ? performance.now() : null
  }

  /**
   * Extends the search to newly written records when the user repeats it. Does nothing while a page is polling for the
   * result, because a search of a busy topic would never finish if each poll extended it.
   */
  async addNewRecords(): Promise<void> {
    if (this.isRunning || this.isAwaited || this.hasFailed || this.state.position === null) return
    this.problem = null
    try {
      const hasNew = await this.search.extend()
      if (hasNew && this.isFull && !this.isRunning) this.restart()
    } catch (error) {
      this.fail(error)
    }
  }

  /** Begins again with a new decoder, if a schema that was registered since could change the result. */
  forgetSchemas(decoder: RecordDecoder): void {
    if (this.isRunning || this.isAwaited || this.hasFailed) return
    if (!this.readsErrors && !this.state.notes.some(({ kind }) => kind === 'undecoded' || kind === 'not-utf8')) return
    this.decoder = decoder
    this.options = { ...this.options, decode: decoder }
    this.restart()
  }

  private restart(): void {
    this.search = new TopicSearch(this.options)
    this.searchedMs = 0
  }

  /** Whether the matches have reached their count or size limit. */
  get isFull(): boolean {
    const { found } = this.state
    const bytes = found.reduce((sum, record) => sum + recordBytes(record), 0)
    return found.length >= MAX_FOUND || bytes >= BUDGETS.resultBytes
  }

  /** The estimated time remaining, or null if there is no estimate yet. */
  get leftMs(): number | null {
    const { readRecords, totalRecords } = this.state
    const spent = this.searchedMs + (this.isRunning ? performance.now() - this.startedMs : 0)
    return readRecords === 0 ? null : (spent / readRecords) * (totalRecords - readRecords)
  }

  /** Whether the search is paused and must continue in order to find `wanted` matches. */
  canResume(wanted: number): boolean {
    return !this.isRunning && !this.hasFailed && !this.state.isDone && !this.isEnough(wanted)
  }

  /** Continues the search until it has `wanted` matches. */
  resume(wanted: number): void {
    if (!this.canResume(wanted)) return
    const running = new AbortController()
    this.running = running
    this.startedMs = performance.now()
    this.problem = null
    void this.run(running.signal, wanted).finally(() => {
      this.searchedMs += performance.now() - this.startedMs
      this.running = null
    })
  }

  stop(): void {
    this.running?.abort()
  }

  private fail(error: unknown): void {
    this.problem = toProblem(error)
    this.hasFailed = true
  }

  private isEnough(wanted: number): boolean {
    return this.isFull || this.state.foundInOrder >= wanted
  }

  private async run(signal: AbortSignal, wanted: number): Promise<void> {
    try {
      while (!signal.aborted && !this.state.isDone && !this.isEnough(wanted)) await this.search.run(signal)
    } catch (error) {
      this.fail(error)
    }
  }
}

interface Wanted {
  readonly topic: TopicState
  readonly address: MessagesUrl
}

const searches = new VisitorJobs<SearchJob>({
  maxPerVisitor: 10,
  get maxKept() {
    return BUDGETS.keptResults
  },
  get maxRunning() {
    return BUDGETS.parallelSearches
  },
  stoppedAfterMs: 10_000,
  keptMs: 600_000,
})

const FULL = {
  message: 'Too many searches are running in this console.',
  fix: 'Try again when one of them has finished.',
}

function searchKey({ params, query }: PageRequest): string {
  return JSON.stringify([params['topic'], ...['at', 'filter', 'partition', 'key', 'value'].map((name) => query[name])])
}

/**
 * Returns the time against which relative times such as "2 h ago" are resolved. While a page polls a running search,
 * this is the time of the first request, so that every poll refers to the same search.
 */
export function searchBegunMs(request: PageRequest): number {
  const question = searchKey(request)
  const awaited = searches.allOf(request.visitor).find(([, job]) => job.isAwaited && job.question === question)
  return awaited?.[1].askedMs ?? request.nowMs
}

function jobName({ topic, address: { filter, start, partition, decoders } }: Wanted): string {
  return JSON.stringify([topic.id, filter, start, partition, decoders])
}

/** Extends the search that the URL specifies, so that it includes the records and schemas that are new. */
export async function renewSearch({ visitor }: PageRequest, decoder: RecordDecoder, wanted: Wanted): Promise<void> {
  const { isStopped, open, found } = wanted.address
  const job = isStopped ? null : searches.touch(visitor, jobName(wanted))
  // To open a match or to ask for more of them does not repeat the search.
  if (open === null && found === MATCHES_PER_PAGE) job?.forgetSchemas(decoder)
  await job?.addNewRecords()
}

/**
 * Returns the search that the URL specifies. The search is resumed, unless the URL marks it as paused. Throws if the
 * search filter is invalid.
 */
export function searchFor(request: PageRequest, decoder: RecordDecoder, wanted: Wanted): SearchJob {
  const { visitor } = request
  const { found, isStopped } = wanted.address
  const name = jobName(wanted)
  const known = searches.touch(visitor, name)
  if (known === null && !searches.canStart(visitor)) throw new PageError(503, FULL.message, FULL.fix)
  const job = known ?? new SearchJob(request, decoder, wanted)
  if (known === null) searches.add(visitor, name, job)
  if (isStopped) job.stop()
  // This search cannot resume, because too many others are running. Show a note instead of throwing, so that the
  // matches found so far stay visible.
  else if (job.canResume(found) && !searches.canStart(visitor)) job.problem = FULL
  else job.resume(found)
  return job
}
