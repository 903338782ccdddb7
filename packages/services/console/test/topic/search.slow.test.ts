import { MillraceError } from '@millrace/base'
import { TopicSearch } from '@millrace/query'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { PageView } from '../../src/pages/page.ts'
import { messagesPage } from '../../src/pages/topic/messages/messages-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { partition, snapshot, topic } from '../snapshot.ts'

let cluster: TestCluster
let visitor: Visitor

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  visitor = new Visitor({ name: null, client: cluster.client, mayChange: true })
  await cluster.client.admin.createTopic({ name: 'orders', partitions: 2 })
  const records = Array.from({ length: 6_000 }, (_, at) => ({
    topic: 'orders',
    partition: at % 2,
    key: `k${at}`,
    value: JSON.stringify({ order: at, total: at % 2_000 === 7 ? null : at, kind: at % 10 === 0 ? 'tenth' : 'other' }),
    timestamp: Date.UTC(2026, 0, 1) + at * 1_000,
  }))
  await cluster.client.producer().sendAll(records)
})
afterAll(() => cluster.close())

let nowMs = Date.UTC(2026, 0, 1, 2)

/** Opens the page, advancing the request time a little with each call. */
function open(query: Readonly<Record<string, string>>, name = 'orders'): Promise<PageView> {
  const seen = snapshot({ topics: [topic('orders', { partitions: [partition(0, { bytes: null })] })] })
  return messagesPage.show(requestFor(seen, { params: { topic: name }, query, visitor, nowMs: ++nowMs }))
}

/** Polls the page until the search has finished or paused. */
async function outcomeOf(query: Readonly<Record<string, string>>, name?: string): Promise<PageView> {
  return vi.waitFor(async () => {
    const page = await open(query, name)
    expect((page.data as { readonly search?: { readonly isRunning: boolean } }).search?.isRunning).toBe(false)
    return page
  }, 60_000)
}

describe('a search', () => {
  it('finds records by a field in the whole topic, and says how far it is', async () => {
    expect((await open({ filter: 'value.total == null' })).refreshMs).toBe(500)
    const page = await outcomeOf({ filter: 'value.total == null' })
    expect(textOf(page)).toMatch(/Searched all, 3 found 6,000 records, .* k4007 .* k2007 .* k7 /)
    expect(page.refreshMs).toBe(Infinity)
  })

  it('finds escaped text, and says which of two equal headers it compares', async () => {
    await cluster.client.admin.createTopic({ name: 'traced' })
    const headers = ['one', 'two'].map((value) => ({ key: 'trace', value }))
    await cluster.send('traced', [{ value: '{"name":"Zo\\u00eb"}', headers }])
    const search = async (filter: string): Promise<string> => textOf(await outcomeOf({ filter }, 'traced'))
    expect(await search('Zoë')).toContain('Searched all, 1 found')
    expect(await search("headers.trace = 'one'")).toContain('several headers named trace')
  })

  it('pauses after a hundred found records, and goes on where it was', async () => {
    const first = await outcomeOf({ filter: "value.kind = 'tenth'" })
    expect(textOf(first)).toMatch(/Searched \d+ %, 100 found .* Continue/)
    expect(first.main.text).toContain('found=200')
    expect(textOf(await outcomeOf({ filter: "value.kind = 'tenth'", found: '200' }))).toContain('200 found')
  })

  it('never has searched more bytes than there are', async () => {
    const { data } = await outcomeOf({ filter: 'order' })
    const { readBytes, totalBytes } = (data as { search: { readBytes: number; totalBytes: number } }).search
    expect(readBytes).toBeLessThan(totalBytes / 10)
  })

  it.each([
    ['total > 100', 'write value.total &gt; 100'],
    ['"kind": "tenth"', 'write value.kind = &#39;tenth&#39;'],
    ['TENTH', 'its upper and lower case'],
    ['zoë', 'its upper and lower case'],
  ])('for the text %s that finds nothing has a hint', async (filter, hint) => {
    expect(textOf(await outcomeOf({ filter }))).toContain(hint)
  })

  it('can be stopped, by an address that can be shared', async () => {
    const query = { filter: 'nothing has this text', search: 'stopped' }
    expect(textOf(await outcomeOf(query))).toMatch(/Searched 0 %, nothing found Continue/)
    expect(textOf(await outcomeOf({ filter: query.filter }))).toContain('Searched all, nothing found')
  })

  it('that starts at a relative time finishes', async () => {
    expect(textOf(await outcomeOf({ at: '1 h ago', filter: 'value.total == null' }))).toContain('Searched all, 1 found')
  })

  it('that is repeated finds what was written meanwhile, and says what it could not judge', async () => {
    const query = { filter: "value.kind = 'late'" }
    expect(textOf(await outcomeOf(query))).toContain('Searched all, nothing found')
    await cluster.send('orders', [{ value: { kind: 'late', total: 1 } }, { value: '{"kind":"late"' }])
    const page = await outcomeOf(query)
    expect(textOf(page)).toMatch(/1 value of orders is not JSON .* Searched all, 1 found 6,002 records/)
    expect(page.data).toMatchObject({ search: { notes: [{ kind: 'not-json', count: 1 }] } })
  })

  it('that fails says why, and goes on when it is asked for again', async () => {
    const query = { filter: 'k4007' }
    const failure = new MillraceError('UNREACHABLE', 'The registry does not answer.', { fix: 'Start it.' })
    const failing = vi.spyOn(TopicSearch.prototype, 'run').mockRejectedValue(failure)
    onTestFinished(() => failing.mockRestore())
    await open(query)
    const page = await open(query)
    expect(textOf(page)).toContain('The registry does not answer.')
    expect(page.refreshMs).toBe(Infinity)
    failing.mockRestore()
    expect(textOf(await outcomeOf(query))).toContain('Searched all, 1 found')
  })

  it('clears a transient error from looking for new records', async () => {
    const query = { filter: 'k2007' }
    await outcomeOf(query)
    const failure = new MillraceError('UNREACHABLE', 'No broker answers.', { fix: 'Start one.' })
    const failing = vi.spyOn(TopicSearch.prototype, 'extend').mockRejectedValueOnce(failure)
    onTestFinished(() => failing.mockRestore())
    expect(textOf(await open(query))).toContain('No broker answers.')
    expect(textOf(await open(query))).not.toContain('No broker answers.')
  })

  it('that is repeated does not find records that were deleted meanwhile', async () => {
    const query = { filter: "key in ('k1', 'k5999')" }
    expect(textOf(await outcomeOf(query))).toContain('Searched all, 2 found')
    await cluster.client.admin.deleteRecords('orders', 1, 1)
    expect(textOf(await outcomeOf(query))).toContain('Searched all, 1 found')
  })

  it('says what is wrong with a condition, and where', async () => {
    const page = await open({ filter: 'value.total >' })
    expect(textOf(page)).toContain('Expected a column or value, but found the end of the condition (at character 14)')
  })
})
