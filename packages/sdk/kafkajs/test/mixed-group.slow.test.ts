import { aclsFor, createTestCluster } from '@millrace/testing'
import type { ConsumerGroupJoinEvent } from 'kafkajs'
import { expect, test } from 'vitest'
import { createKafka, GROUP_TIMES, LIBRARIES, type LibraryName } from './differential/libraries.ts'

const PARTITIONS = [0, 1, 2, 3]

test('a service is rolled from kafkajs and back under either leader, with TLS, SCRAM and least privilege', async () => {
  await using cluster = await createTestCluster({
    topics: { orders: { partitions: PARTITIONS.length }, invoices: {} },
    properties: { 'offsets.topic.num.partitions': '1' },
    users: { billing: 'secret' },
    acls: aclsFor({ user: 'billing', kind: 'consumer', topics: ['orders'], group: 'billing', outputs: ['invoices'] }),
  })
  await using cleanup = new AsyncDisposableStack()
  const joins = new Map<LibraryName, ConsumerGroupJoinEvent['payload']>()
  const crashes: Error[] = []
  const expected: string[] = []

  /** Starts a service instance, and resolves with a function that stops it. */
  async function start(name: LibraryName): Promise<() => Promise<void>> {
    const kafka = createKafka(LIBRARIES[name], cluster, {
      ssl: { ca: cluster.ca as string },
      sasl: { mechanism: 'scram-sha-512', username: 'billing', password: 'secret' },
    })
    const producer = kafka.producer()
    const consumer = kafka.consumer({ ...GROUP_TIMES, groupId: 'billing' })
    const stop = (): Promise<void> => consumer.disconnect().then(() => producer.disconnect())
    cleanup.defer(stop)
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => void joins.set(name, payload))
    consumer.on(consumer.events.STOP, () => void joins.delete(name))
    consumer.on(consumer.events.CRASH, ({ payload }) => void crashes.push(payload.error))
    await Promise.all([producer.connect(), consumer.connect()])
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message }) => {
        await producer.send({ topic: 'invoices', messages: [{ value: `${String(message.value)} by ${name}` }] })
      },
    })
    return stop
  }

  /** Waits until these members share the partitions, then processes one order in each partition. */
  async function processOrders(leader: LibraryName, ...followers: LibraryName[]): Promise<void> {
    const members = [leader, ...followers]
    const assigned = (name: LibraryName): number[] => joins.get(name)?.memberAssignment['orders'] ?? []
    await expect.poll(() => members.flatMap(assigned).toSorted((a, b) => a - b)).toEqual(PARTITIONS)
    for (const name of members) {
      expect(joins.get(name)).toMatchObject({ isLeader: name === leader, groupProtocol: 'RoundRobinAssigner' })
      expect(assigned(name)).toHaveLength(PARTITIONS.length / members.length)
      for (const partition of assigned(name)) {
        const value = `order ${expected.length}`
        expected.push(`${value} by ${name}`)
        await cluster.send('orders', [{ partition, value }])
      }
    }
    await cluster.caughtUp('billing')
  }

  // Load the coordinator first, because KafkaJS reports a crash if it joins while the coordinator is loading.
  await cluster.client.admin.groups.offsets('billing')
  const stopOld = await start('kafkajs')
  await processOrders('kafkajs')
  const stopNew = await start('facade')
  await processOrders('kafkajs', 'facade')
  await stopOld()
  await processOrders('facade')
  await start('kafkajs')
  await processOrders('facade', 'kafkajs')
  await stopNew()
  await processOrders('kafkajs')

  const invoices = await cluster.records('invoices')
  expect(invoices.map(({ value }) => String(value)).toSorted()).toEqual(expected.toSorted())
  expect(crashes).toEqual([])
})
