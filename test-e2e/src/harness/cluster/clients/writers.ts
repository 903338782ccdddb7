// Producers of third-party clients, which write numbered records and remember the acknowledged ones.
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { highest } from '../../report/statistics.ts'
import { pauseAfter } from '../pacing.ts'

/** A running producer, which writes unique values to partition 0. */
export abstract class NumberedWriter {
  /** Values consist of this prefix, a dash and a number. */
  abstract readonly prefix: 'kafkajs' | 'kcat'
  /** Whether retries keep the order of the records. */
  abstract readonly ordered: boolean
  /** The number of failed sends. */
  failures = 0
  /** The values that the cluster acknowledged, in the order of acknowledgement. */
  readonly acknowledged: string[] = []
  /** The time of each acknowledgement, in milliseconds on the monotonic clock. */
  readonly times: number[] = []
  /** A leisurely writer makes no pauses until this many records are acknowledged. */
  goal = Infinity

  abstract stop(): Promise<void>

  protected acknowledge(): void {
    this.acknowledged.push(`${this.prefix}-${this.acknowledged.length}`)
    this.times.push(performance.now())
  }
}

/** The minimum pause between records after `leisurely` is called. */
const LEISURE_MS = 50

/** Writes with kafkajs. Retries each record until it is acknowledged, then writes the next. */
export class KafkaJsWriter extends NumberedWriter {
  readonly prefix = 'kafkajs'
  readonly ordered = true
  private readonly producer: Producer
  private readonly topic: string
  private stopped = false
  private running: Promise<void> = Promise.resolve()

  /**
   * Tests that pause a node must lower `metadataMaxAgeMs`, because kafkajs keeps retrying an unresponsive node until
   * its metadata expires. The default is fine if the node closes its connections.
   */
  constructor(bootstrap: readonly string[], topic: string, metadataMaxAgeMs = 60_000) {
    super()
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

  async stop(): Promise<void> {
    this.stopped = true
    await this.running
    await this.producer.disconnect()
  }

  private async run(): Promise<void> {
    while (!this.stopped) {
      const messages = [{ key: null, value: `${this.prefix}-${this.acknowledged.length}`, partition: 0 }]
      const startedMs = performance.now()
      try {
        await this.producer.send({ topic: this.topic, acks: -1, timeout: 5_000, messages })
        this.acknowledge()
        if (this.acknowledged.length >= this.goal) await pauseAfter(startedMs, LEISURE_MS)
      } catch {
        this.failures++
        await sleep(20)
      }
    }
  }
}

/** Starts kcat. The caller must read its error output, or discard it. */
export function startKcat(bootstrap: readonly string[], ...args: readonly string[]): ChildProcessWithoutNullStreams {
  // -E keeps kcat from exiting when librdkafka considers all brokers down. That can happen while brokers are running,
  // because a restarted broker counts as down until librdkafka reconnects to it.
  const child = spawn('kcat', ['-E', '-b', bootstrap.join(), ...args])
  child.stdin.on('error', () => {})
  return child
}

/** Pads a value to the size of the blocks in which kcat reads its input. A shorter line would wait for more input. */
export function kcatLine(value: string): string {
  return `${value.padEnd(1023)}\n`
}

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
export class KcatWriter extends NumberedWriter {
  readonly prefix = 'kcat'
  /** False, because without idempotence, librdkafka's retries can reorder records. */
  readonly ordered = false
  private readonly child: ChildProcessWithoutNullStreams
  private readonly gone: Promise<unknown>
  private readonly feeding: NodeJS.Timeout
  private sent = 0

  /** Pass empty settings to use librdkafka's defaults. */
  constructor(bootstrap: readonly string[], topic: string, settings = QUICK) {
    super()
    const options = Object.entries(settings).flatMap(([key, value]) => ['-X', `${key}=${value}`])
    this.child = startKcat(bootstrap, '-P', '-t', topic, '-p', '0', '-vvv', ...options)
    createInterface(this.child.stderr).on('line', (line) => {
      if (line.startsWith('% Message delivered')) this.acknowledge()
      else if (line.includes('Delivery failed')) this.failures++
    })
    this.gone = once(this.child, 'close')
    // Waiting for delivery reports would deadlock, because kcat prints a report only after it has read another line.
    this.feeding = setInterval(() => this.child.stdin.write(kcatLine(`${this.prefix}-${this.sent++}`)), 4)
  }

  /** Resolves when every line was delivered or has failed. */
  async stop(): Promise<void> {
    clearInterval(this.feeding)
    this.child.stdin.end()
    await this.gone
    if (this.failures === 0 && this.acknowledged.length !== this.sent)
      throw new Error(`kcat reported ${this.acknowledged.length} deliveries for ${this.sent} records`)
  }
}

/** Waits until `count` more records are acknowledged. */
export async function progress(writer: NumberedWriter, count: number, timeoutMs = 30_000): Promise<void> {
  const goal = writer.acknowledged.length + count
  writer.goal = Math.max(writer.goal, goal)
  const deadline = performance.now() + timeoutMs
  while (writer.acknowledged.length < goal) {
    if (performance.now() > deadline)
      throw new Error(`${writer.prefix}: fewer than ${count} acknowledgements within ${timeoutMs} ms`)
    await sleep(5)
  }
}

/** Returns the longest time without an acknowledgement after `since`. */
export function longestGap({ times }: NumberedWriter, since: number): number {
  return highest(times.filter((time) => time >= since).map((time, at, all) => time - (all[at - 1] ?? since)))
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
    const value = padded.trimEnd()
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
