import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'

/**
 * The line length. kcat reads its input in blocks of this size, so a shorter line would be delayed until more input
 * arrives.
 */
const LINE_BYTES = 1024
const WRITE_EVERY_MS = 200

export interface TrafficOptions {
  readonly bootstrap: readonly string[]
  readonly topic: string
  readonly partitions: number
  /** The prefix of the records, and the name of the consumer group. */
  readonly name: string
}

/**
 * Measures end-to-end latency with one kcat producer per partition and one kcat group consumer, all with librdkafka's
 * defaults.
 */
export class KcatTraffic {
  private readonly options: TrafficOptions
  private readonly processes: ChildProcess[] = []
  private readonly timer: NodeJS.Timeout
  /** For each partition, when each of its records was given to the producer, and when the consumer first printed it. */
  private readonly records: { readonly writtenMs: number; readMs: number | null }[][]

  constructor(options: TrafficOptions) {
    const { topic, partitions, name } = options
    this.options = options
    this.records = Array.from({ length: partitions }, () => [])
    const producers = this.records.map((_, partition) => this.kcat(['-P', '-t', topic, '-p', String(partition)]))
    const consumer = this.kcat(['-G', name, '-X', 'auto.offset.reset=earliest', '-u', '-q', topic])
    createInterface({ input: consumer.stdout as NodeJS.ReadableStream }).on('line', (line) => this.read(line))
    this.timer = setInterval(
      () => producers.forEach((producer, partition) => this.write(producer, partition)),
      WRITE_EVERY_MS,
    )
  }

  /** Whether every partition has delivered its first record written after `sinceMs`, and all earlier records. */
  hasPassed(sinceMs: number): boolean {
    return this.records.every((records) => {
      const next = records.findIndex(({ writtenMs }) => writtenMs >= sinceMs)
      return next >= 0 && records.slice(0, next + 1).every(({ readMs }) => readMs !== null)
    })
  }

  /**
   * Returns the highest end-to-end latency of the records written after `sinceMs`. For a record that has not arrived
   * yet, the latency is the time elapsed so far.
   */
  longestMs(sinceMs: number): number {
    const nowMs = performance.now()
    const records = this.records.flat().filter(({ writtenMs }) => writtenMs >= sinceMs)
    return records.reduce((longest, { writtenMs, readMs }) => Math.max(longest, (readMs ?? nowMs) - writtenMs), 0)
  }

  async stop(): Promise<void> {
    clearInterval(this.timer)
    const running = this.processes.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)
    await Promise.all(running.map((process) => (process.kill('SIGKILL'), once(process, 'exit'))))
  }

  /** Starts kcat with -E, which keeps it from exiting when all broker connections are briefly down. */
  private kcat(args: readonly string[]): ChildProcess {
    const process = spawn('kcat', ['-E', '-b', this.options.bootstrap.join(','), ...args], {
      stdio: ['pipe', 'pipe', 'ignore'],
    })
    process.stdin.on('error', () => {})
    this.processes.push(process)
    return process
  }

  private write(producer: ChildProcess, partition: number): void {
    const count = this.records[partition]?.push({ writtenMs: performance.now(), readMs: null }) ?? 0
    producer.stdin?.write(`${`${this.options.name} ${partition} ${count - 1}`.padEnd(LINE_BYTES - 1)}\n`)
  }

  private read(line: string): void {
    const [name, partition, at] = line.split(' ')
    const record = name === this.options.name ? this.records[Number(partition)]?.[Number(at)] : undefined
    if (record !== undefined) record.readMs ??= performance.now()
  }
}
