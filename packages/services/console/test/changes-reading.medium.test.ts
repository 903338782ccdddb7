import { createTestCluster } from '@millrace/testing'
import { expect, test, vi } from 'vitest'
import { readChanges } from '../src/pages/changes/change-reading.ts'
import { changeText } from '../src/pages/changes/change-text.ts'
import { changesPage } from '../src/pages/changes/changes-page.ts'
import { Visitor } from '../src/visitors/visitor.ts'
import { requestFor, textOf } from './pages.ts'
import { snapshot } from './snapshot.ts'

const NEVER = new AbortController().signal

test('the console reads the audit log in pages, newest first', async () => {
  await using cluster = await createTestCluster({ secured: false, properties: { 'changes.topic.enable': 'true' } })
  const { admin } = cluster.client
  const read = async (max: number, beforeMs: number | null = null) => {
    const found = await readChanges(cluster.client, { max, beforeMs, signal: NEVER })
    return 'why' in found
      ? { texts: [], ...found }
      : { ...found, texts: found.changes.map(({ change }) => changeText(change)) }
  }
  expect(await read(10)).toMatchObject({
    why: expect.stringContaining('The cluster has no topic __changes.') as string,
  })
  await admin.createTopic({ name: 'orders', partitions: 2, replicationFactor: 1 })
  await admin.alterTopicConfigs('orders', { 'retention.ms': '1000' })
  await admin.quotas.alter([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1_000 } }])
  await admin.deleteTopic('orders')
  const texts = [
    'deleted topic orders',
    'set a quota for user ann: producer_byte_rate 1000',
    'changed topic orders: retention.ms default → 1000',
    'created topic orders: partitions 2, replication.factor 1',
  ]
  await expect.poll(async () => (await read(10)).texts).toEqual(texts)
  expect(await read(2)).toMatchObject({ texts: texts.slice(0, 2), hasEarlier: true, unreadable: 0 })
  expect((await read(10, Date.now() - 3_600_000)).texts).toEqual([])
})

test('paging gets past many changes with one timestamp, and a missing leader is not shown as no changes', async () => {
  await using cluster = await createTestCluster({ secured: false, properties: { 'changes.topic.enable': 'true' } })
  const { client } = cluster
  const quotas = { producer_byte_rate: 1_000 }
  await client.admin.quotas.alter(Array.from({ length: 1_010 }, (_, at) => ({ entity: { user: `u${at}` }, quotas })))
  await expect
    .poll(() => client.admin.partitionOffsets([{ topic: '__changes', partition: 0 }], 'latest'))
    .toEqual([1_010])
  const visitor = new Visitor({ name: null, client, mayChange: true })
  const open = (query = {}) => changesPage.show(requestFor(snapshot(), { visitor, query }))
  const [, link = ''] = /href="\/changes\?([^"]*)">Older changes/.exec((await open()).main.text) ?? []
  const earlier = await open(Object.fromEntries(new URLSearchParams(link.replaceAll('&amp;', '&'))))
  expect.soft(textOf(earlier)).toMatch(/ 10 changes$/)
  expect.soft(textOf(await open({ before: '1969-01-01' }))).toContain('No change matches.')
  vi.spyOn(client.admin, 'partitionOffsets').mockResolvedValue([null])
  expect.soft(textOf(await open())).toContain('has no leader')
})

test('a search covers the whole log, finds the ACLs of a user, and has one entry for each change', async () => {
  await using cluster = await createTestCluster({ secured: true, properties: { 'changes.topic.enable': 'true' } })
  const { client } = cluster
  const { admin } = client
  const visitor = new Visitor({ name: null, client, mayChange: true })
  const nowMs = Date.now() - 60_000
  const open = async (query = {}) => textOf(await changesPage.show(requestFor(snapshot(), { visitor, query, nowMs })))
  const credentials = (['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const).map((mechanism) => ({ user: 'ann', mechanism }))
  await admin.scram.set(credentials.map((each) => ({ ...each, password: 'ann-secret' })))
  await admin.acls.create([
    { principal: 'User:ann', resourceType: 'topic', resourceName: 'pay', operation: 'read', host: '10.0.0.7' },
  ])
  await admin.scram.delete(credentials)
  await expect.poll(() => open({ q: 'ann' })).toContain('removed user ann')
  await admin.quotas.alter(
    Array.from({ length: 1_010 }, (_, at) => ({ entity: { user: `u${at}` }, quotas: { producer_byte_rate: 1 } })),
  )
  await expect.poll(open).not.toContain('user ann')
  expect(await open({ q: 'ann' })).toMatch(
    /removed user ann .* allowed ann to read topic pay from host 10.0.0.7 .* added user ann 3 changes$/,
  )
  expect(await open({ q: 'nobody' })).toContain('No change matches.')
  expect(await open({ before: 'yesterday' })).toContain('“yesterday” is not a valid time.')
  expect(await open({ before: '00:00' })).toContain('No change matches.')
  expect(await open({ before: '2 days ago' })).toContain('No change matches.')
})

test('the pages of a search leave out no match, although a page has a limited number of rows', async () => {
  await using cluster = await createTestCluster({ nodes: 1, properties: { 'changes.topic.enable': 'true' } })
  const { client } = cluster
  const quotas = { producer_byte_rate: 1_000 }
  await client.admin.quotas.alter(Array.from({ length: 2_100 }, (_, at) => ({ entity: { user: `u${at}` }, quotas })))
  await expect.poll(async () => (await cluster.records('__changes')).length).toBeGreaterThanOrEqual(2_100)
  const visitor = new Visitor({ name: null, client, mayChange: true })
  const users: string[] = []
  for (let link: string | undefined = 'kind=quota'; link !== undefined;) {
    const query = { ...Object.fromEntries(new URLSearchParams(link.replaceAll('&amp;', '&'))), rows: '2000' }
    const view = await changesPage.show(requestFor(snapshot(), { visitor, query }))
    users.push(...(textOf(view).match(/user u\d+/g) ?? []))
    link = /href="\/changes\?([^"]*)">Older changes/.exec(view.main.text)?.[1]
  }
  expect([users.length, new Set(users).size]).toEqual([2_100, 2_100])
})
