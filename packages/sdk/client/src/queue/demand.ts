// How many jobs a worker fetches, and from which brokers. A worker that takes too few idles during each round trip.
// One that takes too many keeps them from other workers, and cannot give them back without using up a delivery.

/** How much a fetch may acquire. */
export interface Demand {
  readonly maxRecords: number
  readonly maxBytes: number
  /** Whether a broker without records should respond soon. */
  readonly isBrief?: boolean
}

export interface TopicDemand {
  /** How many jobs the worker wants beyond its free slots. It is negative if too many wait. */
  readonly extra: number
  /** How many jobs a fetch may bring without keeping them from other workers for long. */
  readonly tolerated: number
}

/** What a worker wants from all brokers together. */
export interface WorkerDemand extends Demand {
  readonly freeSlots: number
  /** Returns null for a topic of which the worker has enough jobs. */
  readonly ofTopic: (topic: string) => TopicDemand | null
}

/** What a worker wants from one broker. */
export interface BrokerDemand extends Demand {
  readonly topics: ReadonlySet<string>
}

/** A fetch has one limit for all its topics. The demand for the others may bring a topic this much work. */
const TOLERATED_MS = 1_000
/** A free slot waits for the request in flight and then for its own fetch. The third round trip absorbs jitter. */
const HORIZON_ROUND_TRIPS = 3
/** Even near its brokers, a worker takes work for this long, so that short jobs share their requests. */
const MIN_HORIZON_MS = 100
/** Jobs that take more round trips than this are not prefetched, because their slots idle at most a tenth of the time. */
const LONG_JOB_ROUND_TRIPS = 15
/** A job that lasts as long as this many long ones has stalled, and says nothing about the speed of the next. */
const STALL_LONG_JOBS = 4
/** A few short jobs say little about the next thousand, so each one justifies prefetching only this many. */
const GROWTH = 4
const MAX_JOBS_PER_MS = 10
/** A slower response is a stall, which must not make the worker hoard jobs afterwards. */
const MAX_ROUND_TRIP_MS = 500
/** The weight of a new sample in the moving average of the round-trip time. */
const SAMPLE_WEIGHT = 1 / 4

/**
 * Decides how many jobs a worker takes beyond its free slots: as many as its handlers could finish within the horizon.
 * That follows from the duration of jobs. The achieved rate would confirm itself, because it is low when slots idle.
 */
export class Prefetch {
  private readonly concurrency: number
  private horizonMs = MIN_HORIZON_MS
  private longJobMs = MIN_HORIZON_MS
  /** The number of recent jobs, how many of them stalled, and the duration of the others. All decay over the horizon. */
  private jobs = 0
  private stalls = 0
  private totalMs = 0
  private updatedMs = Number.NEGATIVE_INFINITY

  constructor(concurrency: number) {
    this.concurrency = concurrency
  }

  /** See `TopicDemand`. */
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

/** How much of its demand a fetch has acquired. */
const FILL = { empty: 0, partial: 1, full: 2 } as const

/** What the fetches from one broker have shown: whether jobs wait there, and how long it takes to get them. */
export class Supply {
  /** The topics of the assigned partitions that this broker leads. */
  topics: ReadonlySet<string> = new Set()
  /** The topics that had jobs in a full fetch, and have not run out since. */
  private readonly backlogs = new Set<string>()
  private lastFetched: ReadonlySet<string> = new Set()
  private fill: number = FILL.empty
  private averageMs = 0

  /** The time of a fetch that does not wait for jobs, including the write of its acknowledgements. */
  get roundTripMs(): number {
    return this.averageMs
  }

  /** A response has jobs of this topic. Call it before `fetched`. */
  delivered(topic: string): void {
    this.backlogs.add(topic)
  }

  fetched({ maxRecords, isBrief, topics }: BrokerDemand, records: number, elapsedMs: number): void {
    this.lastFetched = topics
    if (records < maxRecords) for (const topic of topics) this.backlogs.delete(topic)
    this.fill = records >= maxRecords ? FILL.full : records > 0 ? FILL.partial : FILL.empty
    // The broker may have held any other fetch for an unknown time.
    if (isBrief === true && records > 0)
      this.averageMs += SAMPLE_WEIGHT * (Math.min(elapsedMs, MAX_ROUND_TRIP_MS) - this.averageMs)
  }

  /** A broker that has failed leaves its share to the others. */
  failed(): void {
    this.fill = FILL.empty
  }

  /**
   * This broker's part of the worker's demand. It shares only with the brokers whose last fetch was at least as full,
   * so idle brokers take nothing from a busy one. After a full fetch, the next is brief and measures the round trip.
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
    // A backlog of long jobs would fill the demand for short ones, so the two kinds are fetched alternately.
    const total = recordsFor(wanted)
    const { long = [], short = [] } = Object.groupBy(wanted, (one) =>
      this.backlogs.has(one.topic) && Math.max(one.tolerated, recordsFor([one])) < total ? 'long' : 'short',
    )
    const isLongNext = short.length === 0 || (long.length > 0 && short.some(({ topic }) => this.lastFetched.has(topic)))
    const chosen = isLongNext ? long : short
    return {
      topics: new Set(chosen.map(({ topic }) => topic)),
      maxRecords: recordsFor(chosen),
      maxBytes: Math.ceil(demand.maxBytes / peers.length),
      // A topic that is left out may be needed again soon.
      isBrief: demand.isBrief === true || this.fill === FILL.full || chosen.length < this.topics.size,
    }
  }
}
