// Tests `TimerQueue` against a sorted list as its model, with delayed store reads, commits and restarts.
import { json } from '@millrace/client'
import { Jobs } from '../../src/task/jobs.ts'
import { type KeyPage, KeyScan, scanInMemory, type ScanRange } from '../../src/task/key-scan.ts'
import { latin1, type PartKey } from '../../src/task/keys.ts'
import type { Chunk } from '../../src/task/lists.ts'
import { type StoredValue, TaskStore } from '../../src/task/store.ts'
import { TimerQueue, timerStore } from '../../src/task/timers.ts'
import { Random } from './random.ts'

const PAGE_SIZE = 4

class TimerRun {
  readonly faults: string[] = []
  private readonly random: Random
  private readonly database = new Map<string, StoredValue>()
  private readonly store = new TaskStore<PartKey<string>, Chunk<unknown>>(timerStore('timers', json()), 'topic', {
    read: (key) => this.database.get(latin1(key)),
    capacity: 5000,
  })
  private readonly jobs = new Jobs({ mustPause: () => false, wake: () => undefined })
  /** The pending timers, in the order in which they must fire. */
  private readonly expected: { readonly time: number; readonly id: number }[] = []
  private readonly fired = new Set<unknown>()
  private mayRepeat = new Set<unknown>()
  private nextId = 0
  private keysRead = 0
  private now = -5000
  private queue = this.start()

  constructor(random: Random) {
    this.random = random
  }

  async run(): Promise<void> {
    const { random } = this
    const spanMs = random.pick([3, 2000, 400_000])
    for (let round = 0; round < 60; round++) {
      for (let left = random.pick([0, 3, 40]); left > 0; left--) this.set(this.now + random.int(-spanMs / 10, spanMs))
      this.queue.fire((this.now += random.int(0, spanMs / 20)))
      if (random.chance(0.5)) this.commit()
      if (random.chance(0.5)) await this.jobs.loaded()
      if (random.chance(0.05)) await this.restart()
    }
    for (this.now += 2 * spanMs; this.queue.next < Infinity; await this.jobs.loaded()) this.queue.fire(this.now + 9000)
    this.commit()
    if (this.expected.length > 0) this.faults.push(`${this.expected.length} timers never fire`)
    if (this.database.size > 0) this.faults.push(`${this.database.size} lists are never deleted`)
  }

  private set(time: number): void {
    const id = this.nextId++
    this.expected.splice(this.expected.findLastIndex((timer) => timer.time <= time) + 1, 0, { time, id })
    this.queue.set(time, id)
  }

  private onTimer(id: unknown): void {
    if (this.mayRepeat.has(id)) return
    this.fired.add(id)
    if (this.expected.shift()?.id !== id) this.faults.push(`timer ${String(id)} fires twice or out of order`)
  }

  private commit(): void {
    for (const { key, value, timestamp } of this.store.takeChanges())
      if (value === null) this.database.delete(latin1(key))
      else this.database.set(latin1(key), { value, timestamp })
    this.store.trim()
  }

  private async restart(): Promise<void> {
    await this.jobs.loaded()
    this.commit()
    this.store.forget()
    this.mayRepeat = new Set(this.fired)
    this.keysRead = 0
    this.queue = this.start()
    await this.jobs.loaded()
    if (this.keysRead > 2 * PAGE_SIZE) this.faults.push(`a start reads ${this.keysRead} keys`)
  }

  private start(): TimerQueue {
    const { store, jobs } = this
    const read = (range: ScanRange): Promise<KeyPage> => {
      const page = scanInMemory(this.database.keys(), range)
      this.keysRead += page.length
      return Promise.resolve(page)
    }
    const codec = { keys: store.spec.keys, context: store.context.key }
    const scan = new KeyScan({ ...codec, pageSize: PAGE_SIZE, read, uncommitted: () => store.uncommittedKeys() })
    const mustPause = (): boolean => this.random.chance(0.02)
    return new TimerQueue('event', { store, scan, jobs, mustPause, onTimer: (_, id) => this.onTimer(id) })
  }
}

export async function timerFaults(seed: number): Promise<string[]> {
  const run = new TimerRun(new Random(seed))
  await run.run()
  return run.faults
}
