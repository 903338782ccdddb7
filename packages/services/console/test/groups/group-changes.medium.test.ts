import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { FEW_PARTITIONS } from '../../../../node/testing/test/quick-groups.ts'
import { deleteGroup, moveGroup } from '../../src/pages/groups/group-changes.ts'
import { groupPage } from '../../src/pages/groups/group-page.ts'
import type { PageRequest, PageView } from '../../src/pages/page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { finding, group, snapshot } from '../snapshot.ts'

type Fields = Readonly<Record<string, string>>

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, properties: FEW_PARTITIONS })
})
afterAll(() => cluster.close())

function requestOf(name: string, query: Fields = {}, seen = snapshot()): PageRequest {
  const visitor = new Visitor({ name: null, client: cluster.client, mayChange: true })
  return requestFor(seen, { params: { group: name }, query, visitor })
}

function formIn({ main }: PageView): Fields {
  const fields = main.text.matchAll(/type="hidden" name="([^"]*)" value="([^"]*)"/g)
  return Object.fromEntries(Array.from(fields, ([, name, value]) => [name, value]))
}

async function commit(name: string, offset: number): Promise<void> {
  await cluster.client.admin.groups.alterOffsets(name, [{ topic: name, partition: 0, offset }])
}

/** Creates a topic with three records, and a group with the same name. */
async function create(name: string, offset: number): Promise<void> {
  await cluster.client.admin.createTopic({ name, partitions: 1 })
  await cluster.send(name, [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  await commit(name, offset)
}

it('a reset planned for a deleted topic skips no records of a new topic with its name', async () => {
  await create('again', 0)
  const form = formIn(await groupPage.show(requestOf('again', { rewind: 'end', unread: 'skip' })))
  await cluster.client.admin.deleteTopic('again')
  await create('again', 0)
  await expect(moveGroup.make({ ...requestOf('again'), form })).rejects.toThrow('was recreated')
})

it('a group is not moved to an offset that was deleted since the plan', async () => {
  await create('short', 2)
  const form = formIn(await groupPage.show(requestOf('short', { rewind: 'start' })))
  await cluster.client.admin.deleteRecords('short', 0, 1)
  await expect(moveGroup.make({ ...requestOf('short'), form })).rejects.toThrow('begins at offset 1 now')
})

it('a group is not deleted if it has other offsets than the person has seen', async () => {
  await create('used', 1)
  const form = formIn(await groupPage.show(requestOf('used', { change: 'delete' })))
  await commit('used', 2)
  await expect(deleteGroup.make({ ...requestOf('used'), form })).rejects.toThrow('offsets of group used have changed')
})

it('a group that is stuck behind the marker of a transaction can skip that one record', async () => {
  const { client } = cluster
  await client.admin.createTopic({ name: 'paid', partitions: 1 })
  const producer = client.producer({ transactionalId: 'payer' })
  for (const value of ['read', 'bad'])
    await producer.transaction(async (transaction) => void (await transaction.send({ topic: 'paid', value })))
  await commit('paid', 1)
  const subject = { type: 'group', name: 'paid', topic: 'paid', partition: 0, offset: 2, isCause: true } as const
  const seen = snapshot({ groups: [group('paid')], findings: [finding({ kind: 'group-failed', subject })] })
  const page = await groupPage.show(requestOf('paid', { rewind: '3', unread: 'skip' }, seen))
  expect(page.main.text).toContain('href="/groups/paid?rewind=3&amp;of=paid%3A0&amp;unread=skip"')
  expect(textOf(page)).toContain('1 record is skipped.')
  // The first record of a batch may be a healthy one.
  const unsure = snapshot({
    groups: [group('paid')],
    findings: [finding({ kind: 'group-failed', subject: { ...subject, isCause: false } })],
  })
  expect(textOf(await groupPage.show(requestOf('paid', {}, unsure)))).not.toContain('Skip it')
})

it('a share group is shown with its start offsets, reset and deleted', async () => {
  const { admin } = cluster.client
  await admin.createTopic({ name: 'jobs', partitions: 1 })
  await cluster.send('jobs', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  await admin.shareGroups.alterOffsets('jobs', [{ topic: 'jobs', partition: 0, offset: 2 }])
  const page = await groupPage.show(requestOf('jobs', { rewind: 'start' }))
  expect(textOf(page)).toMatch(/1 record waits for it.*also those that it has finished.*Start offset/s)
  await moveGroup.make({ ...requestOf('jobs'), form: formIn(page) })
  expect(await admin.shareGroups.offsets('jobs')).toMatchObject([{ offset: 0 }])
  const form = formIn(await groupPage.show(requestOf('jobs', { change: 'delete' })))
  await deleteGroup.make({ ...requestOf('jobs'), form })
  expect(await admin.groups.describe(['jobs'])).toMatchObject([{ state: 'Dead' }])
})
