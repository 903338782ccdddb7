import { setTimeout as sleep } from 'node:timers/promises'
import { type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { Page, PageRequest } from '../../src/pages/page.ts'
import { findPage } from '../../src/pages/find/find-page.ts'
import { schemasPage } from '../../src/pages/schemas/schemas-page.ts'
import { subjectPage } from '../../src/pages/schemas/subject-page.ts'
import { messagesPage } from '../../src/pages/topic/messages/messages-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { NOW_MS, snapshot, topic } from '../snapshot.ts'

const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] }
const NEWER = { ...ORDER, fields: [...ORDER.fields, { name: 'note', type: 'string', default: '' }] }

let cluster: TestCluster
let schemas: SchemaRegistry

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true, topics: { orders: {} } })
  schemas = schemaRegistry({ url: cluster.registry })
  for (const schema of [ORDER, NEWER]) await schemas.admin.register('orders-value', { schema })
  await schemas.admin.register('secrets-value', { schema: ORDER })
  const value = schemas.avro({ schema: NEWER })
  await cluster.client.producer({ value }).send({ topic: 'orders', value: { id: 9007199254740993n, note: 'x' } })
})
afterAll(() => cluster.close())

function requestOf(change: Partial<PageRequest>): PageRequest {
  const { client } = cluster
  const request = requestFor(snapshot({ topics: [topic('orders', { partitions: [] })] }), change)
  const visitor = change.visitor ?? new Visitor({ name: null, client, mayChange: true })
  return { ...request, visitor, cluster: { ...request.cluster, schemas } }
}

async function open(page: Page, change: Partial<PageRequest> = {}): Promise<string> {
  return textOf(await page.show(requestOf(change)))
}

test('subjects are listed with their latest version and the topic that uses them', async () => {
  expect(await open(schemasPage)).toMatch(
    /Schemas of 2 subjects .* orders-value Avro 2 \d+ orders secrets-value Avro 1/,
  )
})

test('a version is compared with the one before, or shown as a whole', async () => {
  const params = { subject: 'orders-value' }
  expect(await open(subjectPage, { params })).toMatch(
    /Compared with version 1 .* \+ &quot;name&quot;: &quot;note&quot;/,
  )
  expect(await open(subjectPage, { params, query: { version: '1' } })).not.toContain('Compared')
  await expect(open(subjectPage, { params, query: { version: '7' } })).rejects.toThrow('There is no version 7.')
})

test('a record says with which schema it was written', async () => {
  const page = await open(messagesPage, { params: { topic: 'orders' }, query: { open: '0:0' } })
  expect(page).toContain('&quot;id&quot;: 9007199254740993')
  expect(page).toContain('Schema orders-value, version 2')
})

test('another scale of a decimal gets a warning, whichever of both versions is shown', async () => {
  const params = { subject: 'payments-value' }
  for (const scale of [2, 4]) {
    const type = ['null', { type: 'bytes', logicalType: 'decimal', precision: 10, scale }]
    await schemas.admin.register(params.subject, { schema: { ...ORDER, fields: [{ name: 'amount', type }] } })
  }
  const warning = 'Warning /amount : a decimal has scale 4 in the new schema and 2 in the old schema'
  expect(await open(subjectPage, { params })).toContain(warning)
  expect(await open(subjectPage, { params, query: { version: '1', compare: '2' } })).toContain(warning)
  expect(await open(subjectPage, { params: { subject: 'orders-value' } })).not.toContain('Warning')
})

test('the first visit after a long time does not list subjects that were deleted since', async () => {
  expect(await open(schemasPage)).toContain('secrets-value')
  await schemas.admin.deleteSubject('secrets-value')
  expect(await open(schemasPage, { nowMs: NOW_MS + 3_600_000 })).not.toContain('secrets-value')
})

test('a subject that is no longer visible leaves the list after ten seconds, also if the registry is slow', async () => {
  let visible = [{ subject: 'secrets-value', version: 1, id: 1, type: 'AVRO' }]
  const latestSchemas = (): Promise<unknown> => sleep(visible.length === 0 ? 1_500 : 0, visible)
  const slow = { admin: { latestSchemas } } as unknown as SchemaRegistry
  const own = { registry: slow, authorizesUser: true }
  const visitor = new Visitor({ name: 'ann', client: cluster.client, mayChange: true, schemas: own })
  const list = (nowMs: number): Promise<string> => open(schemasPage, { nowMs, visitor })
  expect(await list(NOW_MS)).toContain('secrets-value')
  visible = []
  const pages = await Promise.all([list(NOW_MS + 11_000), list(NOW_MS + 11_001)])
  expect(pages.join()).not.toContain('secrets-value')
})

test('the find box knows subjects', async () => {
  expect((await findPage.show(requestOf({ query: { q: 'orders-value' } }))).to).toBe('/schemas/orders-value')
})

test('a repeated search uses a schema that was registered since', async () => {
  const schema = { type: 'record', name: 'Late', fields: [{ name: 'word', type: 'string' }] }
  const last = await schemas.admin.register('earlier-value', { schema: { ...schema, name: 'Earlier' } })
  await cluster.client.admin.createTopic({ name: 'late' })
  await cluster.send('late', [{ value: Buffer.from([0, 0, 0, 0, last + 1, 10, ...Buffer.from('hello')]) }])
  const headers = [
    { key: 'tag', value: Buffer.from('a') },
    { key: 'tag', value: Buffer.from('b') },
  ]
  await cluster.client.producer().send({ topic: 'late', value: '{}', headers })
  const request = requestOf({ params: { topic: 'late' } })
  const search = (filter: string) =>
    vi.waitFor(async () => {
      const text = textOf(await messagesPage.show({ ...request, query: { filter } }))
      expect(text).toContain('Searched all')
      return text
    }, 30_000)
  expect(await search("value.word = 'hello'")).toContain('nothing found')
  await schemas.admin.register('late-value', { schema })
  expect(await search("value.word = 'hello'")).toContain('1 found')
  expect(await search("headers.tag = 'a'")).toContain('A record has several headers named tag.')
})

test('a registry that hangs does not keep the records from being shown', async () => {
  const hanging = vi.spyOn(schemas.admin, 'schemaWithId').mockReturnValue(new Promise(() => undefined))
  onTestFinished(() => hanging.mockRestore())
  expect(await open(messagesPage, { params: { topic: 'orders' } })).toMatch(/the registry has not sent schema \d+ yet/)
})
