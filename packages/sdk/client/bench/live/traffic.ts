import type { Producer } from '../../src/index.ts'
import { payload } from '../payload.ts'
import { PARTITIONS } from './programs.ts'

const VALUE = payload(100)
/** The interval between sends. More frequent requests would take CPU time from the consumer on a small machine. */
const TICK_MS = 5

/** Reads the monotonic clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** Returns the time at which a value was sent. */
export function sentAtMs(value: Uint8Array): number {
  return new DataView(value.buffer, value.byteOffset).getFloat64(0)
}

/** Sends records one by one at a steady rate, without waiting for their acknowledgements. */
export class Traffic implements Disposable {
  private readonly producer: Producer
  private readonly topic: string
  private count = 0
  private timer: NodeJS.Timeout | undefined
  private failure: Error | null = null

  constructor(producer: Producer, topic: string) {
    this.producer = producer
    this.topic = topic
  }

  /**
   * The number of records sent so far. Throws if a send has failed, so that the consumer is not blamed for the missing
   * records.
   */
  get sent(): number {
    if (this.failure !== null) throw this.failure
    return this.count
  }

  setRate(recordsPerSecond: number): void {
    const [startMs, startCount] = [machineMs(), this.count]
    clearInterval(this.timer)
    this.timer = setInterval(() => {
      const due = startCount + Math.floor(((machineMs() - startMs) * recordsPerSecond) / 1_000)
      while (this.count < due) this.send()
    }, TICK_MS)
  }

  send(): void {
    const value = Buffer.from(VALUE)
    value.writeDoubleBE(machineMs())
    this.producer
      .send({ topic: this.topic, partition: this.count++ % PARTITIONS, value })
      .catch((error: unknown) => (this.failure ??= error as Error))
  }

  [Symbol.dispose](): void {
    clearInterval(this.timer)
  }
}
