import type { Client, Producer, TopicPartition } from '@millrace/client'

const TICK_MS = 100
const DELIVERY_TIMEOUT_MS = 300_000

/** The result of comparing the written records with those read back. */
export interface Verdict {
  readonly acknowledged: number
  readonly failed: number
  /** Acknowledged records that are not at their offset. */
  readonly lost: number
  readonly duplicates: number
}

/** Writes numbered records with acks=all at a steady rate, to one partition after the other. */
export class Load {
  private readonly client: Client
  private readonly partitions: readonly TopicPartition[]
  private readonly producer: Producer
  private readonly timer: NodeJS.Timeout
  private readonly pending = new Set<Promise<void>>()
  /** The value at each acknowledged position. */
  private readonly acknowledged: (readonly [position: string, value: string])[] = []
  private sent = 0
  private failed = 0
  private slowestMs = 0

  constructor(client: Client, partitions: readonly TopicPartition[], perSecond: number) {
    this.client = client
    this.partitions = partitions
    this.producer = client.producer({ deliveryTimeoutMs: DELIVERY_TIMEOUT_MS })
    let due = 0
    this.timer = setInterval(() => {
      for (due += (perSecond * TICK_MS) / 1000; due >= 1; due--) this.send()
    }, TICK_MS)
  }

  /** Whether every partition of the load has been sent a record. */
  get isWarm(): boolean {
    return this.sent >= this.partitions.length
  }

  /**
   * Waits for the records that were sent so far, and returns the longest wait for an acknowledgment since the previous
   * call.
   */
  async slowest(): Promise<number> {
    await Promise.all(this.pending)
    const { slowestMs } = this
    this.slowestMs = 0
    return slowestMs
  }

  stop(): void {
    clearInterval(this.timer)
  }

  /** Stops writing, and reads everything back. */
  async verify(): Promise<Verdict> {
    this.stop()
    await Promise.all(this.pending)
    const found = new Map<string, string>()
    const assign = this.partitions.map((topicPartition) => ({ ...topicPartition, from: 'earliest' as const }))
    for await (const record of this.client.consumer({ assign, until: 'end' }))
      found.set(positionOf(record), Buffer.from(record.value ?? []).toString())
    return {
      acknowledged: this.acknowledged.length,
      failed: this.failed,
      lost: this.acknowledged.filter(([position, value]) => found.get(position) !== value).length,
      duplicates: found.size - new Set(found.values()).size,
    }
  }

  private send(): void {
    const value = String(this.sent)
    const topicPartition = this.partitions[this.sent++ % this.partitions.length] as TopicPartition
    const startMs = performance.now()
    const sending: Promise<void> = this.producer
      .send({ ...topicPartition, value })
      .then(
        (sent) => void this.acknowledged.push([positionOf(sent), value]),
        () => void this.failed++,
      )
      .finally(() => {
        this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs)
        this.pending.delete(sending)
      })
    this.pending.add(sending)
  }
}

function positionOf({ topic, partition, offset }: TopicPartition & { readonly offset: number }): string {
  return `${topic}/${partition}/${offset}`
}
