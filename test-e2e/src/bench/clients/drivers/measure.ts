// The process that benchmarks one client. `measure` receives a job from `main.ts`, runs it, and replies with a
// figure. The other files in this directory are the drivers, one per client. Each follows its client's documented
// performance advice, but always uses acks=all and idempotence.
import { median } from '../../../harness/report/statistics.ts'
import { type BenchRecord, recordSource, type Shape } from '../payload.ts'

export type Task = 'import' | 'latency' | 'singles' | 'batches' | 'read'

export interface Job {
  readonly task: Task
  readonly bootstrap: readonly string[]
  readonly topic: string
  readonly shape: Shape
  readonly seconds: number
  /** The number of records in the topic to be read, or 0 if the job writes records instead. */
  readonly records: number
  /** A module that imports packages from the directory in which the client is installed. */
  readonly installed: string
}

export interface Measurement {
  /** Milliseconds, or thousands of records per second. */
  readonly value: number
  /** The CPU time of all threads of the client's process, in microseconds per record. */
  readonly cpuUs?: number
}

export type Answer = Measurement | { readonly error: string }

export interface BenchProducer {
  /** Resolves when the record is acknowledged. */
  send(record: BenchRecord): Promise<unknown>
  /** Resolves when all records are acknowledged. */
  sendMany(records: readonly BenchRecord[]): Promise<unknown>
}

export interface BenchClient {
  /** Creates a producer tuned for `aim`. With `latency`, each record is awaited before the next is sent. */
  producer(topic: string, aim: 'latency' | 'throughput'): Promise<BenchProducer>
  /** Reads a topic from its start, and calls `onRecord` for each record, until the process ends. */
  readInGroup(topic: string, group: string, onRecord: OnRecord): Promise<unknown>
}

export type OnRecord = (record: { readonly key: Uint8Array | null; readonly value: Uint8Array | null }) => void

/** Imports a package from the directory of the installed client. */
export type Load = (name: string) => Promise<unknown>

const BATCH_RECORDS = 500
const BATCHES_AT_ONCE = 8
/** The maximum number of unacknowledged records when sending one record per call. */
const WINDOW = 1_000
const CLOCK_EVERY = 100

/**
 * Counts records until the time is up or the last record arrives. An initial warm-up for JIT compilation is excluded.
 */
class Meter {
  readonly over: Promise<Measurement>
  ended = false
  private resolve: (measurement: Measurement) => void = () => undefined
  private readonly job: Job
  private count = 0
  private checkAt = 1
  private firstAt = 0
  private from: { readonly at: number; readonly count: number; readonly cpuUs: number } | null = null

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
      if (isWarm) this.from = { at: now, count: this.count, cpuUs: cpuUs() }
    } else if (isLast || now - this.from.at >= seconds * 1_000) this.end(now, this.from)
  }

  private end(now: number, from: NonNullable<Meter['from']>): void {
    const count = this.count - from.count
    this.ended = true
    this.resolve({ value: count / (now - from.at), cpuUs: (cpuUs() - from.cpuUs) / count })
  }
}

function cpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** Sends one record per call, with many calls in flight. */
async function sendSingles(producer: BenchProducer, job: Job): Promise<Measurement> {
  const meter = new Meter(job)
  const next = recordSource(job.shape)
  let waiting = 0
  const failed = new Promise<never>((_, reject) => {
    const acknowledged = (): void => {
      waiting--
      meter.add(1)
      if (waiting <= WINDOW / 2) more()
    }
    const more = (): void => {
      if (meter.ended) return
      for (; waiting < WINDOW; waiting++) producer.send(next()).then(acknowledged, reject)
    }
    more()
  })
  return await Promise.race([meter.over, failed])
}

async function sendBatches(producer: BenchProducer, job: Job): Promise<Measurement> {
  const meter = new Meter(job)
  const records = Array.from({ length: BATCH_RECORDS }, recordSource(job.shape))
  const worker = async (): Promise<void> => {
    while (!meter.ended) {
      await producer.sendMany(records)
      meter.add(records.length)
    }
  }
  await Promise.all(Array.from({ length: BATCHES_AT_ONCE }, worker))
  return await meter.over
}

/** Sends records sequentially, awaiting each one. */
async function sendAndWait(producer: BenchProducer, { shape, seconds }: Job): Promise<Measurement> {
  const next = recordSource(shape)
  const times: number[] = []
  const started = performance.now()
  const warmUntil = started + seconds * 500
  let coldUs = 0
  for (let now = started; now < warmUntil + seconds * 1_000;) {
    await producer.send(next())
    const end = performance.now()
    if (now >= warmUntil) times.push(end - now)
    else coldUs = cpuUs()
    now = end
  }
  return { value: median(times), cpuUs: (cpuUs() - coldUs) / times.length }
}

async function read(client: BenchClient, job: Job): Promise<Measurement> {
  const meter = new Meter(job)
  const onRecord: OnRecord = ({ key, value }) => {
    const isIntact = job.shape === 'events' ? key?.length && value?.length : value?.length === job.shape
    if (!isIntact) throw new Error(`read a key of ${key?.length} bytes and a value of ${value?.length} bytes`)
    meter.add(1)
  }
  const reading = client.readInGroup(job.topic, `${job.topic}-${process.pid}`, onRecord)
  // Watch only for a rejection, because some clients resolve as soon as reading has started.
  const failed = new Promise<never>((_, reject) => void reading.catch(reject))
  return await Promise.race([meter.over, failed])
}

async function run(open: () => Promise<BenchClient>, job: Job): Promise<Measurement> {
  const startMs = performance.now()
  const client = await open()
  if (job.task === 'import') return { value: performance.now() - startMs }
  if (job.task === 'read') return await read(client, job)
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
    run(() => open(load, job), job).then(answer, (error: unknown) =>
      answer({ error: error instanceof Error ? error.message : String(error) }),
    )
  })
}
