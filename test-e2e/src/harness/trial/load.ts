import { setTimeout as sleep } from 'node:timers/promises'
import type { Write } from '@millrace/chaos'
import type { Stage } from './stage.ts'

export const nowUs = (): number => performance.now() * 1_000

export interface Pace {
  /** Operations per second. */
  readonly rate: number
  /** Stop after this many. Default: only `stop` ends the load. */
  readonly count?: number
}

const MIN_TURN_MS = 5
const SETTLE_MS = 180_000

/**
 * Starts numbered operations at a constant rate, however long they take. Latency counts from the time at which an
 * operation was due. Do not send with kafkajs: if a partition moves during a send to several partitions, it may lose
 * records and still report them as acknowledged.
 */
export class Load {
  /** The operations, by number. Those in flight have the outcome `info`. */
  readonly sent: Write[] = []
  /** The numbers of the operations that have succeeded. */
  readonly acknowledged: number[] = []
  readonly failures: string[] = []
  /** Resolves when no more operations start. */
  readonly ended: Promise<void>
  private readonly pending = new Set<Promise<unknown>>()
  private isStopped = false

  constructor(stage: Stage, pace: Pace, send: (number: number) => Promise<unknown>) {
    stage.cleanup.defer(() => void (this.isStopped = true))
    this.ended = this.run(pace, send)
  }

  /** Waits for the operations that are in flight now. Resolves with false if they take too long. */
  settle(timeoutMs = SETTLE_MS): Promise<boolean> {
    return Promise.race([Promise.all(this.pending).then(() => true), sleep(timeoutMs, false, { ref: false })])
  }

  /** Starts no more operations, and waits for the others. Those that take too long count as failed. */
  async stop(): Promise<void> {
    this.isStopped = true
    if (!(await this.settle())) this.failures.push(`${this.pending.size} operations have no outcome`)
  }

  /** Returns the latencies of the operations that were due in a period. One in flight counts until now. */
  latenciesMs(fromUs = 0, toUs = Infinity): number[] {
    return this.sent
      .filter(({ invokedUs }) => invokedUs >= fromUs && invokedUs < toUs)
      .map(({ invokedUs, endedUs }) => Math.round((Math.min(endedUs, nowUs()) - invokedUs) / 1_000))
  }

  /** Compares the numbers that were found in the end with the acknowledged ones. */
  compare(found: readonly number[]): { readonly lost: number[]; readonly doubled: number[] } {
    const seen = new Set<number>()
    const doubled = found.filter((number) => seen.has(number) || !seen.add(number))
    return { lost: this.acknowledged.filter((number) => !seen.has(number)), doubled }
  }

  private async run({ rate, count = Infinity }: Pace, send: (number: number) => Promise<unknown>): Promise<void> {
    for (let dueUs = nowUs(); !this.isStopped && this.sent.length < count;) {
      for (; dueUs <= nowUs() && this.sent.length < count; dueUs += 1_000_000 / rate) this.begin(dueUs, send)
      await sleep(Math.max(rate > 200 ? MIN_TURN_MS : 1, (dueUs - nowUs()) / 1_000))
    }
  }

  private begin(invokedUs: number, send: (number: number) => Promise<unknown>): void {
    const number = this.sent.push({ invokedUs, endedUs: Infinity, outcome: 'info' }) - 1
    const end = (outcome: Write['outcome']): void => {
      this.sent[number] = { invokedUs, endedUs: nowUs(), outcome }
      this.pending.delete(sending)
    }
    const sending = send(number).then(
      () => (this.acknowledged.push(number), end('ok')),
      (error: unknown) => (this.failures.push(`${number}: ${String(error)}`), end('fail')),
    )
    this.pending.add(sending)
  }
}

/** Matches operations with their results, which arrive from elsewhere, such as a consumer. */
export class Arrivals<Key = number> {
  private readonly waiting = new Map<Key, (error: unknown) => void>()

  expect(key: Key): Promise<void> {
    return new Promise((resolve, reject) =>
      this.waiting.set(key, (error) => (error === undefined ? resolve() : reject(error))),
    )
  }

  arrive(key: Key, error?: unknown): void {
    this.waiting.get(key)?.(error)
    this.waiting.delete(key)
  }
}
