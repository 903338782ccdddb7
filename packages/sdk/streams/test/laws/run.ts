import { MemoryWorker } from '../../src/driver/memory-worker.ts'
import type { StepError } from '../../src/index.ts'
import { Tombstone } from '../../src/row.ts'
import { withSortedKeys } from '../../src/task/sorted-keys.ts'
import type { InputTopic, Program, Value } from './program.ts'

export const START = Date.UTC(2026, 0, 1)
export const DAY_MS = 86_400_000
export const KEYS = ['a', 'bb', 'ccc', 'é', '']
/** An integer that JavaScript rounds. Every input value contains it. */
export const LONG = '9007199254740993'

export interface Arrival {
  readonly topic: InputTopic
  readonly key: string | null
  /** A string is sent as it is. */
  readonly value: Value | string | null
  readonly timestamp: number
  /** The time of the clock when the record arrives. */
  readonly now: number
  readonly header: number
}

export interface Result {
  readonly key: string | null
  readonly value: Value | null
  readonly text: string
  readonly timestamp: number
}

/** Draws input with tombstones, missing keys and pauses. Event times are up to `disorderMs` in the past. */
export function drawInput(
  { random, topics }: Program,
  { disorderMs = 0, length = 40, tombstones = 0.15 } = {},
): Arrival[] {
  let now = START
  return Array.from({ length }, (_, at) => {
    now += random.int(1, random.chance(0.05) ? 40_000 : 1500)
    const value = { id: `r${at}`, ref: random.pick(KEYS), x: random.int(0, 9) }
    return {
      topic: random.pick(topics),
      key: random.chance(0.03) ? null : random.pick(KEYS),
      value: random.chance(tombstones) ? null : value,
      timestamp: now - (random.chance(0.3) ? random.int(0, disorderMs) : 0),
      now,
      header: random.int(0, 3),
    }
  })
}

/** A program that runs in memory, and skips the records that fail. */
export class Run {
  readonly worker: MemoryWorker
  readonly errors: StepError[] = []
  /** The errors of tombstones and of records without a key, which `errors` leaves out. */
  readonly refused: StepError[] = []
  /** The buffers of which the input records are small parts, as they are of fetched batches. */
  readonly batches = new Set<ArrayBufferLike>()
  private readonly restarts: boolean

  constructor({ app }: Program, { partitions = 1, cacheBytes = 0, restarts = false } = {}) {
    const topology = withSortedKeys(app.topology())
    const isRefused = ({ record, message }: StepError): boolean =>
      (record?.key === null && message.includes('has no key')) ||
      (record instanceof Tombstone && message.includes('a tombstone has no value'))
    const failed = (error: StepError): void => void (isRefused(error) ? this.refused : this.errors).push(error)
    this.worker = new MemoryWorker({
      topology,
      partitions,
      cacheBytes,
      failed,
      now: START,
      idleMs: app.idleMs,
    })
    this.restarts = restarts
  }

  async send(input: readonly Arrival[]): Promise<this> {
    const { worker } = this
    const batch = Buffer.alloc(100_000 + 200 * input.length)
    let end = 0
    const fetched = (bytes: Uint8Array): Uint8Array => batch.subarray(end, (end += Buffer.from(bytes).copy(batch, end)))
    this.batches.add(batch.buffer)
    for (const { topic, key, value, timestamp, now, header } of input) {
      await this.advance(now - worker.now)
      const text =
        typeof value === 'string' ? value : `{"long":${LONG},"at":${timestamp},${JSON.stringify(value).slice(1)}`
      worker.send({
        topic: topic.name,
        key: key === null ? null : fetched(topic.key.encode(key, { topic: topic.name, part: 'key' })),
        value: value === null ? null : fetched(Buffer.from(text)),
        headers: header === 0 ? [] : [{ key: 'tag', value: fetched(Buffer.of(header)) }],
        timestamp,
      })
      await worker.settled()
      if (this.restarts) worker.restart()
    }
    return this
  }

  /** Sends the input, and waits until all windows have closed. */
  async finish(input: readonly Arrival[]): Promise<this> {
    await this.send(input)
    await this.advance(40 * DAY_MS)
    return this
  }

  read(topic: string): Result[] {
    return this.worker
      .records(topic)
      .flat()
      .map(({ key, value, timestamp }) => {
        const text = value === null ? 'null' : Buffer.from(value).toString()
        return { key: key && Buffer.from(key).toString(), value: JSON.parse(text) as Value | null, text, timestamp }
      })
  }

  /** Returns the rows that a reader of a table's topic ends up with. */
  rows(topic: string): string[] {
    const latest = new Map(this.read(topic).map(({ key, value }) => [key, value]))
    return [...latest].flatMap(([key, value]) => (value === null ? [] : `${key}: ${value.id} ${value.x}`))
  }

  /** Advances the clock. Calls that timers start on the way complete at once, so that they do not time out. */
  private async advance(ms: number): Promise<void> {
    const { worker } = this
    for (const end = worker.now + ms; worker.now < end; await worker.settled()) {
      const wake = Math.min(end, ...worker['tasks'].map(({ task }) => task.wakeAt()))
      worker.advance(Math.max(1, wake - worker.now))
    }
  }
}
