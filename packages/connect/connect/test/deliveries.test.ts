// Tests what all ways of delivering a source's records promise, with random settings and batches.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, inject, it } from 'vitest'
import { NOTHING, type SourcePosition } from '../src/record.ts'
import { ExactlyOnceDelivery } from '../src/tasks/exactly-once.ts'
import { AtLeastOnceDelivery, type DeliveryDeps } from '../src/tasks/source-delivery.ts'
import type { SourceItem } from '../src/tasks/source-loop.ts'
import { drawOf } from './draw.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const BOUNDARIES = [undefined, 'poll', 'interval', 'connector'] as const
/** No interval ends during the test. */
const INTERVAL_MS = 3_600_000

/** Returns a worker whose writes succeed at once, and the offsets that it reports to the task as committed. */
function fakeWorker(): { readonly deps: DeliveryDeps; readonly commits: readonly unknown[] } {
  const commits: unknown[] = []
  const nothing = (): void => undefined
  const sendAll = async (records: readonly unknown[]) => records.map(() => ({ partition: 0, offset: 0 }))
  const deps = {
    producer: { writable: true, sendAll, transaction: (work: (open: object) => Promise<void>) => work({ sendAll }) },
    conversion: { convert: () => ({ topic: 'any', key: null, value: 'x' }) },
    errors: { toleratesAll: false },
    offsets: { toRecords: (_: string, all: unknown) => all, topic: { write: nothing, applyCommitted: nothing } },
    budget: { acquire: nothing, release: nothing, bytesPerTask: Infinity },
    mayWrite: () => true,
    topic: nothing,
    written: nothing,
    fail: nothing,
    committed: (all: readonly SourcePosition[]) => commits.push(...all.map(({ sourceOffset }) => sourceOffset['at'])),
    flushIntervalMs: INTERVAL_MS,
    flushTimeoutMs: INTERVAL_MS,
  }
  return { deps: deps as unknown as DeliveryDeps, commits }
}

it(`a task's first batch is committed at once, and its last by the end (seed ${SEED})`, async () => {
  const draw = drawOf(SEED)
  for (let round = 0; round < 100 * inject('depth'); round++) {
    const { deps, commits } = fakeWorker()
    const boundary = BOUNDARIES[draw(0, BOUNDARIES.length - 1)]
    const delivery =
      boundary === undefined
        ? new AtLeastOnceDelivery(deps)
        : new ExactlyOnceDelivery(deps, { boundary, intervalMs: INTERVAL_MS })
    let at = 0
    const drawItem = (endsTransaction: boolean): SourceItem => ({
      sourcePartition: {},
      sourceOffset: { at: ++at },
      endsTransaction,
      ...(draw(0, 1) === 0 && { topic: 'any', value: NOTHING }),
    })
    const deliver = (): Promise<void> =>
      delivery.deliver([...Array.from({ length: draw(0, 3) }, () => drawItem(draw(0, 2) === 0)), drawItem(true)])
    await deliver()
    await nextTurn()
    // A source may return nothing more until its start position is stored.
    expect(commits.at(-1), `the first commit with the boundary ${boundary}`).toBe(at)
    for (let left = draw(0, 3); left > 0; left--) await deliver()
    await delivery.finish()
    expect(commits.at(-1), `the last commit with the boundary ${boundary}`).toBe(at)
    expect(commits).toEqual([...new Set(commits)].toSorted((one, other) => Number(one) - Number(other)))
  }
})
