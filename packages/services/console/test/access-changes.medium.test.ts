import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it } from 'vitest'
import { ACCESS_CHANGES } from '../src/pages/access/access-changes.ts'
import { accessPage } from '../src/pages/access/access-page.ts'
import { Visitor } from '../src/visitors/visitor.ts'
import { requestFor, textOf } from './pages.ts'
import { snapshot } from './snapshot.ts'

const cluster = await createTestCluster({ nodes: 1, acls: [] })
afterAll(() => cluster.close())
const { client } = cluster
const request = requestFor(snapshot(), { visitor: new Visitor({ name: null, client, mayChange: true }) })

async function preview(host: string): Promise<string> {
  const query = { change: 'add', user: 'bob', may: 'deny', 'op-read': '1', name: 'orders', host }
  return textOf(await accessPage.show({ ...request, query }))
}

async function submit(host: string): Promise<unknown> {
  const resource = { resourceType: 'topic', resourceName: 'orders', patternType: 'literal' }
  const rule = JSON.stringify({ ...resource, principal: 'User:bob', permission: 'deny', operations: ['read'], host })
  return ACCESS_CHANGES.find(({ path }) => path === '/access/add')?.make({ ...request, form: { rule } })
}

it.each(['localhost', '127.0.0.0/8', 'not a host'])('refuses an ACL for the host %s', async (host) => {
  expect(await preview(host)).toMatch(/Not possible: The host .* matches no client/)
  await expect(submit(host)).rejects.toThrow(`The host "${host}" matches no client`)
  expect(await client.admin.acls.list()).not.toContainEqual(expect.objectContaining({ host }))
})

it('adds an ACL for a host that is an IP address', async () => {
  expect(await preview('127.0.0.1')).not.toContain('Not possible')
  await submit('127.0.0.1')
  await expect.poll(() => client.admin.acls.list()).toContainEqual(expect.objectContaining({ host: '127.0.0.1' }))
})
