import { type Client, createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test, vi } from 'vitest'
import type { PageView } from '../../src/pages/page.ts'
import { consumersPage } from '../../src/pages/topic/consumers/consumers-page.ts'
import { scheduledPage } from '../../src/pages/topic/scheduled/scheduled-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { snapshot, topic } from '../snapshot.ts'

const cluster = await createTestCluster({
  topics: { emails: { configs: { 'scheduler.enable': 'false' } }, plain: {} },
  users: { ann: 'pass' },
  acls: [{ resourceType: 'topic', resourceName: 'emails', principal: 'User:ann', operation: 'describe' }],
})
afterAll(() => cluster.close())

await cluster.client.producer().sendAll([
  { topic: 'emails', scheduleId: 'soon', key: 'ada', value: 'Please pay', deliverAfter: '5h' },
  { topic: 'emails', scheduleId: 'large', value: 'x'.repeat(20_000), deliverAfter: '6h' },
  { topic: 'emails', scheduleId: 'late', value: 'Welcome', deliverAt: Date.now() - 7_200_000 },
])
const NAMES = ['emails', 'plain', '__scheduled.emails', '__undeliverable.emails']
const SEEN = snapshot({ topics: NAMES.map((name) => topic(name)) })

function request(name: string, client: Client = cluster.client) {
  return requestFor(SEEN, { params: { topic: name }, visitor: new Visitor({ name: 'ann', client, mayChange: false }) })
}

function open(name: string, client?: Client): Promise<PageView> {
  const same = request(name, client)
  const load = async (): Promise<PageView> => {
    const view = await scheduledPage.show(same)
    expect(view.data).toMatchObject({ isRunning: false })
    return view
  }
  return vi.waitFor(load, { timeout: 60_000 })
}

test('the page has the overdue and the next records, a chart, and a link to the dead letters', async () => {
  const view = await open('emails')
  const text = textOf(view)
  expect(text).toMatch(/3 records are waiting.* 1 record is overdue, the first by 2 h.* Due records per hour/)
  expect(text).toMatch(/overdue late none .*Welcome.* soon .*ada.*Please pay.* large .*too large to preview/)
  expect(view.main.text).toContain('href="/dead-letters/__undeliverable.emails"')
  expect(view.data).toMatchObject({ waiting: 3, overdue: 1, unread: null })
})

test('only a topic with a schedule has the tab, and no page creates a schedule topic', async () => {
  expect(textOf(await consumersPage.show(request('emails')))).toContain('Scheduled')
  expect(textOf(await consumersPage.show(request('plain')))).not.toContain('Scheduled')
  expect(textOf(await open('plain'))).toContain('No record is scheduled for plain.')
  await expect(consumersPage.show(request('__scheduled.plain'))).rejects.toThrow('There is no topic')
  expect((await cluster.client.admin.listTopics()).map(({ name }) => name)).not.toContain('__scheduled.plain')
})

test('a user who may not read the topic sees no scheduled record', async () => {
  await using ann = createClient(cluster.login('ann').connection)
  const view = await open('emails', ann)
  expect(textOf(view)).toContain('millrace acl add --topic emails --user ann --allow read')
  expect(textOf(view) + JSON.stringify(view.data)).not.toMatch(/Please pay|soon/)
})
