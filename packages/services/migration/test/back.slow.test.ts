import type { Client } from '@millrace/client'
import { expect, test } from 'vitest'
import { type FailbackResult, failBack, movedTopics, promote, promoteWithoutSource } from '../src/index.ts'
import { before, ORDERS, record, replacing, Sites } from './sites.ts'

async function back({ source, target }: { readonly source: Client; readonly target: Client }): Promise<FailbackResult> {
  return failBack({ source, target }, await movedTopics(target), { quietMs: 0 })
}

async function endOf({ admin }: Client): Promise<number> {
  return (await admin.offsets('orders', 0)).latest
}

/** Joins the group once on the target cluster, then commits `offset` for it. */
async function moveGroup({ target }: Sites, offset: number): Promise<void> {
  for await (const _ of target.consumer({ group: 'billing', topics: ['orders'], from: 'earliest' })) break
  await target.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset }])
}

test("failback never commits an offset beyond the end of the source, or below the group's offset there", async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.link('promoted')
  await sites.write('target', 'a=1')
  // A transaction marker takes up an offset, and failback cannot skip an offset at the source.
  await target.producer({ transactionalId: 'new' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'in a transaction' })
  })
  await expect.poll(() => endOf(target)).toBe(3)
  await moveGroup(sites, 3)
  expect(await back(sites)).toEqual({
    records: 1,
    groups: ['billing'],
    reading: [],
    problems: ['orders-0: the source ends at offset 1 and not at 3, because the batch there belongs to a transaction'],
  })
  expect(await source.admin.groups.offsets('billing')).toMatchObject([{ offset: 1 }])

  await sites.write('source', 'b=2', 'c=3', 'd=4')
  await source.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 4 }])
  await back(sites)
  expect(await source.admin.groups.offsets('billing')).toMatchObject([{ offset: 4 }])
})

test('failback does not write the records of an aborted transaction as ordinary records', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  const aborted = sites.target.producer({ transactionalId: 'new' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'never committed' })
    await back(sites)
    throw new Error('changed my mind')
  })
  await expect(aborted).rejects.toThrow('changed my mind')
  await back(sites)
  expect(await endOf(sites.source)).toBe(0)
})

test('failback copies records with their headers and timestamps until the producers switch back', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('promoted')
  await sites.write('target', record('b=2', { timestamp: 7, headers: [{ key: 'trace', value: Buffer.from('t') }] }))
  expect(await back(sites)).toMatchObject({ records: 1, problems: [] })
  await sites.write('target', 'c=')
  await sites.write('target', 'd=4')
  expect(await back(sites)).toMatchObject({ records: 2, problems: [] })
  expect(await sites.theirs.records('orders')).toEqual(await sites.ours.records('orders'))
  await sites.write('source', 'e=of a producer that has gone back')
  expect(await back(sites)).toMatchObject({ records: 0, problems: [] })
})

test.for([
  ['fewer', ['b=forgotten'], 1],
  ['as many', ['b=forgotten', 'c=forgotten'], 2],
  ['the same values at other times in', [record('b=2', { timestamp: 5 })], 1],
] as const)(
  'failback copies neither records nor offsets to a source that has since received %s records',
  async ([, got, at]) => {
    await using sites = await Sites.create()
    await sites.write('both', 'a=1')
    await sites.link('promoted')
    await sites.write('source', ...got)
    await sites.write('target', 'b=2', 'c=3')
    await moveGroup(sites, 3)
    expect(await back(sites)).toMatchObject({
      records: 0,
      groups: [],
      problems: [
        `orders-0: the two sides have diverged: offset ${at} is not the same record`,
        'group billing: the source keeps its own offsets for orders-0',
      ],
    })
    expect(await sites.source.admin.groups.offsets('billing')).toEqual([])
  },
)

test('a transaction of a forgotten producer at the source is noticed', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.source.producer({ transactionalId: 'old' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'forgotten' })
  })
  await expect.poll(() => endOf(sites.source)).toBe(2)
  await sites.write('target', 'a=1', 'b=2', 'c=3')
  expect(await back(sites)).toMatchObject({ records: 0, problems: [expect.stringContaining('diverged')] })
})

test('failback writes nothing to a recreated source topic', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.write('target', 'a=1')
  await sites.source.admin.deleteTopic('orders')
  await sites.source.admin.createTopic({ name: 'orders' })
  expect((await back(sites)).problems).toEqual([expect.stringContaining('is not the one that was copied')])
  expect(await endOf(sites.source)).toBe(0)
})

test('two commands at once write each record once', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.write('target', 'a=1', 'b=2')
  const source = before(sites.source, 'writeBatch', () => back(sites))
  expect((await back({ source, target: sites.target })).problems).toEqual([])
  expect(await endOf(sites.source)).toBe(2)
})

test('a command that another one has overtaken writes nothing, and says that a producer still writes here', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.write('target', 'a=1')
  const source = before(sites.source, 'writeBatch', async () => {
    await sites.write('target', 'b=2')
    await back(sites)
  })
  expect((await back({ source, target: sites.target })).problems).toEqual([
    'orders-0: another command has written offset 0 to the source meanwhile: run this one again',
    'orders-0: a producer still writes here: stop it, and run this again',
  ])
  expect(await endOf(sites.source)).toBe(2)
})

test('records go back in batches that the topic accepts', async () => {
  await using sites = await Sites.create({ 'max.message.bytes': '2000' })
  await sites.link('promoted')
  for (let at = 0; at < 10; at++) await sites.write('target', `${at}=${'x'.repeat(400)}`)
  expect(await back(sites)).toMatchObject({ records: 10, problems: [] })
})

test('failback does not report a group as moved while it still reads from the target', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1', 'b=2')
  await sites.link('copied')
  await moveGroup(sites, 1)
  for await (const _ of sites.target.consumer({ group: 'billing', topics: ['orders'] })) {
    expect(await back(sites)).toMatchObject({ groups: [], reading: ['billing'] })
    break
  }
  expect(await back(sites)).toMatchObject({ groups: ['billing'], reading: [] })
})

test('offsets of a consumer without membership go back, and copied ones are left alone', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.write('both', 'a=1', 'b=2')
  await sites.link('promoted')
  for (const group of ['reports', 'archive']) await source.admin.groups.alterOffsets(group, [{ ...ORDERS, offset: 1 }])
  await target.admin.groups.copyOffsets('archive', [{ ...ORDERS, offset: 2 }])
  await target.admin.groups.alterOffsets('reports', [{ ...ORDERS, offset: 2 }])
  expect(await back(sites)).toMatchObject({ groups: ['reports'], problems: [] })
  // `archive` keeps its lower offset, because it was rewound at the source after its offset had been copied.
  expect(await source.admin.groups.offsetsOfAll(['reports', 'archive'])).toMatchObject([
    [{ offset: 2 }],
    [{ offset: 1 }],
  ])
})

test('failback does not count records as returned if the source deleted different records at their offsets', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('promoted')
  await sites.write('target', 'b=new')
  await sites.write('source', 'x=forgotten', 'y=forgotten')
  await sites.source.admin.deleteRecords('orders', 0, 2)
  expect((await back(sites)).problems).toEqual([expect.stringContaining('has removed offset 1')])
})

test('failback does not report a group as moved if it kept reading during the command', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('copied')
  const { groups } = sites.target.admin
  const list: typeof groups.list = async (options) => {
    await sites.write('both', 'b=2')
    await moveGroup(sites, 2)
    return groups.list(options)
  }
  expect(await back({ source: sites.source, target: replacing(sites.target, { list }) })).toMatchObject({
    groups: [],
    problems: ['group billing: it is beyond the records that were compared in orders-0: run this again'],
  })
  expect(await back(sites)).toMatchObject({ groups: ['billing'], problems: [] })
})

test('a producer that writes here now and then is noticed', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  const topics = await movedTopics(sites.target)
  const sleep = async (ms: number): Promise<void> => {
    if (ms >= 3_000) await sites.write('target', 'a=1')
  }
  const { problems } = await failBack(sites, topics, { sleep })
  expect(problems).toEqual(['orders-0: a producer still writes here: stop it, and run this again'])
})

test('failback restores an offset that expired at the source if its group has run on the target', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.write('both', 'a=1', 'b=2')
  await sites.link('promoted')
  await target.admin.groups.copyOffsets('billing', [{ ...ORDERS, offset: 1 }])
  for await (const _ of target.consumer({ group: 'billing', topics: ['orders'], commit: 'manual' })) break
  expect(await back(sites)).toMatchObject({ groups: ['billing'], problems: [] })
  expect(await source.admin.groups.offsets('billing')).toMatchObject([{ offset: 1 }])
})

test('two mirrors of one topic cannot fail back together', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  const { topicId } = await sites.source.admin.describeTopic('orders')
  const configs = { 'mirror.source': `${topicId}:orders`, 'mirror.promoted': 'true' }
  await sites.target.admin.createTopic({ name: 'eu.orders', configs })
  for (const topic of ['orders', 'eu.orders']) await sites.ours.send(topic, [{ value: topic }])
  expect((await back(sites)).problems).toEqual(['eu.orders and orders are copies of one topic: name one of them'])
  expect(await endOf(sites.source)).toBe(0)
})

test.for(['with', 'without'] as const)(
  'a promotion %s the source stores its offsets, so that records which the source has got and deleted since are noticed',
  async (how) => {
    await using sites = await Sites.create()
    const { source, target } = sites
    await sites.write('both', 'a=1')
    await sites.link('copied')
    await (how === 'with' ? promote(source, target, { topics: [], quietMs: 0 }) : promoteWithoutSource(target, []))
    await sites.write('target', 'b=2', 'c=3')
    await promoteWithoutSource(target, [])
    await target.admin.createPartitions('orders', 2)
    await expect.poll(() => movedTopics(target)).toMatchObject([{ promotedAt: [1, 0] }])
    await sites.write('source', 'x=forgotten')
    await source.admin.deleteRecords('orders', 0, 2)
    expect((await back(sites)).problems).toContainEqual(
      expect.stringContaining('orders-0: both sides have received records since the promotion at offset 1'),
    )
    expect(await endOf(source)).toBe(2)
  },
)

test('groups go back to a source that has got records and deleted old ones, if none was written here', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('copied')
  await promoteWithoutSource(sites.target, [])
  await moveGroup(sites, 1)
  await sites.write('source', 'b=2')
  await sites.source.admin.deleteRecords('orders', 0, 1)
  expect(await back(sites)).toMatchObject({ groups: ['billing'], problems: [] })
})

test.for([
  ['goes on after its own', true, []],
  ['does not go on after another', false, [expect.stringContaining('both sides have received records')]],
] as const)('failback %s record at an offset that was deleted on the target', async ([, isReturned, problems]) => {
  await using sites = await Sites.create()
  await sites.link('copied')
  await promoteWithoutSource(sites.target, [])
  await sites.write('target', 'a=1')
  await (isReturned ? back(sites) : sites.write('source', 'x=forgotten'))
  await sites.write('target', 'b=2')
  await sites.target.admin.deleteRecords('orders', 0, 1)
  expect(await back(sites)).toMatchObject({ records: isReturned ? 1 : 0, problems })
})

test('failback reports new records that retention has removed from the target', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.write('target', 'a=1', 'b=2')
  await sites.target.admin.deleteRecords('orders', 0, 1)
  expect((await back(sites)).problems).toEqual([
    'orders-0: the source ends at offset 0 and not at 2, because the record there was deleted here',
  ])
})

test('a share group is reported, because its progress does not go back', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.target.admin.shareGroups.alterOffsets('jobs', [{ ...ORDERS, offset: 0 }])
  expect((await back(sites)).problems).toEqual([expect.stringContaining('group jobs: the progress of a share group')])
})
