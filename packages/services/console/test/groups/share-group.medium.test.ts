import { NonRetriableError, text } from '@millrace/client'
import type { NodeEndpoints } from '@millrace/diagnostics'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { clientsPage } from '../../src/pages/clients/clients-page.ts'
import { groupPage } from '../../src/pages/groups/group-page.ts'
import { overviewPage } from '../../src/pages/overview/overview-page.ts'
import type { Page, PageView } from '../../src/pages/page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { deadLetter } from '../dead-letters/letters.ts'
import { requestFor, textOf } from '../pages.ts'
import { partition, snapshot, topic } from '../snapshot.ts'

const DEAD = 'dlq.uploads'
const cluster = await createTestCluster({
  nodes: 1,
  http: true,
  topics: {
    uploads: { partitions: 1, records: ['slow', 'corrupt', 'flaky', 'fine', 'slow'].map((value) => ({ value })) },
    [DEAD]: {
      partitions: 1,
      configs: { 'errors.deadletterqueue.group.enable': 'true' },
      records: [
        deadLetter({ value: 'fine' }, { origin: 'uploads', group: 'idle', message: 'failed in another group' }),
      ],
    },
  },
})
const { client } = cluster
await client.admin.features.update({ 'share.version': 2 })
const changes = { 'errors.deadletterqueue.topic.name': DEAD, 'errors.deadletterqueue.copy.record.enable': 'true' }
await client.admin.configs.alter([{ type: 'group', name: 'thumbnails', changes }])
const node = await cluster.node(1).openCluster()
const finish = Promise.withResolvers<void>()
const queue = client.queue({ group: 'thumbnails', topics: ['uploads'], value: text })
const running = queue.run({ concurrency: 10 }, async ({ value }, { attempt }) => {
  if (value === 'corrupt') throw new NonRetriableError('not an image')
  if (value === 'flaky' && attempt === 1) throw new Error('out of memory')
  if (value !== 'fine') await finish.promise
})

afterAll(async () => {
  finish.resolve()
  await Promise.all([queue.close(), running])
  await cluster.close()
})

interface Options {
  readonly group?: string
  readonly nodes?: NodeEndpoints | null
  readonly topics?: readonly string[]
}

/** Shows a page to a new visitor, so that nothing is cached between calls. */
function show(page: Page, options: Options = {}): Promise<PageView> {
  const { group = 'thumbnails', nodes = node, topics = ['uploads', DEAD] } = options
  const partitions = [partition(0, { leader: 1, startOffset: 0, endOffset: 5 })]
  const request = requestFor(snapshot({ topics: topics.map((name) => topic(name, { partitions })) }))
  const visitor = new Visitor({ name: null, client, mayChange: true })
  return page.show({ ...request, visitor, params: { group }, cluster: { ...request.cluster, client, nodes } })
}

const read = async (page: Page, options?: Options): Promise<string> => textOf(await show(page, options))

test('the page of a share group shows its jobs by attempt, and only its own dead letters', async () => {
  await expect.poll(() => read(groupPage)).toMatch(/Jobs 3 in flight .* 1 2 0 0 View record 2 1 0 0 View record/)
  await expect.poll(() => read(groupPage)).toContain('dlq.uploads has 1 dead letter of this group. 1 can be sent back.')
  const page = await show(groupPage)
  expect(textOf(page)).toMatch(/This is a share group.* at most 5 times/)
  expect(page.main.text).toContain('href="/topics/uploads?open=0%3A2"')
})

test('an idle share group shows no jobs of other groups, but the dead letters that its workers wrote', async () => {
  await client.admin.shareGroups.alterOffsets('idle', [{ topic: 'uploads', partition: 0, offset: 0 }])
  await expect
    .poll(() => read(groupPage, { group: 'idle' }))
    .toMatch(/No job is in flight.* has 1 dead letter .* The brokers drop failed jobs/)
})

test('what cannot be read is unknown, not zero', async () => {
  expect(await read(groupPage, { nodes: null })).toContain('The jobs in flight are unknown')
  await expect
    .poll(() => read(overviewPage, { topics: ['deleted.dead'] }))
    .toContain('Not counted: 1 dead letter topic')
})

test('jobs of topics that the user does not see are left out', async () => {
  const get = async (id: number, path: string): Promise<string> =>
    (await node.get(id, path)).replaceAll('uploads', 'hidden')
  expect((await show(groupPage, { nodes: { get } })).data).toMatchObject({ share: { deliveries: [] } })
})

test('the overview mentions dead letters until they are sent back', async () => {
  await expect.poll(() => read(overviewPage)).toContain('Dead letters are waiting to be sent back: 2 in dlq.uploads')
  finish.resolve()
  await queue.close()
  await client.deadLetters.sendBack(DEAD, { origin: 'uploads', allGroups: true })
  await expect.poll(() => show(overviewPage)).toMatchObject({ data: { deadLetters: [{ total: 2, waiting: 0 }] } })
  expect(await read(overviewPage)).not.toContain('Dead letters')
})

test('the clients of a node are not anonymous, and have no quota to set', async () => {
  await using own = node.client({ clientId: 'embedded' })
  await own.admin.listTopics()
  await expect
    .poll(async () => (await show(clientsPage)).main.text)
    .toMatch(/<th scope="row">\s*embedded\s*<\/th>\s*<td class="wide">\(node\)</)
  await expect.poll(() => read(clientsPage)).toContain('ANONYMOUS')
})
