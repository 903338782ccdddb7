// Runs some workers of the queue in a separate process, which the test kills.
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { openJournal } from './journal.ts'

export interface WorkerOptions {
  readonly bootstrap: readonly string[]
  readonly group: string
  readonly topic: string
  readonly file: string
  /** The numbers of the workers in this process. */
  readonly workers: readonly number[]
  readonly lockMs: number
}

const QUICK_MS = 5
/** One in this many jobs is slow enough that its lock must be renewed. */
const SLOW_EVERY = 5_000

const { bootstrap, group, topic, file, workers, lockMs } = JSON.parse(process.argv[2] ?? '{}') as WorkerOptions
const note = openJournal(file)

// On request, the process pauses itself with SIGSTOP. A signal from outside could arrive after the client has checked a
// job's lock but before the handler starts, so the handler would start with an expired lock.
process.on('message', () => process.send?.({ pauses: true }, () => process.kill(process.pid, 'SIGSTOP')))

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

await Promise.race(workers.map(work))
// A worker should never stop, so even a clean end counts as a failure.
process.exit(1)
