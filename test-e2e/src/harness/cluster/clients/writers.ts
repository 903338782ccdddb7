// Producers of third-party clients, which write numbered records and remember the acknowledged ones.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { pauseAfter } from '../pacing.ts'

/** A running producer, which writes unique values to partition 0. */
export interface NumberedWriter {
  readonly name: string
  /** Values consist of this prefix, a dash and a number. */
  readonly prefix: string
  /** Whether retries keep the order of the records. */
  readonly ordered: boolean
  /** The number of failed sends. */
  readonly failures: number
  /** The values that the cluster acknowledged, in the order of acknowledgement. */
  readonly acknowledged: readonly string[]
  /** The time of each acknowledgement, in milliseconds on the monotonic clock. */
  readonly times: readonly number[]
  /** Writes without pauses until this many records are acknowledged. */
  hurry?(goal: number): void
  stop(): Promise<void>
}

/** The minimum pause between records after `leisurely` is called. */
const LEISURE_MS = 50

/** Writes with kafkajs. Retries each record until it is acknowledged, then writes the next. */
export class KafkaJsWriter implements NumberedWriter {
  readonly name = 'kafkajs'
  readonly ordered = true
  readonly acknowledged: string[] = []
  readonly times: number[] = []
  /** The number of failed sends, which are all retried. */
  failures = 0
  private readonly producer: Producer
  private readonly topic: string
  readonly prefix = 'js'
  private stopped = false
  private running: Promise<void> = Promise.resolve()
  private goal = Infinity

  /**
   * Tests that pause a node must lower `metadataMaxAgeMs`, because kafkajs keeps retrying an unresponsive node until
   * its metadata expires. The default is fine if the node closes its connections.
   */
  constructor(bootstrap: readonly string[], topic: string, metadataMaxAgeMs = 60_000) {
    this.topic = topic
    const retry = { initialRetryTime: 20, maxRetryTime: 50, factor: 0, multiplier: 1, retries: 1_000 }
    const kafka = new Kafka({
      clientId: 'writer',
      brokers: [...bootstrap],
      logLevel: logLevel.NOTHING,
      retry,
      connectionTimeout: 500,
      requestTimeout: 3_000,
    })
    this.producer = kafka.producer({
      maxInFlightRequests: 1,
      allowAutoTopicCreation: false,
      retry,
      metadataMaxAge: metadataMaxAgeMs,
    })
  }

  async start(): Promise<this> {
    await this.producer.connect()
    this.running = this.run()
    return this
  }

  /**
   * Slows the writer down to save CPU, because at full speed the writer and the nodes use a whole core. The writer then
   * pauses between records, except while a test is waiting in `progress`.
   */
  leisurely(): this {
    this.goal = 0
    return this
  }

  hurry(goal: number): void {
    this.goal = Math.max(this.goal, goal)
  }

  async stop(): Promise<void> {
    this.stopped = true
    await this.running
    await this.producer.disconnect()
  }

  private async run(): Promise<void> {
    for (let number = 0; !this.stopped; number++) {
      const value = `${this.prefix}-${number}`
      const startedMs = performance.now()
      while (!(await this.send(value))) if (this.stopped) return
      this.acknowledged.push(value)
      this.times.push(performance.now())
      if (this.acknowledged.length >= this.goal) await pauseAfter(startedMs, LEISURE_MS)
    }
  }

  private async send(value: string): Promise<boolean> {
    try {
      await this.producer.send({
        topic: this.topic,
        acks: -1,
        timeout: 5_000,
        messages: [{ key: null, value, partition: 0 }],
      })
      return true
    } catch {
      this.failures++
      await sleep(20)
      return false
    }
  }
}

/**
 * The length to which lines are padded. kcat reads its input in blocks of this size, so a shorter line would wait for
 * more input.
 */
const KCAT_LINE_BYTES = 1024
const PADDING = '.'

/** Settings that make librdkafka react quickly if a leader changes or does not respond. */
const QUICK: Readonly<Record<string, string>> = {
  acks: '-1',
  'max.in.flight.requests.per.connection': '1',
  'message.timeout.ms': '120000',
  'message.send.max.retries': '100000',
  'retry.backoff.ms': '50',
  'reconnect.backoff.ms': '20',
  'reconnect.backoff.max.ms': '200',
  'socket.timeout.ms': '3000',
  'request.timeout.ms': '3000',
  'topic.metadata.refresh.fast.interval.ms': '50',
  'linger.ms': '0',
}

let isKcatInstalled: boolean | undefined

/** Whether kcat is installed. If it is not, the first call prints how to install it. */
export function hasKcat(): boolean {
  if (isKcatInstalled === undefined) {
    isKcatInstalled = spawnSync('kcat', ['-V']).error === undefined
    if (!isKcatInstalled) process.stdout.write('Skipping what needs kcat. To get it: npm run setup -- programs\n')
  }
  return isKcatInstalled
}

/**
 * Writes with kcat, leaving retries to librdkafka. kcat reports how many records were delivered, but not which. The
 * list of acknowledged values is therefore reliable only after kcat has stopped without any failure.
 */
export class KcatWriter implements NumberedWriter {
  readonly name = 'kcat'
  /** False, because without idempotence, librdkafka's retries can reorder records. */
  readonly ordered = false
  readonly acknowledged: string[] = []
  readonly times: number[] = []
  failures = 0
  private readonly child: ChildProcess
  private readonly gone: Promise<unknown>
  readonly prefix = 'kcat'
  private sent = 0
  private partial = ''
  private stopped = false
  private readonly feeding: Promise<void>

  /** Pass empty settings to use librdkafka's defaults. */
  constructor(bootstrap: readonly string[], topic: string, settings = QUICK) {
    const options = Object.entries(settings).flatMap(([key, value]) => ['-X', `${key}=${value}`])
    // -E keeps kcat from exiting when librdkafka considers all brokers down. That can happen while brokers are running,
    // because a restarted broker counts as down until librdkafka reconnects to it.
    const args = ['-P', '-E', '-b', bootstrap.join(','), '-t', topic, '-p', '0', '-vvv', ...options]
    this.child = spawn('kcat', args, { stdio: ['pipe', 'ignore', 'pipe'] })
    this.child.stdin?.on('error', () => {})
    this.child.stderr?.on('data', (chunk: Buffer) => this.parseOutput(chunk.toString()))
    this.gone = once(this.child, 'exit')
    this.feeding = this.feed()
  }

  /** Resolves when every line was delivered or has failed. */
  async stop(): Promise<void> {
    this.stopped = true
    await this.feeding
    this.child.stdin?.end()
    await this.gone
    if (this.failures === 0 && this.acknowledged.length !== this.sent)
      throw new Error(`kcat reported ${this.acknowledged.length} deliveries for ${this.sent} records`)
  }

  /**
   * Feeds lines to kcat without waiting for delivery reports. Waiting would deadlock, because kcat prints a report only
   * after it has read another line.
   */
  private async feed(): Promise<void> {
    while (!this.stopped) {
      this.child.stdin?.write(`${`${this.prefix}-${this.sent++}`.padEnd(KCAT_LINE_BYTES - 1, PADDING)}\n`)
      await sleep(4)
    }
  }

  private parseOutput(text: string): void {
    const lines = (this.partial + text).split('\n')
    this.partial = lines.pop() ?? ''
    for (const line of lines) {
      if (line.startsWith('% Message delivered')) {
        this.acknowledged.push(`${this.prefix}-${this.acknowledged.length}`)
        this.times.push(performance.now())
      } else if (line.includes('Delivery failed')) this.failures++
    }
  }
}

/** Waits until `count` more records are acknowledged. */
export async function progress(writer: NumberedWriter, count: number, timeoutMs = 30_000): Promise<void> {
  const goal = writer.acknowledged.length + count
  writer.hurry?.(goal)
  const deadline = performance.now() + timeoutMs
  while (writer.acknowledged.length < goal) {
    if (performance.now() > deadline)
      throw new Error(`${writer.name}: fewer than ${count} acknowledgements within ${timeoutMs} ms`)
    await sleep(5)
  }
}

/** Returns the longest time without an acknowledgement after `since`. */
export function longestGap({ times }: NumberedWriter, since: number): number {
  let longest = 0
  let last = since
  for (const time of times) {
    if (time < since) continue
    longest = Math.max(longest, time - last)
    last = time
  }
  return longest
}

export interface Comparison {
  /** Acknowledged records that could not be read. */
  readonly lost: readonly string[]
  readonly repeated: number
  /** The number of values out of order, considering only the first occurrence of each. */
  readonly outOfOrder: number
}

/** Compares the acknowledged records of a writer with the records of the partition. */
export function compare(acknowledged: readonly string[], read: readonly string[], prefix: string): Comparison {
  const seen = new Set<string>()
  let repeated = 0
  let outOfOrder = 0
  let last = -1
  for (const padded of read) {
    const value = padded.replace(/\.+$/, '')
    if (!value.startsWith(`${prefix}-`)) continue
    if (seen.has(value)) {
      repeated++
      continue
    }
    seen.add(value)
    const number = Number(value.slice(prefix.length + 1))
    if (number < last) outOfOrder++
    last = Math.max(last, number)
  }
  return { lost: acknowledged.filter((value) => !seen.has(value)), repeated, outOfOrder }
}
