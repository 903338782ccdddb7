import { randomUUID } from 'node:crypto'
import type { SourceMap } from '@millrace/connect'
import { beforeEach, describe, expect, inject, it } from 'vitest'
import { drawOf } from '../../connect/test/draw.ts'
import {
  ChangeEvents,
  type Chunk,
  type ChunkRequest,
  type ChunkSource,
  IncrementalSnapshot,
  progressFields,
  readNextChunk,
  type Signal,
  sourceSchema,
  TableStates,
} from '../src/index.ts'
import { parsed } from './configs.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const notes: string[] = []
const note = (_fields: object, event: string): void => void notes.push(event)
const log = { debug: note, info: () => undefined, warn: note, error: note, child: () => log } as never
const config = parsed({ 'topic.prefix': 'shop', 'signal.data.collection': 'public.signals' })
const events = new ChangeEvents({ config, properties: {}, source: sourceSchema('postgresql', []), log })
const TABLES = ['public.orders', 'public.items', 'public.empty']

/** A fake database that holds the row IDs of each table and returns chunks of two rows. */
class Rows implements ChunkSource {
  readonly signals: Signal[] = []
  readonly requests: ChunkRequest[] = []
  /** The transactions whose changes are not yet visible to chunk reads. */
  readonly unseen = new Set<number>()
  /** The IDs of the rows that cannot be converted. */
  readonly bad = new Set<number>()
  private readonly tables: Readonly<Record<string, readonly number[]>>

  constructor(tables: Readonly<Record<string, readonly number[]>>) {
    this.tables = tables
  }

  async insertSignal(signal: Signal): Promise<void> {
    this.signals.push(signal)
  }

  async deleteSignal(): Promise<void> {
    throw new Error('not used')
  }

  async describe(): Promise<never> {
    throw new Error('not used')
  }

  async readChunk(request: ChunkRequest): Promise<Chunk | null> {
    this.requests.push(request)
    const { table, after } = request
    const all = this.tables[table.name]
    if (all === undefined) throw new Error('there is no such table')
    const left = all.filter((id) => id > Number(after?.[0] ?? 0))
    const rows = left.slice(0, 2).map((id) => ({ key: [String(id)], row: { id } }))
    const path = table.name.split('.') as [string, string]
    const schema = { type: 'int32' } as const
    const own = events.table({ path, columns: [{ name: 'id', schema, type: { name: 'int4' } }], key: ['id'] })
    if (rows.length === 0) return null
    return {
      path,
      events: own,
      identity: ['id'],
      rows: rows.filter(({ row }) => !this.bad.has(row.id)),
      errors: rows.filter(({ row }) => this.bad.has(row.id)).map(() => new Error('a bad row')),
      lastKey: rows.at(-1)?.key ?? [],
      until: [String(all.at(-1))],
      isLast: rows.length === left.length,
      mayMiss: (transaction) => this.unseen.has(transaction),
    }
  }
}

function ordered(data: object, from: SourceMap = {}): IncrementalSnapshot {
  const snapshot = new IncrementalSnapshot(from, log)
  snapshot.signal({ id: 's', type: 'execute-snapshot', data: JSON.stringify(data) }, TABLES)
  return snapshot
}

/**
 * Reads a chunk and delivers its watermarks, running `between` while the window is open. Returns the IDs of the emitted
 * rows, and their progress.
 */
async function window(
  snapshot: IncrementalSnapshot,
  rows: Rows,
  between: () => void = () => undefined,
): Promise<readonly (readonly [unknown, SourceMap])[]> {
  await readNextChunk(snapshot, rows, { config, log })
  const [open, close] = rows.signals.splice(0)
  if (open === undefined || close === undefined) return []
  snapshot.signal(open, [])
  between()
  return snapshot.signal(close, [])?.rows.map(({ row, progress }) => [row['id'], progress] as const) ?? []
}

async function idsOf(...args: Parameters<typeof window>): Promise<readonly unknown[]> {
  return (await window(...args)).map(([id]) => id)
}

describe('an incremental snapshot', () => {
  beforeEach(() => void notes.splice(0))

  it('reads tables in chunks, one after the other, until none is left', async () => {
    const snapshot = ordered({ 'data-collections': ['public.orders', 'public.(items|empty)'] })
    const rows = new Rows({ 'public.orders': [1, 2, 3], 'public.items': [7], 'public.empty': [] })
    expect(await idsOf(snapshot, rows)).toEqual([1, 2])
    expect(await idsOf(snapshot, rows)).toEqual([3])
    expect(await idsOf(snapshot, rows)).toEqual([7])
    expect(snapshot.progress).not.toEqual({})
    expect(await idsOf(snapshot, rows)).toEqual([])
    expect(snapshot).toMatchObject({ progress: {}, request: null, table: null })
    expect(rows.requests.map(({ table, after }) => [table.name, after?.[0]])).toEqual([
      ['public.orders', undefined],
      ['public.orders', '2'],
      ['public.items', undefined],
      ['public.empty', undefined],
    ])
  })

  it.each([
    { event: 'nothing', kind: 'whole' },
    { event: 'a filter', kind: 'not-whole' },
    { event: 'a later mark', kind: 'not-whole' },
    { event: 'an error', kind: 'not-whole' },
  ])('leaves a table with unread rows $kind after $event, across a restart', async ({ event, kind }) => {
    const states = new TableStates({
      config: { ...parsed({ 'topic.prefix': 'shop' }), 'snapshot.mode': 'initial' },
      log,
    })
    states.mark('public.orders', 'unread')
    const conditions = event === 'a filter' ? [{ 'data-collection': 'public.orders', filter: 'id > 0' }] : []
    const data = JSON.stringify({ 'data-collections': ['public.orders'], 'additional-conditions': conditions })
    const first = new IncrementalSnapshot({}, log, states)
    first.signal({ id: 's', type: 'execute-snapshot', data }, TABLES)
    const rows = new Rows({ 'public.orders': [1, 2, 3] })
    await window(first, rows)
    expect(states.reasonsOf('public.orders')).toEqual(['unread'])
    if (event === 'a later mark') states.mark('public.orders', 'altered')
    await window(new IncrementalSnapshot(first.progress, log, states), event === 'an error' ? new Rows({}) : rows)
    expect(states.status === '' ? 'whole' : 'not-whole').toBe(kind)
  })

  it(`ends a warning exactly if it has read all rows since, whatever happens meanwhile (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    const name = 'public.orders'
    const states = new TableStates({
      config: { ...parsed({ 'topic.prefix': 'shop' }), 'snapshot.mode': 'initial' },
      log,
    })
    let snapshot = new IncrementalSnapshot({}, log, states)
    const ids = [1, 2, 3]
    const rows = new Rows({ [name]: ids })
    let isNamed = false
    /** For each request in the queue, the rows that it must still deliver, or null if it cannot end the warning. */
    let owed: (Set<unknown> | null)[] = []
    const mark = (): void => {
      states.mark(name, draw(0, 1) === 0 ? 'unread' : 'altered')
      isNamed = true
      owed = owed.map(() => null)
    }
    const request = (): void => {
      const filter = { 'additional-conditions': [{ 'data-collection': name, filter: 'id > 0' }] }
      const limit = [filter, { 'surrogate-key': 'id' }][draw(0, 5)]
      const data = JSON.stringify({ 'data-collections': [name], ...limit })
      snapshot.signal({ id: randomUUID(), type: 'execute-snapshot', data }, TABLES)
      owed.push(limit === undefined ? new Set(ids) : null)
    }
    const stop = (): void => {
      snapshot.signal({ id: 'stop', type: 'stop-snapshot', data: '{}' }, TABLES)
      owed = []
    }
    const read = async (): Promise<void> => {
      rows.bad.clear()
      if (draw(0, 3) === 0) rows.bad.add(draw(1, ids.length))
      for (const id of await idsOf(snapshot, draw(0, 9) === 0 ? new Rows({}) : rows)) owed[0]?.delete(id)
      if (snapshot.tables.length < owed.length && owed.shift()?.size === 0) isNamed = false
    }
    const restart = (): void => void (snapshot = new IncrementalSnapshot(snapshot.progress, log, states))
    const actions: readonly (() => Promise<void> | void)[] = [
      mark,
      request,
      request,
      stop,
      restart,
      read,
      read,
      read,
      read,
      read,
      read,
    ]
    for (let step = 0; step < 2_000 * inject('depth'); step++) {
      await actions[draw(0, actions.length - 1)]?.()
      expect(states.status.includes(name), `whether the status names the table at step ${step}`).toBe(isNamed)
    }
  })

  it('leaves out rows that change between the watermarks, by their old and new keys', async () => {
    const change = (operation: 'c' | 'u' | 'd' | 't', before: number | null, after: number | null) => () =>
      snapshot.change(['public', 'orders'], operation, {
        before: before === null ? null : { id: before },
        after: after === null ? null : { id: after },
      })
    let snapshot = new IncrementalSnapshot({}, log)
    for (const [between, left] of [
      [change('u', null, 1), [2]],
      [change('d', 2, null), [1]],
      [change('u', 1, 9), [2]],
      [change('t', null, null), []],
      [() => snapshot.change(['public', 'items'], 'u', { before: null, after: { id: 1 } }), [1, 2]],
    ] as const) {
      snapshot = ordered({ 'data-collections': ['public.orders'] })
      expect(await idsOf(snapshot, new Rows({ 'public.orders': [1, 2] }), between)).toEqual(left)
    }
  })

  it('reads a chunk again when its table was altered', async () => {
    const snapshot = ordered({ 'data-collections': ['public.orders'] })
    const rows = new Rows({ 'public.orders': [1, 2, 3] })
    expect(await idsOf(snapshot, rows, () => snapshot.onTableAltered(['public', 'orders']))).toEqual([])
    expect(await idsOf(snapshot, rows)).toEqual([1, 2])
  })

  it('rereads a chunk that lacks changes from before its low watermark', async () => {
    const snapshot = ordered({ 'data-collections': ['public.orders'] })
    const rows = new Rows({ 'public.orders': [1, 2, 3] })
    const begin = (): void => snapshot.begin(8)
    snapshot.begin(7)
    rows.unseen.add(7).add(8)
    expect(await idsOf(snapshot, rows, begin)).toEqual([])
    rows.unseen.delete(7)
    expect(await idsOf(snapshot, rows)).toEqual([])
    rows.unseen.delete(8)
    rows.unseen.add(9)
    // The chunk's query could not see transaction 9 either. No reread is needed, because that transaction's changes
    // arrive between the watermarks.
    expect(await idsOf(snapshot, rows, () => snapshot.begin(9))).toEqual([1, 2])
  })

  it('resumes from the offset of any row', async () => {
    const tables = { 'public.orders': [1, 2, 3], 'public.items': [7, 8] }
    const all = [1, 2, 3, 7, 8]
    const first = ordered({ 'data-collections': TABLES.slice(0, 2) })
    const rows = new Rows(tables)
    const read = [...(await window(first, rows)), ...(await window(first, rows)), ...(await window(first, rows))]
    expect(read.map(([id]) => id)).toEqual(all)
    for (const [at, [, progress]] of read.entries()) {
      const second = new IncrementalSnapshot(progressFields({ lsn: 1, ...progress }), log)
      const left: unknown[] = []
      while (second.request !== null) left.push(...(await idsOf(second, new Rows(tables))))
      expect(left).toEqual(all.slice(at + 1))
    }
  })

  it('resumes a Debezium snapshot, restarting its current table', async () => {
    const collections = [
      {
        incremental_snapshot_collections_id: 'public.orders',
        incremental_snapshot_collections_additional_condition: 'id > 1',
      },
    ]
    const offset = {
      incremental_snapshot_primary_key: 'aced00',
      incremental_snapshot_collections: JSON.stringify(collections),
    }
    const { request } = new IncrementalSnapshot(offset, log)
    expect(request).toMatchObject({
      table: { name: 'public.orders', filter: 'id > 1', surrogateKey: null },
      after: null,
    })
  })

  it('can be paused across a restart, resumed, and stopped for some tables', async () => {
    const snapshot = ordered({ 'data-collections': TABLES })
    const order = (type: string, data: object = {}): unknown =>
      snapshot.signal({ id: 'x', type, data: JSON.stringify(data) }, [])
    order('pause-snapshot')
    expect(snapshot.request).toBeNull()
    expect(new IncrementalSnapshot(snapshot.progress, log).request).toBeNull()
    order('resume-snapshot')
    order('stop-snapshot', { 'data-collections': ['public.orders', 'public.empty'] })
    expect(snapshot.request?.table.name).toBe('public.items')
    order('stop-snapshot', { type: 'INCREMENTAL' })
    expect(snapshot.progress).toEqual({})
  })

  it('leaves out tables that cannot be read, and ignores signals that it does not understand', async () => {
    const snapshot = ordered({ 'data-collections': ['public.items', 'public.orders'] })
    await readNextChunk(snapshot, new Rows({ 'public.orders': [1] }), { config, log })
    expect(snapshot.table).toBe('public.orders')
    expect(notes).toEqual(['the incremental snapshot skips a table'])
    for (const [type, data] of [
      ['execute-snapshot', '{'],
      ['execute-snapshot', '{"data-collections": "public.items"}'],
      ['execute-snapshot', '{"data-collections": ["public.items"], "type": "BLOCKING"}'],
      ['execute-snapshot', '{}'],
      ['unknown', null],
    ] as const)
      snapshot.signal({ id: 'x', type, data }, TABLES)
    expect(notes.slice(1)).toEqual(Array.from({ length: 5 }, () => 'a signal was ignored'))
    expect(snapshot.table).toBe('public.orders')
    // Another connector's watermark must be ignored.
    expect(snapshot.signal({ id: 'other-close', type: 'snapshot-window-close', data: null }, [])).toBeNull()
  })
})
