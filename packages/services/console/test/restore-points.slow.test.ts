import { MillraceError } from '@millrace/base'
import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test, vi } from 'vitest'
import { changesPage } from '../src/pages/changes/changes-page.ts'
import { restorePointsPage } from '../src/pages/restore-points/restore-points-page.ts'
import { undeleteTopic } from '../src/pages/restore-points/undelete.ts'
import { deleteTopic } from '../src/pages/topic/partitions/delete-topic.ts'
import { Visitor } from '../src/visitors/visitor.ts'
import { requestFor, textOf } from './pages.ts'
import { snapshot } from './snapshot.ts'

const cluster = await createTestCluster({
  tieredStorage: true,
  timeoutMs: 60_000,
  users: { ann: 'pass' },
  acls: [{ principal: 'User:ann', resourceType: 'topic', resourceName: 'owned', operation: 'all' }],
  properties: { 'changes.topic.enable': 'true' },
  topics: { orders: { records: [{ value: 'first' }] }, scratch: { configs: { 'backup.enable': 'false' } } },
})
afterAll(() => cluster.close())
const { admin } = cluster.client
const request = requestFor(snapshot(), {
  visitor: new Visitor({ name: null, client: cluster.client, mayChange: true }),
})

/** Waits for the page's job to finish, and returns the page's text. */
function open(query = {}, visitor = request.visitor): Promise<string> {
  return vi.waitFor(async () => {
    const view = await restorePointsPage.show({ ...request, query, visitor })
    expect(view.data).toMatchObject({ isRunning: false })
    return textOf(view)
  }, 60_000)
}

async function remove(name: string, fields = {}, visitor = request.visitor): Promise<void> {
  const { topicId: id } = await admin.describeTopic(name)
  await deleteTopic.make({ ...request, visitor, params: { topic: name }, form: { id, name, ...fields } })
}

test('a topic that the console has deleted is listed, and comes back with its records and offsets', async () => {
  await admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  await remove('orders')
  await expect
    .poll(open, { timeout: 30_000 })
    .toMatch(/Deleted topic orders after a restore point.*Recently deleted topics.* orders/)
  await admin.quotas.alter(
    Array.from({ length: 1_010 }, (_, at) => ({ entity: { user: `u${at}` }, quotas: { producer_byte_rate: 1 } })),
  )
  await expect.poll(async () => textOf(await changesPage.show(request))).not.toContain('topic orders')
  expect(await open()).toMatch(/Recently deleted topics.* orders/)
  expect(await open({ undelete: 'orders' })).toMatch(/No record is missing.*the position of group billing/)
  await expect(admin.describeTopic('orders')).rejects.toThrow('orders')

  await undeleteTopic.make({ ...request, form: { topic: 'orders' } })
  expect(await open()).toContain('Undeleted topic orders')
  expect(await open()).not.toContain('Recently deleted')
  await expect
    .poll(async () => textOf(await changesPage.show(request)))
    .toContain('undeleted topic orders from the restore point of 20')
  expect(await cluster.records('orders')).toHaveLength(1)
  expect(await admin.groups.offsets('billing')).toMatchObject([{ offset: 1 }])
})

test('without a restore point, a topic is deleted only after a second confirmation', async () => {
  await remove('scratch')
  expect(await open()).toMatch(/Topic scratch was not deleted.*Delete it without a restore point/)
  await remove('scratch', { point: 'skip' })
  await expect(admin.describeTopic('scratch')).rejects.toThrow('scratch')
  expect(await open()).not.toContain('was not deleted')
})

test('the page says why an undelete is not possible, or has failed', async () => {
  expect(await open({ undelete: 'never' })).toContain('Not possible:')
  await undeleteTopic.make({ ...request, form: { topic: 'never' } })
  expect(await open()).toContain('Undeleting topic never has failed')
})

test('the page gives the reason if the bucket does not respond', async () => {
  const outage = new MillraceError('UNREACHABLE', 'The bucket does not respond.', { fix: 'Check it.' })
  vi.spyOn(admin, 'listRestorePoints').mockRejectedValueOnce(outage)
  expect(await open()).toMatch(/^The restore points cannot be listed. The bucket does not respond./)
})

test('a user without permissions sees neither the points nor the jobs of others', async () => {
  await using client = createClient(cluster.login('ann').connection)
  const text = await open({ undelete: 'orders' }, new Visitor({ name: 'ann', client, mayChange: true }))
  expect(text).toMatch(
    /^The restore points cannot be listed. You are not authorized.* Undelete topic orders .*Not possible:/,
  )
})

test('an owner without permissions on the cluster deletes a topic, and learns why no points are listed', async () => {
  await using client = createClient(cluster.login('ann').connection)
  const owner = new Visitor({ name: 'ann', client, mayChange: true })
  await admin.createTopic({ name: 'owned' })
  await remove('owned', {}, owner)
  expect(await open({}, owner)).toMatch(/You are not authorized.* Deleted topic owned after a restore point/)
  await expect(admin.describeTopic('owned')).rejects.toThrow('owned')
  expect(await open({ undelete: 'owned' }, owner)).toMatch(/Not possible: .*not authorized to alter the cluster/)
})
