import type { CompareOptions, TableComparison } from '@millrace/connect'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { type DescribedTable, type Reason, Repairs, TableStates } from '../src/index.ts'
import { parsed } from './configs.ts'

const TABLE = 'shop.orders'
const ROWS = 1_000_000
const STEP_MS = 1_000
const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {}, child: () => log } as never

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => void vi.useRealTimers())

/** Runs for 20 minutes with a cascade each second. Returns the options of each comparison, and null for a reload. */
async function repairsAfter(
  reason: Reason,
  { key = ['id'], isShortened = false }: { readonly key?: readonly string[]; readonly isShortened?: boolean } = {},
): Promise<readonly (CompareOptions | null)[]> {
  const config = { ...parsed({ 'topic.prefix': 't' }), 'snapshot.mode': 'when_needed' }
  const states = new TableStates({ config, log })
  const reads: (CompareOptions | null)[] = []
  const compare = async (_: string, options: CompareOptions): Promise<TableComparison> => {
    reads.push(options)
    options.onProgress(ROWS)
    return {
      rows: ROWS,
      counts: { surplus: 0, foreign: 0, missing: 0, changed: 0 },
      isShortened,
      hasKeylessRows: false,
      async *surplusKeys() {},
      async *locators() {},
      async [Symbol.asyncDispose]() {},
    }
  }
  const repairs = new Repairs({
    context: { config, log, signal: new AbortController().signal, compare, offsets: async () => [] },
    states,
    source: {
      tables: async () => [TABLE],
      describe: async () => ({ table: { path: ['shop', 'orders'], key, columns: [] } }) as unknown as DescribedTable,
      readChunk: async () => null,
      markLog: async () => () => true,
    },
  })
  states.mark(TABLE, reason)
  for (let ms = 0; ms < 1_200_000; ms += STEP_MS) {
    if ((await repairs.step())?.reloaded !== undefined) {
      reads.push(null)
      states.onTruncated(TABLE)
      repairs.onReloaded(ROWS)
    }
    states.mark(TABLE, 'cascaded')
    vi.advanceTimersByTime(STEP_MS)
  }
  return reads
}

it.each<Reason>(['rekeyed', 'requested', 'altered'])('steady cascades do not prolong the reason %s', async (reason) => {
  const [first, ...later] = await repairsAfter(reason)
  expect(first).toMatchObject({ ownsAllKeys: reason === 'requested' })
  expect(later).toMatchObject(Array.from({ length: 3 }, () => ({ ownsAllKeys: false })))
})

it('cascades stay paced after a repair that could not end its warning', async () => {
  expect(await repairsAfter('gap', { isShortened: true })).toHaveLength(4)
})

it('the rows of a table without a key count for the pace of its cascades', async () => {
  expect(await repairsAfter('cascaded', { key: [] })).toHaveLength(3)
})
