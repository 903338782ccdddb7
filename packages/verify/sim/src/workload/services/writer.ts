import type { Draw } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import { Violation } from '@millrace/history-checker'
import { type ServicesPlan, TOPIC } from './plan.ts'
import type { ServiceProcess } from './service-process.ts'

/** The writer's `producer_byte_rate`, and the size of a message that gets it throttled for about 7 s. */
export const QUOTA_BYTES = 5_000
const BURST_BYTES = 17 * QUOTA_BYTES

/** Sends numbered messages with the KafkaJS replacement, without waiting for each. */
export class Writer {
  readonly acknowledged: string[] = []
  /** Whether the next message exceeds the quota. */
  bursts = false
  isStopping = false
  /** Until this time, messages follow each other closely, so that handlers are busy while the group changes. */
  busyUntilMs = 0
  private readonly plan: ServicesPlan
  private readonly process: ServiceProcess
  private readonly draw: Draw

  constructor(plan: ServicesPlan, process: ServiceProcess, draw: Draw) {
    this.plan = plan
    this.process = process
    this.draw = draw
  }

  /** Resolves after `isStopping` is set, when every send has ended. */
  async run(): Promise<void> {
    const { plan, process, draw } = this
    const producer = process.kafka.producer({
      idempotent: plan.isIdempotent,
      metadataMaxAge: 500,
      retry: { retries: 50 },
      createPartitioner: () => (topic) => draw.pick(topic.partitionMetadata).partitionId,
    })
    await producer.connect()
    const sends: Promise<unknown>[] = []
    while (!this.isStopping) {
      const key = String(sends.length)
      const value = (draw.chance(30) ? 'not JSON' : '1').padEnd(this.bursts ? BURST_BYTES : 0)
      this.bursts = false
      const sending = producer.send({ topic: TOPIC, messages: [{ key, value }] })
      sends.push(sending.then(() => this.acknowledged.push(key)).catch(() => undefined))
      const dueMs = process.wallMs() + (draw.chance(25) ? 0 : draw.between(1, 2 * plan.pauseMs))
      do await process.sleep(draw.between(0, 150))
      while (process.wallMs() < dueMs && process.wallMs() > this.busyUntilMs)
    }
    await Promise.all(sends)
    await producer.disconnect()
  }

  /** Checks the topic's records. Only a fault may make a producer without idempotence repeat a message. */
  check(records: readonly ConsumedRecord<string>[]): void {
    if (this.plan.hasFaults && !this.plan.isIdempotent) return
    const last = new Map<number, number>()
    for (const { key, partition } of records) {
      const previous = last.get(partition) ?? -1
      if (Number(key) <= previous)
        throw new Violation('written-once', `message ${key} follows message ${previous} in partition ${partition}`)
      last.set(partition, Number(key))
    }
  }
}
