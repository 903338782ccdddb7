// Decides how many jobs a worker fetches, and from which brokers. With too few, the worker idles during each round
// trip. With too many, it holds jobs that other workers could run. It cannot simply release the excess, because each
// release counts toward a job's delivery limit.

/** How much a fetch may acquire. */
export interface Demand {
  readonly maxRecords: number
  readonly maxBytes: number
  /** Whether the fetch uses a short maximum wait instead of a long poll. */
  readonly isBrief?: boolean
}

export interface TopicDemand {
  /** How many jobs the worker wants beyond its free slots. Negative if too many jobs are already waiting. */
  readonly extra: number
  /**
   * The most jobs of this topic that one fetch should acquire. More would stay locked for too long, while other workers
   * could run them.
   */
  readonly tolerated: number
}

/** What a worker wants from all brokers together. */
export interface WorkerDemand extends Demand {
  readonly freeSlots: number
  /** Returns the demand for a topic, or null if the worker already has enough jobs of that topic. */
  readonly ofTopic: (topic: string) => TopicDemand | null
}

/** What a worker wants from one broker. */
export interface BrokerDemand extends Demand {
  readonly topics: ReadonlySet<string>
}

/**
 * The most work, measured in handler time, that one fetch should acquire from a single topic. A fetch has one record
 * limit for all its topics, so a topic with slow jobs could otherwise fill a limit that was sized for fast jobs.
 */
const TOLERATED_MS = 1_000
/**
 * A worker prefetches enough jobs to stay busy for this many round trips (the prefetch horizon): one for the request in
 * flight, one for the next fetch, and one for jitter.
 */
const HORIZON_ROUND_TRIPS = 3
/** The minimum prefetch horizon, so that short jobs are fetched in batches even when latency is low. */
const MIN_HORIZON_MS = 100
/**
 * Jobs that last longer than this many round trips are not prefetched. Fetching them on demand leaves a slot idle for
 * at most a tenth of the time.
 */
const LONG_JOB_ROUND_TRIPS = 15
/**
 * A job that takes more than this many times `longJobMs` counts as stalled, and is left out of the average job
 * duration.
 */
const STALL_LONG_JOBS = 4
/**
 * At most this many jobs are prefetched for each recently completed job. This keeps the prefetch small while the
 * estimate of the job duration rests on only a few jobs.
 */
const GROWTH = 4
const MAX_JOBS_PER_MS = 10
/** The cap on a round-trip sample, so that one stalled response does not make the worker hoard jobs afterwards. */
const MAX_ROUND_TRIP_MS = 500
/** The weight of a new sample in the moving average of the round-trip time. */
const SAMPLE_WEIGHT = 1 / 4

/**
 * Decides how many jobs a worker fetches beyond its free slots: as many as its handlers could finish within the next
 * few round trips. The estimate is based on job durations, not on measured throughput. Too small a prefetch lowers the
 * throughput, so an estimate based on throughput would stay too low.
 */
export class Prefetch {
  private readonly concurrency: number
  private horizonMs = MIN_HORIZON_MS
  private longJobMs = MIN_HORIZON_MS
  /**
   * Statistics of recent jobs. `jobs` includes the stalled jobs, and `totalMs` excludes them. All three values decay
   * exponentially, with `horizonMs` as the time constant.
   */
  private jobs = 0
  private stalls = 0
  private totalMs = 0
  private updatedMs = Number.NEGATIVE_INFINITY

  constructor(concurrency: number) {
    this.concurrency = concurrency
  }

  /**
   * How many jobs this worker can finish within `TOLERATED_MS`. 0 if the jobs are long, or their duration is unknown.
   */
  get tolerated(): number {
    return this.jobs === 0 || this.areLong ? 0 : (TOLERATED_MS * this.concurrency * this.jobs) / this.totalMs
  }

  private get areLong(): boolean {
    return this.totalMs / this.longJobMs + STALL_LONG_JOBS * this.stalls > this.jobs
  }

  finished(startMs: number, nowMs: number): void {
    this.decay(nowMs)
    this.jobs++
    const durationMs = nowMs - startMs
    if (durationMs > STALL_LONG_JOBS * this.longJobMs) this.stalls++
    else this.totalMs += durationMs
  }

  limit(roundTripMs: number, nowMs: number): number {
    this.horizonMs = Math.max(MIN_HORIZON_MS, HORIZON_ROUND_TRIPS * roundTripMs)
    this.longJobMs = Math.max(MIN_HORIZON_MS, LONG_JOB_ROUND_TRIPS * roundTripMs)
    this.decay(nowMs)
    const justified = Math.floor(GROWTH * this.jobs)
    if (justified === 0 || this.areLong) return 0
    const jobsPerMs = Math.min((this.concurrency * this.jobs) / this.totalMs, MAX_JOBS_PER_MS)
    return Math.min(justified, Math.ceil(jobsPerMs * this.horizonMs))
  }

  private decay(nowMs: number): void {
    const weight = Math.exp((this.updatedMs - nowMs) / this.horizonMs)
    this.jobs *= weight
    this.stalls *= weight
    this.totalMs *= weight
    this.updatedMs = nowMs
  }
}

/** Whether a fetch acquired none, some or all of the jobs that it asked for. */
const FILL = { empty: 0, partial: 1, full: 2 } as const

/** Uses past fetches to estimate a broker's round-trip time, and whether the broker has jobs waiting. */
export class Supply {
  /** The topics of the assigned partitions that this broker leads. */
  topics: ReadonlySet<string> = new Set()
  /** The topics with a backlog: they returned jobs in a fetch that hit its limit, and have not run out since. */
  private readonly backlogs = new Set<string>()
  private lastFetched: ReadonlySet<string> = new Set()
  private fill: number = FILL.empty
  private averageMs = 0

  /**
   * The average duration of a fetch that does not have to wait for jobs. It includes the time that the broker takes to
   * store the acknowledgements sent with the fetch.
   */
  get roundTripMs(): number {
    return this.averageMs
  }

  /** Records that a response contained jobs of this topic. Call it before `fetched`. */
  delivered(topic: string): void {
    this.backlogs.add(topic)
  }

  fetched({ maxRecords, isBrief, topics }: BrokerDemand, records: number, elapsedMs: number): void {
    this.lastFetched = topics
    if (records < maxRecords) for (const topic of topics) this.backlogs.delete(topic)
    this.fill = records >= maxRecords ? FILL.full : records > 0 ? FILL.partial : FILL.empty
    // Sample only brief fetches that returned records. Other fetches may include an unknown long-poll wait.
    if (isBrief === true && records > 0)
      this.averageMs += SAMPLE_WEIGHT * (Math.min(elapsedMs, MAX_ROUND_TRIP_MS) - this.averageMs)
  }

  /** Treats a failed broker as empty, so that its share of the demand goes to other brokers. */
  failed(): void {
    this.fill = FILL.empty
  }

  /**
   * Returns the part of the worker's demand to fetch from this broker. Brokers are ranked by their last fetch: empty,
   * partial or full. This broker splits the demand only with brokers of the same or a higher rank, so idle brokers do
   * not reduce a busy broker's share.
   *
   * After a full fetch, the next fetch uses a short wait, so that its duration measures the round-trip time.
   */
  share(demand: WorkerDemand, all: readonly Supply[]): BrokerDemand | null {
    const peers = all.filter((other) => other === this || other.fill >= this.fill)
    const wanted = [...this.topics].flatMap((topic) => {
      const own = demand.ofTopic(topic)
      if (own === null) return []
      return [{ ...own, topic, extra: own.extra / peers.filter(({ topics }) => topics.has(topic)).length }]
    })
    if (wanted.length === 0) return null
    const recordsFor = (topics: readonly TopicDemand[]): number => {
      const records = topics.reduce((sum, { extra }) => sum + extra, demand.freeSlots / peers.length)
      return Math.max(1, Math.ceil(Math.min(records, demand.maxRecords / peers.length)))
    }
    // Alternate between fetching the topics with long jobs and the topics with short jobs. In a combined fetch, a
    // backlog of long jobs could fill the high record limit that was meant for short jobs.
    const total = recordsFor(wanted)
    const { long = [], short = [] } = Object.groupBy(wanted, (entry) =>
      this.backlogs.has(entry.topic) && Math.max(entry.tolerated, recordsFor([entry])) < total ? 'long' : 'short',
    )
    const isLongNext = short.length === 0 || (long.length > 0 && short.some(({ topic }) => this.lastFetched.has(topic)))
    const chosen = isLongNext ? long : short
    return {
      topics: new Set(chosen.map(({ topic }) => topic)),
      maxRecords: recordsFor(chosen),
      maxBytes: Math.ceil(demand.maxBytes / peers.length),
      // Use a short wait if this fetch omits a topic, because that topic may need a fetch soon.
      isBrief: demand.isBrief === true || this.fill === FILL.full || chosen.length < this.topics.size,
    }
  }
}
