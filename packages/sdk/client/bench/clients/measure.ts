// The process that benchmarks one client. `measure` receives a job from `compare.ts`, runs it, and replies with a
// sample. The other files in this directory are the drivers, one per client. Each follows its client's documented
// performance advice, but always uses acks=all.
import { setTimeout as sleep } from 'node:timers/promises'
import { payload } from '../payload.ts'

export type Task = 'start' | 'latency' | 'singles' | 'batches' | 'read' | 'read-group' | 'idle'

export interface Job {
  readonly task: Task
  readonly bootstrap: readonly string[]
  readonly idempotent: boolean
  readonly topic: string
  /** The size of a record's value. */
  readonly bytes: number
  readonly seconds: number
  /** The number of records in the topic to be read, or 0 if the job writes records instead. */
  readonly records: number
  /** A module that imports packages from the directory in which the client is installed. */
  readonly installed: string
}

/** The measured quantities. Durations are in milliseconds, memory in bytes, and CPU time in seconds. */
export type Metric =
  | 'rate'
  | 'cpuPerMillion'
  | 'peakBytes'
  | 'p50Ms'
  | 'p99Ms'
  | 'importMs'
  | 'firstAckMs'
  | 'cpuMsPerSecond'
export type Sample = Partial<Record<Metric, number>>
export type Answer = { readonly sample: Sample } | { readonly error: string }

export interface BenchProducer {
  /** Resolves when the record is acknowledged. */
  send(value: Buffer): Promise<unknown>
  /** Resolves when all records are acknowledged. */
  sendMany(values: readonly Buffer[]): Promise<unknown>
}

export interface BenchClient {
  /** Creates a producer tuned for `aim`. With `latency`, each record is awaited before the next is sent. */
  producer(topic: string, aim: 'latency' | 'throughput'): Promise<BenchProducer>
  /**
   * Reads a topic from its start without a group, and calls `onRecord` with the size of each value, until the process
   * ends.
   */
  readonly read: ((topic: string, onRecord: (bytes: number) => void) => Promise<unknown>) | null
  readInGroup(topic: string, group: string, onRecord: (bytes: number) => void): Promise<unknown>
}

/** Imports a package from the directory of the installed client. */
export type Load = (name: string) => Promise<unknown>

const BATCH_RECORDS = 500
const BATCHES_AT_ONCE = 8
/** The maximum number of unacknowledged records when sending one record per call. */
const WINDOW = 1_000
const CLOCK_EVERY = 100
/**
 * The wait before measuring an idle process. V8 shrinks its heap twice in the first 20 s, which would dominate the
 * result.
 */
const IDLE_WARM_UP_MS = 25_000
/** The length of the idle measurement, enough for several heartbeats and empty fetches. */
const IDLE_MS = 10_000

/**
 * Counts records until the time is up or the last record arrives. An initial warm-up for JIT compilation is excluded.
 */
class Meter {
  readonly over: Promise<Sample>
  ended = false
  private resolve: (sample: Sample) => void = () => undefined
  private readonly job: Job
  private count = 0
  private checkAt = 1
  private firstAt = 0
  private from: { readonly at: number; readonly count: number; readonly cpu: NodeJS.CpuUsage } | null = null

  constructor(job: Job) {
    this.job = job
    this.over = new Promise((resolve) => (this.resolve = resolve))
  }

  add(count: number): void {
    this.count += count
    if (this.count >= this.checkAt && !this.ended) this.check(performance.now())
  }

  private check(now: number): void {
    const { seconds, records } = this.job
    if (this.firstAt === 0) this.firstAt = now
    const isLast = records > 0 && this.count >= records
    this.checkAt = records > 0 ? Math.min(this.count + CLOCK_EVERY, records) : this.count + CLOCK_EVERY
    if (this.from === null) {
      const isWarm = now - this.firstAt > seconds * 500 || (records > 0 && this.count >= records / 4)
      if (isWarm) this.from = { at: now, count: this.count, cpu: process.cpuUsage() }
    } else if (isLast || now - this.from.at >= seconds * 1_000) this.end(now, this.from)
  }

  private end(now: number, from: NonNullable<Meter['from']>): void {
    const { user, system } = process.cpuUsage(from.cpu)
    const count = this.count - from.count
    this.ended = true
    this.resolve({
      rate: (count * 1_000) / (now - from.at),
      cpuPerMillion: (user + system) / count,
      peakBytes: process.resourceUsage().maxRSS * 1_024,
    })
  }
}

/** Sends one record per call, with many calls in flight. */
async function sendSingles(producer: BenchProducer, job: Job): Promise<Sample> {
  const meter = new Meter(job)
  const value = payload(job.bytes)
  let waiting = 0
  const failed = new Promise<never>((_, reject) => {
    const acknowledged = (): void => {
      waiting--
      meter.add(1)
      if (waiting <= WINDOW / 2) more()
    }
    const more = (): void => {
      if (meter.ended) return
      for (; waiting < WINDOW; waiting++) producer.send(value).then(acknowledged, reject)
    }
    more()
  })
  return await Promise.race([meter.over, failed])
}

async function sendBatches(producer: BenchProducer, job: Job): Promise<Sample> {
  const meter = new Meter(job)
  const values = Array.from({ length: BATCH_RECORDS }, () => payload(job.bytes))
  const worker = async (): Promise<void> => {
    while (!meter.ended) {
      await producer.sendMany(values)
      meter.add(values.length)
    }
  }
  await Promise.all(Array.from({ length: BATCHES_AT_ONCE }, worker))
  return await meter.over
}

/** Sends records sequentially, awaiting each one. */
async function sendAndWait(producer: BenchProducer, { bytes, seconds }: Job): Promise<Sample> {
  const value = payload(bytes)
  const times: number[] = []
  const started = performance.now()
  const warmUntil = started + seconds * 500
  for (let now = started; now < warmUntil + seconds * 1_000;) {
    await producer.send(value)
    const end = performance.now()
    if (now >= warmUntil) times.push(end - now)
    now = end
  }
  times.sort((a, b) => a - b)
  return { p50Ms: times[times.length >> 1] ?? 0, p99Ms: times[Math.floor(times.length * 0.99)] ?? 0 }
}

async function read(client: BenchClient, job: Job): Promise<Sample> {
  const meter = new Meter(job)
  const onRecord = (bytes: number): void => {
    if (bytes !== job.bytes) throw new Error(`read a value of ${bytes} bytes, and ${job.bytes} were written`)
    meter.add(1)
  }
  if (job.task === 'read' && client.read === null) throw new Error('it reads in groups only')
  const reading =
    job.task === 'read' && client.read !== null
      ? client.read(job.topic, onRecord)
      : client.readInGroup(job.topic, `${job.topic}-${process.pid}`, onRecord)
  // Watch only for a rejection, because some clients resolve as soon as reading has started.
  const failed = new Promise<never>((_, reject) => void reading.catch(reject))
  return await Promise.race([meter.over, failed])
}

/** Measures an idle producer and group member, after they have exchanged one record. */
async function idle(client: BenchClient, { topic, bytes }: Job): Promise<Sample> {
  const producer = await client.producer(topic, 'latency')
  await producer.send(payload(bytes))
  await new Promise((resolve, reject) => void client.readInGroup(topic, topic, resolve).catch(reject))
  await sleep(IDLE_WARM_UP_MS)
  const before = process.cpuUsage()
  await sleep(IDLE_MS)
  const { user, system } = process.cpuUsage(before)
  return { cpuMsPerSecond: (user + system) / IDLE_MS }
}

async function start(open: () => Promise<BenchClient>, { topic, bytes }: Job): Promise<Sample> {
  const value = payload(bytes)
  const started = performance.now()
  const client = await open()
  const importMs = performance.now() - started
  const producer = await client.producer(topic, 'latency')
  await producer.send(value)
  return { importMs, firstAckMs: performance.now() - started, peakBytes: process.resourceUsage().maxRSS * 1_024 }
}

async function run(open: () => Promise<BenchClient>, job: Job): Promise<Sample> {
  if (job.task === 'start') return await start(open, job)
  const client = await open()
  if (job.task === 'idle') return await idle(client, job)
  if (job.task === 'read' || job.task === 'read-group') return await read(client, job)
  const producer = await client.producer(job.topic, job.task === 'latency' ? 'latency' : 'throughput')
  if (job.task === 'latency') return await sendAndWait(producer, job)
  return job.task === 'singles' ? await sendSingles(producer, job) : await sendBatches(producer, job)
}

/** Runs one job with this client and ends the process, without closing the client. */
export function measure(open: (load: Load, job: Job) => Promise<BenchClient>): void {
  const answer = (value: Answer): void => void process.send?.(value, () => process.exit(0))
  process.once('message', (job: Job) => {
    const load: Load = async (name) => {
      const installed = (await import(job.installed)) as { load: Load }
      return await installed.load(name)
    }
    run(() => open(load, job), job).then(
      (sample) => answer({ sample }),
      (error: unknown) => answer({ error: error instanceof Error ? error.message : String(error) }),
    )
  })
}
