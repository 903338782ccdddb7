// Runs some workers of the queue in a separate process, which the test kills.
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { openJournal, pauseOnRequest } from '../../harness/trial/inside-worker.ts'

export interface WorkerOptions {
  readonly bootstrap: readonly string[]
  readonly group: string
  readonly topic: string
  /** The numbers of the workers in this process. */
  readonly workers: readonly number[]
  readonly lockMs: number
}

/** An event for a job: its handler started or finished, or the broker confirmed its acknowledgement. */
export interface Entry {
  readonly event: 'begun' | 'done' | 'confirmed'
  readonly worker: number
  /** The record's position, as `partition@offset`. */
  readonly position: string
  /** The number of the job; absent in a confirmation. */
  readonly job?: number
  /** The time on the monotonic clock, which all processes on a machine share. */
  readonly atUs: number
}

const QUICK_MS = 5
/** One in this many jobs is slow enough that its lock must be renewed. */
const SLOW_EVERY = 5_000

const { bootstrap, group, topic, workers, lockMs } = JSON.parse(process.argv[2] ?? '{}') as WorkerOptions
const append: (entry: Entry) => void = openJournal()
const note = (entry: Omit<Entry, 'atUs'>): void => append({ ...entry, atUs: Number(process.hrtime.bigint() / 1_000n) })

async function work(worker: number): Promise<void> {
  const queue = createClient({ bootstrap: [...bootstrap] }).queue({
    group,
    topics: [topic],
    onAcknowledged: ({ partition, offset, type, error }) => {
      if (type === 'accept' && error === null) note({ event: 'confirmed', worker, position: `${partition}@${offset}` })
    },
  })
  await queue.run({ concurrency: 1 }, async ({ partition, offset, value }) => {
    const entry = { worker, position: `${partition}@${offset}`, job: Number(Buffer.from(value ?? []).toString()) }
    note({ event: 'begun', ...entry })
    await sleep(entry.job % SLOW_EVERY === SLOW_EVERY / 10 ? lockMs + 1_000 : QUICK_MS)
    note({ event: 'done', ...entry })
  })
}

pauseOnRequest()
await Promise.race(workers.map(work))
// A worker should never stop, so even a clean end counts as a failure.
process.exit(1)
