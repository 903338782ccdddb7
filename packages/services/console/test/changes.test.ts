import { expect, it } from 'vitest'
import type { Change } from '@millrace/operations'
import type { ChangeRow } from '../src/pages/changes/change-reading.ts'
import { changeText, whoText } from '../src/pages/changes/change-text.ts'
import { buildFilter, buildView } from '../src/pages/changes/changes-page.ts'
import { requestFor, textOf } from './pages.ts'
import { NOW_MS, snapshot } from './snapshot.ts'

const setting = (name: string, from: string | null, to: string | null) => ({ name, from, to })
const rule = ['permission allow', 'principal User:ann', 'host *', 'operation read', 'pattern prefixed'].map((text) => {
  const [name = '', value = ''] = text.split(' ')
  return setting(name, null, value)
})

it.each<[string, Change]>([
  ['deleted topic order-events', { type: 'topic', name: 'order-events', action: 'delete' }],
  [
    'changed topic page-views: compression.type zstd → uncompressed, retention.ms 7 → default',
    {
      type: 'topic',
      name: 'page-views',
      action: 'alter',
      settings: [setting('compression.type', 'zstd', 'uncompressed'), setting('retention.ms', '7', null)],
    },
  ],
  [
    'changed broker 1: leader.replication.throttled.rate default → 5',
    {
      type: 'broker',
      name: '1',
      action: 'alter',
      settings: [
        setting('leader.replication.throttled.rate', null, '5'),
        setting('millrace.moves.leader.is.5', null, 'true'),
      ],
    },
  ],
  ['allowed ann to read topic seller.…', { type: 'acl', name: 'topic:seller.', action: 'create', settings: rule }],
  [
    'reset the offsets of group billing in 1 partition: orders 9 from offset 6 to 7',
    {
      type: 'group',
      name: 'billing',
      action: 'reset-offsets',
      partitions: [{ topic: 'orders', partition: 9, from: 6, to: 7 }],
    },
  ],
  [
    'registered version 12 of schema products-value',
    { type: 'schema', name: 'products-value', action: 'create', settings: [setting('version', null, '12')] },
  ],
  ['rotate key k1: size 1 → 2', { type: 'key', name: 'k1', action: 'rotate', settings: [setting('size', '1', '2')] }],
])('says in words: %s', (text, change) => {
  expect(changeText(change)).toBe(text)
})

function record(change: Change, by: Partial<ChangeRow> = {}): ChangeRow {
  return { atMs: NOW_MS - 60_000, user: 'mara', host: '10.0.0.7', clientId: 'millrace', change, ...by }
}

const READ = {
  hasEarlier: true,
  unreadable: 0,
  changes: [
    record({ type: 'topic', name: '<b>new</b>', action: 'create' }),
    record({ type: 'group', name: 'billing', action: 'delete' }, { user: null, atMs: NOW_MS - 3_600_000 }),
  ],
}

it('names the program and its address if nobody has logged in', () => {
  expect(READ.changes.map(whoText)).toEqual(['mara', 'millrace at 10.0.0.7'])
})

it('lists the newest first, and leads to earlier ones', () => {
  const view = buildView(READ, requestFor(snapshot()))
  expect(textOf(view)).toContain('The latest change was made at 14:31 by mara.')
  expect(view.main.text).toContain('created topic <a href="/topics/%3Cb%3Enew%3C%2Fb%3E">&lt;b&gt;new&lt;/b&gt;</a>')
  expect(view.main.text).toContain('before=2026-12-23+13%3A32%3A10.001')
})

it('filters by name, person and kind', () => {
  const found = (query: Readonly<Record<string, string>>) =>
    READ.changes.filter(buildFilter(query)).map(({ change }) => change.name)
  expect(found({ kind: 'group' })).toEqual(['billing'])
  expect(found({ user: 'mara' })).toEqual(['<b>new</b>'])
  expect(found({ q: 'nothing' })).toEqual([])
})

it('leads to all changes of one request, which have the same time', () => {
  const changes = Array.from({ length: 250 }, (_, at) =>
    record({ type: 'topic', name: `shop-${String(at)}`, action: 'create' }),
  )
  const read = { changes, hasEarlier: false, unreadable: 0 }
  const first = buildView(read, requestFor(snapshot())).main.text
  expect(first).toContain('href="/changes?rows=200"')
  expect(first).not.toContain('Older changes')
  expect(textOf(buildView(read, requestFor(snapshot(), { query: { rows: '300' } })))).toContain('shop-249')
})

it('says why nothing is known', () => {
  expect(textOf(buildView({ why: 'Kafka has none.' }, requestFor(snapshot())))).toBe(
    'The audit log is not available. Kafka has none.',
  )
})
