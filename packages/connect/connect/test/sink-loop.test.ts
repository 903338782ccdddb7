import { expect, it, onTestFinished } from 'vitest'
import type { SinkOffset } from '../src/record.ts'
import { SinkLoop, type SinkLoopDeps } from '../src/tasks/sink-loop.ts'

const POLL = { interval: 5 }

/** Runs a sink that gets the records one by one, and returns what it asks of its consumer. */
function startLoop(records: readonly object[], put: (records: readonly SinkOffset[]) => void) {
  const stopController = new AbortController()
  const calls = { commits: [] as number[], pauses: 0 }
  const nothing = (): void => undefined
  const consumer = () => ({
    membershipConfirmed: () => null,
    internals: { leaderEpochs: nothing },
    async *batches() {
      yield records.map((record) => ({ topic: 'orders', partition: 0, headers: [], ...record }))
    },
    commit: (offsets: readonly SinkOffset[]) => calls.commits.push(...offsets.map(({ offset }) => offset)),
    pause: () => calls.pauses++,
    resume: nothing,
    close: nothing,
  })
  const deps = {
    client: { consumer },
    task: { put },
    context: { signal: stopController.signal, bufferBytes: 10_000, status: nothing },
    abort: () => stopController.abort(),
    conversion: { convert: (record: object) => record },
    deadLetters: { flush: nothing },
    flushIntervalMs: 1,
    graceMs: 60_000,
    maxPollRecords: 1,
    used: nothing,
    started: nothing,
    stored: nothing,
  }
  const running = new SinkLoop(deps as unknown as SinkLoopDeps<object>).run()
  onTestFinished(() => (stopController.abort(), running))
  return calls
}

it('commits nothing beyond a truncation that the task has not reached', async () => {
  const calls = startLoop([{ offset: 99 }, { offset: 50 }], ([record]) => {
    if (record?.offset === 50 && calls.commits.length === 0) throw Object.assign(new Error('busy'), { retriable: true })
  })
  await expect.poll(() => calls.commits, POLL).toEqual([50, 51])
})

it('counts headers toward the memory of waiting records', async () => {
  const calls = startLoop([{ offset: 0, headers: [{ key: 'trace', value: Buffer.alloc(20_000) }] }], () => undefined)
  await expect.poll(() => calls, POLL).toEqual({ commits: [1], pauses: 1 })
})
