import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { createTestCluster, json } from '../src/index.ts'
import { QUICK_COORDINATORS } from './quick-groups.ts'

interface Order {
  readonly id: number
}

const SHORT = { timeoutMs: 300 }

it('topics are there with their records when the cluster is ready', async () => {
  const records = Array.from({ length: 6 }, (_, id) => ({ value: { id } }))
  const bytes = new Uint8Array([0xff, 0])
  await using cluster = await createTestCluster({
    topics: {
      orders: { partitions: 3, records },
      prices: {
        configs: { 'cleanup.policy': 'compact' },
        records: [
          { key: 'a', value: 'text', headers: { h: '1' } },
          { key: 'a', value: null },
        ],
      },
      files: { records: [{ value: bytes }] },
      empty: {},
    },
  })
  const orders = await cluster.records('orders', { value: json<Order>() })
  expect(orders.map(({ partition, value }) => [partition, value?.id])).toEqual([
    [0, 0],
    [0, 3],
    [1, 1],
    [1, 4],
    [2, 2],
    [2, 5],
  ])
  expect(await cluster.records('prices')).toMatchObject([
    { key: 'a', value: 'text' },
    { key: 'a', value: null },
  ])
  await expect(cluster.records('files')).rejects.toThrow('files-0 offset 0: the value cannot be decoded')
  expect(await cluster.records('empty')).toEqual([])
  await expect(cluster.send('empty', [{ value: undefined }])).rejects.toThrow(
    'record 0 for topic empty: undefined cannot be written as JSON',
  )
})

it('a state can be awaited without a limit', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} }, timeoutMs: Number.POSITIVE_INFINITY })
  const records = cluster.records('orders', { count: 1 })
  await sleep(50)
  await cluster.send('orders', [{ value: 'x' }])
  expect(await records).toMatchObject([{ value: 'x' }])
})

it('records says after the timeout what it saw', async () => {
  await using cluster = await createTestCluster({ topics: { orders: { records: [{ value: { id: 1 } }] } }, ...SHORT })
  await expect(cluster.records('orders', { count: 2 })).rejects.toThrow(
    'Waited 300 ms for 2 records in topic orders. There are 1. The last one of partition 0, offset 0: {"id":1}',
  )
  await expect(cluster.records('invoices', { count: 1 })).rejects.toThrow('invoices')
  const later = cluster.records('orders', { count: 2, timeoutMs: 20_000 })
  await cluster.send('orders', [{ value: { id: 2 } }])
  expect(await later).toHaveLength(2)
})

it('waits until a group is stable and has caught up', async () => {
  const records = Array.from({ length: 10 }, (_, id) => ({ value: { id } }))
  await using cluster = await createTestCluster({
    topics: { orders: { partitions: 2, records } },
    properties: QUICK_COORDINATORS,
  })
  // Create the offsets topic first, since that may take longer than the timeout below.
  await cluster.client.admin.groups.offsets('billing')
  await expect(cluster.caughtUp('billing', { timeoutMs: 5_000 })).rejects.toThrow(
    'It has neither members with partitions nor committed offsets.',
  )
  await expect(cluster.stable('billing', SHORT)).rejects.toThrow('The state is Dead, with 0 members.')
  const consumers = [1, 2].map(() =>
    cluster.client.consumer({ group: 'billing', topics: ['orders'], commit: 'manual' }),
  )
  const running = consumers.map((consumer) => consumer.run({}, () => undefined))
  const { members } = await cluster.stable('billing', { members: 2, timeoutMs: 30_000 })
  expect(members.map(({ assignment }) => assignment.length)).toEqual([1, 1])
  await expect
    .poll(() => cluster.caughtUp('billing', SHORT).catch((error: Error) => error.message))
    .toMatch(/Behind: orders-0 at no offset of 5, orders-1/)
  await expect
    .poll(async () => {
      await Promise.all(consumers.map((consumer) => consumer.commit()))
      return cluster.caughtUp('billing', SHORT).then(
        () => 'caught up',
        () => 'behind',
      )
    })
    .toBe('caught up')
  await Promise.all(consumers.map((consumer) => consumer.close()))
  await Promise.all(running)
  await cluster.stable('billing', { members: 0 })
})

it('waits for leaders and replicas', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} } })
  const leader = await cluster.leader('orders')
  cluster.kill(leader)
  expect(await cluster.leader('orders', 0, { timeoutMs: 20_000 })).not.toBe(leader)
  await expect(cluster.inSync('orders', SHORT)).rejects.toThrow(/In sync: orders-0 has \d, \d of \d, \d, \d\./)
  await expect(cluster.leader('orders', 7, SHORT)).rejects.toThrow('There is no orders-7.')
  await cluster.start(leader)
  await cluster.inSync()
})

it('a group has caught up if only markers and aborted records follow, but not behind an open transaction', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} }, properties: QUICK_COORDINATORS })
  const producer = cluster.client.producer({ transactionalId: 'shop' })
  const order = { topic: 'orders', value: 'order' }
  const expectBehind = () => expect(cluster.caughtUp('billing', SHORT)).rejects.toMatchObject({ code: 'TIMED_OUT' })
  await producer.transaction((tx) => tx.send(order))
  await cluster.records('orders', { count: 1 })
  await cluster.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  await cluster.caughtUp('billing')
  const aborted = producer.transaction(async (tx) => {
    await tx.send(order)
    await expectBehind()
    throw new Error('cancelled')
  })
  await expect(aborted).rejects.toThrow('cancelled')
  await cluster.caughtUp('billing')
  await producer.transaction((tx) => tx.send(order))
  await expectBehind()
})

it('a stopped group has not caught up with a partition in which it has never committed', async () => {
  const records = [0, 1].map((partition) => ({ partition, value: 'order' }))
  await using cluster = await createTestCluster({ topics: { orders: { partitions: 2, records } } })
  await cluster.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  await expect
    .poll(() => cluster.caughtUp('billing', SHORT).catch((error: Error) => error.message))
    .toMatch(/Behind: orders-1 at no offset of 1/)
})
