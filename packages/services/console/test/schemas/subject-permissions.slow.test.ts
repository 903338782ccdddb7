import { createClient, type NewAcl } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import type { PageRequest } from '../../src/pages/page.ts'
import { schemasPage } from '../../src/pages/schemas/schemas-page.ts'
import { subjectPage } from '../../src/pages/schemas/subject-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor } from '../pages.ts'
import { snapshot, topic } from '../snapshot.ts'

const rule = (permission: 'allow' | 'deny', resourceName: string, principal = 'User:eve'): NewAcl => {
  return { principal, resourceType: 'topic', resourceName, operation: 'describe', permission }
}

const ACLS: readonly NewAcl[] = [
  { principal: 'User:eve', resourceType: 'cluster', resourceName: 'kafka-cluster', operation: 'describe' },
  rule('allow', 'orders'),
  rule('deny', 'orders-key'),
  rule('deny', 'salaries'),
  rule('allow', 'salaries-value'),
  rule('allow', 'clicks-value'),
  rule('allow', 'bills', 'User:bob'),
  rule('allow', 'notes-value', 'User:bob'),
  { ...rule('allow', 'shop.'), patternType: 'prefixed' },
]
const ALLOWED = [':.test:orders-value', 'clicks-value', 'orders-value', 'shop.Order']
const WITHOUT_ACLS = ['free-value', 'orders-com.shop.Order', 'parts/item.proto']
const DENIED = ['bills-value', 'notes-value', 'orders-key', 'salaries-value', ':.test:salaries-value']

test.each([
  ['false', ALLOWED],
  ['true', [...ALLOWED, ...WITHOUT_ACLS]],
])(
  'with an open registry, people see the subjects that their ACLs allow, if everyone is allowed without ACLs: %s',
  async (everyone, seen) => {
    await using cluster = await createTestCluster({
      registry: true,
      users: { ada: 'a', eve: 'e' },
      topics: { orders: {}, salaries: {} },
      properties: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'allow.everyone.if.no.acl.found': everyone,
        'super.users': 'User:ada',
      },
    })
    await cluster.client.admin.acls.create(ACLS)
    const schemas = schemaRegistry({ url: cluster.registry })
    const all = [...ALLOWED, ...WITHOUT_ACLS, ...DENIED]
    for (const subject of all) await schemas.admin.register(subject, { schema: '"long"' })
    const alias = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"alias":"salaries-value"}' }
    expect((await fetch(`${cluster.registry}/config/shop.Alias`, alias)).status).toBe(200)
    const sasl = { mechanism: 'PLAIN', username: 'eve', password: 'e' } as const
    await using client = createClient({ bootstrap: cluster.bootstrap, tls: { ca: cluster.ca ?? '' }, sasl })
    const request = (visitor: Visitor, subject = ''): PageRequest => {
      const plain = requestFor(snapshot({ topics: [topic('orders')] }), { visitor, params: { subject } })
      return { ...plain, cluster: { ...plain.cluster, client: cluster.client, schemas } }
    }
    const shownTo = async (visitor: Visitor): Promise<readonly string[]> => {
      const pages = await Promise.allSettled(all.map((subject) => subjectPage.show(request(visitor, subject))))
      return all.filter((_, at) => pages[at]?.status === 'fulfilled')
    }
    const eve = new Visitor({ name: 'eve', client, mayChange: true })
    await expect.poll(() => shownTo(eve)).toEqual(seen)
    await expect(subjectPage.show(request(eve, 'shop.Alias'))).rejects.toMatchObject({ status: 404 })
    const { subjects } = (await schemasPage.show(request(eve))).data as {
      readonly subjects: readonly { name: string }[]
    }
    const inDefaultContext = (name: string): boolean => !name.startsWith(':')
    expect(new Set(subjects.map(({ name }) => name).filter(inDefaultContext))).toEqual(
      new Set(seen.filter(inDefaultContext)),
    )
    expect(await shownTo(new Visitor({ name: 'ada', client: cluster.client, mayChange: true }))).toEqual(all)
  },
)
