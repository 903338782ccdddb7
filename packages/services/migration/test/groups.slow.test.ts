import { ZERO_UUID } from '@millrace/base'
import { BatchError, type Client, type GroupListing } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { copyOffsets, type CopiedGroups, MetadataSync, groupProgress, movedTopics, promote } from '../src/index.ts'
import { Time } from './copying.ts'
import { before, ORDERS, replacing, Sites } from './sites.ts'

const TOPICS = new Map([['orders', ['orders']]])

interface Both {
  readonly source: Client
  readonly target: Client
}

async function withRecords(): Promise<Sites> {
  const sites = await Sites.create()
  await sites.write('both', 'a=1', 'b=2', 'c=3')
  await sites.link('copied')
  return sites
}

function copy({ source, target }: Both, topics = TOPICS): Promise<CopiedGroups> {
  return copyOffsets({ source, target, topics })
}

function commit({ admin }: Client, offset: number, group = 'billing'): Promise<void> {
  return admin.groups.alterOffsets(group, [{ ...ORDERS, offset }])
}

async function offsets({ admin }: Client, group = 'billing'): Promise<Record<string, number>> {
  return Object.fromEntries(
    (await admin.groups.offsets(group)).map((committed) => [
      `${committed.topic}-${committed.partition}`,
      committed.offset,
    ]),
  )
}

async function states({ source, target }: Both): Promise<readonly string[]> {
  return (await groupProgress(source, target, await movedTopics(target))).map(
    ({ group, state }) => `${group}: ${state}`,
  )
}

/** Wraps a client so that `change` overrides the fields of every group that it lists. */
function listing(client: Client, change: Partial<GroupListing>): Client {
  const { groups } = client.admin
  const list: typeof groups.list = async (options) =>
    (await groups.list())
      .map((group) => ({ ...group, ...change }))
      .filter(({ type }) => options?.types?.includes(type) ?? true)
  return replacing(client, { list })
}

test('what a client has committed here stays, while copied offsets follow the source in both directions', async () => {
  await using sites = await withRecords()
  const { source, target } = sites
  for (const group of ['moved', 'waiting']) await commit(source, 2, group)
  await copy(sites)
  await commit(target, 3, 'moved')
  for (const group of ['moved', 'waiting']) await commit(source, 1, group)
  await copy(sites)
  expect(await target.admin.groups.offsetsOfAll(['moved', 'waiting'])).toMatchObject([
    [{ offset: 3 }],
    [{ offset: 1, leaderEpoch: -1 }],
  ])
  expect(await states(sites)).toEqual(['moved: moved', 'waiting: ready'])
})

test.for([
  ['first', null],
  ['second', 0],
] as const)(
  'a slow poll of the source does not undo a later poll, at the %s copy of the offsets',
  async ([, earlier]) => {
    await using sites = await withRecords()
    const { source } = sites
    if (earlier !== null) await commit(source, earlier).then(() => copy(sites))
    await commit(source, 1)
    const target = before(sites.target, 'partitionOffsets', () => commit(source, 2).then(() => copy(sites)))
    await copy({ source, target })
    expect(await offsets(sites.target)).toEqual({ 'orders-0': 2 })
  },
)

test('a group that runs here on other topics gets its offsets for the copies', async () => {
  await using sites = await withRecords()
  const { source, target } = sites
  await target.admin.createTopic({ name: 'own' })
  await sites.ours.send('own', [{ value: 'one' }])
  for await (const _ of target.consumer({ group: 'billing', topics: ['own'], from: 'earliest' })) {
    for (const offset of [1, 2]) {
      await commit(source, offset)
      expect(await copy(sites)).toEqual({ copied: ['billing'], failed: [] })
      expect(await offsets(target)).toMatchObject({ 'orders-0': offset })
    }
    expect(await states(sites)).toEqual(['billing: ready'])
    break
  }
})

test('a group that has moved gets its offsets again when the mirror is recreated', async () => {
  await using sites = await withRecords()
  const { source, target } = sites
  for await (const _ of target.consumer({ group: 'billing', topics: ['orders'], from: 'earliest' })) break
  await commit(target, 3)
  await target.admin.deleteTopic('orders')
  await target.admin.createTopic({ name: 'orders' })
  await sites.ours.send('orders', [{ value: 'one' }, { value: 'two' }])
  await commit(source, 1)
  await copy(sites)
  expect(await offsets(target)).toEqual({ 'orders-0': 1 })
})

test('no offsets are copied for a topic that the group reads or has committed on the target', async () => {
  await using sites = await withRecords()
  const { source, target } = sites
  for (const { admin } of [source, target]) await admin.createPartitions('orders', 2)
  await commit(source, 1)
  await copy(sites)
  await commit(source, 2)
  for await (const _ of target.consumer({ group: 'billing', topics: ['orders'], commit: 'manual' })) {
    expect(await copy(sites)).toEqual({ copied: ['billing'], failed: [] })
    await expect(target.admin.groups.copyOffsets('billing', [{ ...ORDERS, offset: 2, copies: 2 }])).rejects.toThrow(
      /subscribed/i,
    )
    break
  }
  await target.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 1, offset: 0 }])
  await copy(sites)
  expect(await offsets(target)).toEqual({ 'orders-0': 1, 'orders-1': 0 })
  expect(await states(sites)).toEqual(['billing: further at the source'])
})

test('a group does not count as copied while one of its partitions is missing here', async () => {
  await using sites = await withRecords()
  await sites.source.admin.createPartitions('orders', 2)
  await sites.source.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 1, offset: 0 }])
  expect(await copy(sites)).toEqual({
    copied: [],
    failed: [{ group: 'billing', problem: 'orders-1 has no leader here, or was not created yet' }],
  })
})

test('each copy of a topic gets the offsets of its groups, but none above its end', async () => {
  await using sites = await withRecords()
  await sites.target.admin.createTopic({ name: 'eu.orders' })
  await commit(sites.source, 2)
  await copy(sites, new Map([['orders', ['orders', 'eu.orders']]]))
  expect(await offsets(sites.target)).toEqual({ 'orders-0': 2, 'eu.orders-0': 0 })
})

test('Kafka Streams applications resume at their offsets, even if they use the streams group protocol', async () => {
  await using sites = await withRecords()
  await commit(sites.source, 2)
  await copy({ source: listing(sites.source, { type: 'streams' }), target: sites.target })
  expect(await offsets(sites.target)).toEqual({ 'orders-0': 2 })
})

test('a group whose offsets cannot be read is named, and does not hold up the others', async () => {
  await using sites = await withRecords()
  const { target } = sites
  const { groups } = sites.source.admin
  for (const group of ['copied', 'refused']) await commit(sites.source, 2, group)
  const refuse = async (): Promise<never> => {
    throw new BatchError('groups', [...(await groups.markedOffsets(['copied'])), new Error('no coordinator')])
  }
  const source = replacing(sites.source, { offsetsOfAll: refuse, markedOffsets: refuse })
  expect(await copy({ source, target })).toEqual({
    copied: ['copied'],
    failed: [{ group: 'refused', problem: 'no coordinator' }],
  })
  expect(await states({ source, target })).toEqual(['copied: ready', 'refused: unknown'])
  expect((await promote(source, target, { topics: [], quietMs: 0, isDryRun: true })).problems).toEqual([
    'group refused: no coordinator',
  ])
})

test('a group is ready when it has no members at the source and its last offsets are here', async () => {
  await using sites = await withRecords()
  const { source, target } = sites
  await commit(source, 1)
  expect(await states(sites)).toEqual(['billing: copying'])
  await copy(sites)
  expect(await states(sites)).toEqual(['billing: ready'])
  for await (const _ of target.consumer({ group: 'billing', topics: ['orders'] })) {
    expect(await states(sites)).toEqual(['billing: moved'])
    break
  }
  await commit(target, 2)
  for await (const _ of source.consumer({ group: 'billing', topics: ['orders'] })) {
    expect(await states(sites)).toEqual(['billing: at the source'])
    break
  }
  await commit(source, 3)
  expect(await states(sites)).toEqual(['billing: further at the source'])
})

test('a group that was set back at the source after the promotion is not ready', async () => {
  await using sites = await withRecords()
  await commit(sites.source, 3)
  await promote(sites.source, sites.target, { topics: [], quietMs: 0 })
  expect(await states(sites)).toEqual(['billing: ready'])
  await commit(sites.source, 1)
  expect(await states(sites)).toEqual(['billing: set back at the source'])
})

test('a group is not ready while a transaction may still commit its offsets at the source', async () => {
  await using sites = await withRecords()
  const { source } = sites
  await commit(source, 1)
  await copy(sites)
  const pending = { ...ORDERS, offset: -1, leaderEpoch: -1, metadata: '', copies: 0, isPending: true }
  const committing = replacing(source, { markedOffsets: async () => [[pending]] })
  expect(await states({ source: committing, target: sites.target })).toEqual(['billing: copying'])
})

test('a node writes unchanged offsets again once an hour, so that they do not expire', async () => {
  await using sites = await withRecords()
  const { source, target } = sites
  await commit(source, 1)
  const time = new Time()
  const copies = new Map([['orders', { topic: 'orders', topicId: ZERO_UUID, clusterId: null }]])
  const follower = new MetadataSync({
    source,
    target,
    clock: time.clock,
    log: new MemoryLogger(),
    copies: () => copies,
    followsGroups: () => true,
  })
  onTestFinished(() => follower.stop())
  const copiesAfter = async (ms: number): Promise<number | undefined> => {
    await time.pass(ms)
    return (await target.admin.groups.markedOffsets(['billing']))[0]?.[0]?.copies
  }
  await expect.poll(() => copiesAfter(5_000)).toBe(1)
  // Make sure that the source is polled twice more: commit two offsets for another group, and wait for each to be
  // copied.
  for (const offset of [1, 2]) {
    await commit(source, offset, 'later')
    await expect.poll(() => time.pass(1_000).then(() => offsets(target, 'later'))).toEqual({ 'orders-0': offset })
  }
  expect(await copiesAfter(0)).toBe(1)
  await expect.poll(() => copiesAfter(1_000_000)).toBeGreaterThan(1)
  expect(time.clock.now()).toBeGreaterThan(3_600_000)
})

test('members that have begun here without the offsets of their group are told how to get them', async () => {
  await using sites = await withRecords()
  await commit(sites.source, 1)
  const options = { group: 'billing', topics: ['orders'], from: 'earliest', commit: 'manual' } as const
  for await (const _ of sites.target.consumer(options)) {
    const problem = expect.stringContaining('stop them, delete its offsets here')
    expect((await copy(sites)).failed).toEqual([{ group: 'billing', problem }])
    break
  }
  // Commit as the group's members would when they stop.
  await commit(sites.target, 3)
  await sites.target.admin.groups.deleteOffsets('billing', [ORDERS])
  expect(await copy(sites)).toEqual({ copied: ['billing'], failed: [] })
  expect(await offsets(sites.target)).toEqual({ 'orders-0': 1 })
})
