// Producers and consumers that use third-party clients: Java, librdkafka and kafkajs.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { Kafka, logLevel } from 'kafkajs'

export const KINDS = ['java', 'librdkafka', 'kafkajs'] as const
export type Kind = (typeof KINDS)[number]

export const TOPIC = 'orders'
export const PARTITIONS = 6
/** The padding that follows the ID and a space in each value. */
export const PADDING = 'x'.repeat(200)

const JAVA = ['-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-cp', `${process.env['KAFKA_LIBS'] ?? ''}/*`]
const WRITE_MS = 20
const END_MS = 120_000
/** The retry settings that the manual recommends for kafkajs. */
const RETRY = { retries: 300, maxRetryTime: 1_000 }

export function idOf(value: string): string {
  return value.slice(0, value.indexOf(' '))
}

/** A program that can be stopped, and started again with another cluster. */
class Program {
  readonly kind: Kind
  /** The IDs of the records that the program has written or read, across all its runs. */
  readonly ids: string[] = []
  protected end: () => Promise<void> = async () => undefined
  private child: ChildProcessWithoutNullStreams | null = null

  constructor(kind: Kind) {
    this.kind = kind
    process.once('exit', () => this.kill())
  }

  /** Stops the program, and waits until it has flushed or committed everything. */
  async stop(): Promise<void> {
    const timeout = once(AbortSignal.timeout(END_MS), 'abort').then(() => {
      throw new Error(`a program with the client of ${this.kind} does not exit`)
    })
    await Promise.race([this.end(), timeout])
  }

  /** Kills the program, to clean up after a failed run. */
  kill(): void {
    this.child?.kill('SIGKILL')
  }

  /** Spawns the program. `ended` resolves with its exit code and the tail of its stderr. */
  protected spawn(command: string, args: readonly string[]) {
    const child = (this.child = spawn(command, args))
    let errors = ''
    child.stderr.on('data', (chunk: Buffer) => (errors = `${errors}${chunk.toString()}`.slice(-2_000)))
    child.stdin.on('error', () => undefined)
    return { child, ended: once(child, 'close').then(([code]) => ({ code: code as number | null, errors })) }
  }
}

/** An idempotent producer of numbered records. After a restart, it continues with the next number. */
export class Writer extends Program {
  async start(bootstrap: readonly string[]): Promise<void> {
    if (this.kind === 'kafkajs') return this.startKafkajs(bootstrap)
    const { child, ended } = this.spawn(...this.command(bootstrap.join()))
    const timer = setInterval(() => child.stdin.write(`${this.next()}\n`), WRITE_MS)
    this.end = async () => {
      clearInterval(timer)
      child.stdin.end()
      const { code, errors } = await ended
      if (code !== 0) throw new Error(`the producer of ${this.kind} exited with code ${code}: ${errors}`)
    }
  }

  private next(): string {
    const id = `${this.kind}-${this.ids.length + 1}`
    this.ids.push(id)
    return `${id} ${PADDING}`
  }

  private command(bootstrap: string): [string, string[]] {
    // Without -E, kcat exits when it loses its connections instead of letting librdkafka reconnect.
    if (this.kind === 'librdkafka')
      return ['kcat', ['-P', '-E', '-b', bootstrap, '-t', TOPIC, '-X', 'enable.idempotence=true']]
    // Raise the retries, because the console producer gives up after three, unlike a normal Java producer.
    const settings = ['acks=all', 'linger.ms=5', 'retries=2147483647', 'request.timeout.ms=30000']
    const tool = ['org.apache.kafka.tools.ConsoleProducer', '--bootstrap-server', bootstrap, '--topic', TOPIC]
    return ['java', [...JAVA, ...tool, ...settings.flatMap((setting) => ['--command-property', setting])]]
  }

  private async startKafkajs(bootstrap: readonly string[]): Promise<void> {
    const kafka = new Kafka({ brokers: [...bootstrap], logLevel: logLevel.NOTHING, retry: RETRY })
    const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1, retry: RETRY })
    const over = new AbortController()
    const writing = (async () => {
      await producer.connect()
      while (!over.signal.aborted) {
        // Set the partition explicitly, or kafkajs would choose a different one for each retry.
        await producer.send({
          topic: TOPIC,
          messages: [{ partition: this.ids.length % PARTITIONS, value: this.next() }],
        })
        await sleep(WRITE_MS)
      }
    })()
    // Avoid an unhandled rejection. `stop` rethrows the error.
    writing.catch(() => undefined)
    this.end = async () => {
      over.abort()
      await writing
      await producer.disconnect()
    }
  }
}

/** Reads the topic as the only member of a group. */
export class Reader extends Program {
  readonly group = `readers-${this.kind}`
  /** For each partition the offset after the last record that kcat has printed. */
  private readonly printed = new Map<number, number>()
  /** Where in `ids` each run began. */
  private readonly starts: number[] = []

  /** The IDs read in each run of the program. */
  get runs(): readonly (readonly string[])[] {
    return this.starts.map((from, at) => this.ids.slice(from, this.starts[at + 1]))
  }

  async start(bootstrap: readonly string[]): Promise<void> {
    this.starts.push(this.ids.length)
    if (this.kind === 'kafkajs') return this.startKafkajs(bootstrap)
    const { child, ended } = this.spawn(...this.command(bootstrap.join()))
    createInterface({ input: child.stdout }).on('line', (line) => this.heard(line))
    this.end = async () => {
      if (child.exitCode !== null) throw new Error(`the consumer of ${this.kind} has exited: ${(await ended).errors}`)
      child.kill('SIGTERM')
      await ended
      if (this.kind === 'librdkafka') await this.takeBackUnprinted(bootstrap)
    }
  }

  private heard(line: string): void {
    if (this.kind === 'java') return void this.ids.push(idOf(line))
    const [id = '', , partition, offset] = line.split(' ')
    this.ids.push(id)
    this.printed.set(Number(partition), Number(offset) + 1)
  }

  /**
   * During shutdown, kcat may commit a record without printing it. If so, this moves the committed offset back by one.
   * Only the cluster that kcat just left is corrected, so the migration must still carry the offset to the other
   * cluster.
   */
  private async takeBackUnprinted(bootstrap: readonly string[]): Promise<void> {
    await using client = createClient({ bootstrap: [...bootstrap] })
    const { groups } = client.admin
    const found = (await groups.offsets(this.group)).find(
      ({ partition, offset }) => offset === (this.printed.get(partition) ?? 0) + 1,
    )
    if (found !== undefined)
      await groups.alterOffsets(this.group, [{ topic: TOPIC, partition: found.partition, offset: found.offset - 1 }])
  }

  private command(bootstrap: string): [string, string[]] {
    const { group } = this
    // Keep the output buffered. Unbuffered, kcat makes a system call per format character and cannot keep up.
    const output = ['-q', '-E', '-f', String.raw`%s %p %o\n`]
    if (this.kind === 'librdkafka')
      return [
        'stdbuf',
        ['-oL', 'kcat', '-G', group, '-b', bootstrap, ...output, '-X', 'auto.offset.reset=earliest', TOPIC],
      ]
    const tool = ['org.apache.kafka.tools.consumer.ConsoleConsumer', '--bootstrap-server', bootstrap, '--topic', TOPIC]
    return ['java', [...JAVA, ...tool, '--group', group, '--from-beginning']]
  }

  private async startKafkajs(bootstrap: readonly string[]): Promise<void> {
    const kafka = new Kafka({ brokers: [...bootstrap], logLevel: logLevel.NOTHING, retry: RETRY })
    const consumer = kafka.consumer({ groupId: this.group, retry: RETRY })
    await consumer.connect()
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message }) => void this.ids.push(idOf(message.value?.toString() ?? '')),
    })
    this.end = () => consumer.disconnect()
  }
}
