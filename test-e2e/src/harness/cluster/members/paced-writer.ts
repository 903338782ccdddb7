// Writes numbered records at a constant rate.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient, type Producer, type ProducerRecord } from '@millrace/client'

const TURN_MS = 20
/** The maximum number of missed intervals that the writer makes up for. */
const LATE_TURNS = 5

export interface Pace {
  /** Records per second. */
  readonly rate: number
  /** Stop after this many records. Default: only `stop` ends the writer. */
  readonly count?: number
  /** Returns the record with the given number, counting from 0. */
  readonly record: (number: number) => ProducerRecord
}

/**
 * A writer built on Millrace's client, which is idempotent and does not let a slow partition delay other partitions.
 * kafkajs is unsuitable: if a partition moves during a multi-partition send, it may lose records and still report them
 * as acknowledged.
 */
export class PacedWriter {
  /** The numbers of the acknowledged records. */
  readonly acknowledged: number[] = []
  /** Descriptions of failed sends. Their records may still be in the log. */
  readonly failures: string[] = []
  private readonly client: Client
  private readonly producer: Producer
  private readonly pace: Pace
  private readonly inFlight = new Set<Promise<void>>()
  private stopped = false
  private running: Promise<void> = Promise.resolve()

  constructor(bootstrap: readonly string[], pace: Pace) {
    this.pace = pace
    this.client = createClient({ bootstrap: [...bootstrap] })
    this.producer = this.client.producer()
  }

  start(): this {
    this.running = this.run()
    return this
  }

  /** Resolves when `count` records were acknowledged or have failed. */
  async finished(): Promise<void> {
    await this.running
    await Promise.all(this.inFlight)
  }

  /** Stops writing. Resolves when all records were acknowledged or have failed. */
  async stop(): Promise<void> {
    this.stopped = true
    await this.finished()
    await this.client.close()
  }

  private async run(): Promise<void> {
    const perTurn = (this.pace.rate * TURN_MS) / 1000
    const { count = Infinity } = this.pace
    let startMs = performance.now()
    let sent = 0
    for (let owed = 0; !this.stopped && sent < count; await sleep(TURN_MS)) {
      const turns = (performance.now() - startMs) / TURN_MS
      // After a long delay, do not write all delayed records at once.
      owed += Math.min(turns, LATE_TURNS) * perTurn
      startMs += turns * TURN_MS
      for (; owed >= 1 && sent < count; owed--) this.send(sent++)
    }
  }

  private send(number: number): void {
    const sending = this.producer.send(this.pace.record(number)).then(
      () => void this.acknowledged.push(number),
      (error: unknown) => void this.failures.push(`${number}: ${String(error)}`),
    )
    this.inFlight.add(sending)
    void sending.finally(() => this.inFlight.delete(sending))
  }
}
