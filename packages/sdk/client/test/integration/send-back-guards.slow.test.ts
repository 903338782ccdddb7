import { afterAll, expect, test } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'

const cluster = await createTestCluster({ properties: QUICK_COORDINATORS, timeoutMs: 60_000 })
const { client } = cluster
afterAll(() => cluster.close())

/** Creates a topic with a record for each key, and a dead letter for each record. */
async function failAll(name: string, keys: readonly string[], configs = {}): Promise<void> {
  await client.admin.createTopic({ name, partitions: 1, configs })
  await cluster.send(
    name,
    keys.map((key, at) => ({ key, value: `${key}${at}` })),
  )
  const consumer = client.consumer({ group: name, topics: [name], until: 'end' })
  await consumer.run({ deadLetter: `${name}.dead` }, () => Promise.reject(new Error('no such customer')))
}

test('sending back to a topic with several groups needs allGroups, unless there is nothing to send', async () => {
  await failAll('orders', ['a'])
  await client.admin.groups.alterOffsets('audit', [{ topic: 'orders', partition: 0, offset: 1 }])
  const sendBack = (options = {}) => client.deadLetters.sendBack('orders.dead', { origin: 'orders', ...options })
  expect(await sendBack({ dryRun: true })).toMatchObject({ sent: 1, needsAllGroups: true })
  await expect(sendBack()).rejects.toMatchObject({
    message: expect.stringContaining('audit and orders'),
    fix: expect.stringContaining('--all-groups'),
  })
  expect(await sendBack({ allGroups: true })).toMatchObject({ sent: 1 })
  expect(await sendBack()).toMatchObject({ sent: 0 })
})

test('a record that its group has failed twice is sent back once', async () => {
  await failAll('twice', ['a'])
  await client.admin.groups.alterOffsets('twice', [{ topic: 'twice', partition: 0, offset: 0 }])
  const consumer = client.consumer({ group: 'twice', topics: ['twice'], until: 'end' })
  await consumer.run({ deadLetter: 'twice.dead' }, () => Promise.reject(new Error('still no such customer')))
  expect(await cluster.records('twice.dead')).toHaveLength(2)
  expect(await client.deadLetters.sendBack('twice.dead', { origin: 'twice' })).toMatchObject({ sent: 1 })
})

test('a compacted topic keeps its newer values and deletions, unless overwrite is set', async () => {
  await failAll('prices', ['twice', 'twice', 'changed', 'deleted', 'kept'], { 'cleanup.policy': 'compact' })
  await cluster.send('prices', [
    { key: 'changed', value: 'new' },
    { key: 'deleted', value: null },
  ])
  const sendBack = (options = {}) => client.deadLetters.sendBack('prices.dead', { origin: 'prices', ...options })
  for (const dryRun of [true, false])
    expect(await sendBack({ dryRun })).toMatchObject({ sent: 2, skipped: { superseded: 3 } })
  const values = (await cluster.records('prices', { count: 9 })).map(({ value }) => value)
  expect(values.slice(7).map(String).toSorted()).toEqual(['kept4', 'twice1'])
  expect(await sendBack({ overwrite: true })).toMatchObject({ sent: 3, skipped: { alreadySent: 2, superseded: 0 } })
})

test('a value that is written during a run is kept too', async () => {
  await failAll('stock', ['a', 'b'], { 'cleanup.policy': 'compact' })
  const sending = client.deadLetters.sendBack('stock.dead', { origin: 'stock', rate: 0.2 })
  const [, , first] = await cluster.records('stock', { count: 3 })
  await cluster.send('stock', [{ key: first?.key === 'a' ? 'b' : 'a', value: 'new' }])
  expect(await sending).toMatchObject({ sent: 1, skipped: { superseded: 1 } })
})

test('a value in an added partition is kept, even if it is older than the dead letter', async () => {
  await client.admin.createTopic({ name: 'rates', partitions: 2, configs: { 'cleanup.policy': 'compact' } })
  const now = Date.now()
  await using producer = client.producer()
  await producer.sendAll([
    { topic: 'rates', partition: 0, key: 'changed', value: 'fails', timestamp: now - 2_000 },
    { topic: 'rates', partition: 1, key: 'changed', value: 'newer', timestamp: now - 1_000 },
    { topic: 'rates', partition: 0, key: 'kept', value: 'older', timestamp: now - 2_000 },
    { topic: 'rates', partition: 1, key: 'kept', value: 'fails', timestamp: now - 1_000 },
  ])
  await client
    .consumer({ group: 'rates', topics: ['rates'], until: 'end' })
    .run({ deadLetter: 'rates.dead' }, (record) => {
      if (Buffer.from(record.value ?? []).toString() === 'fails') throw new Error('no such currency')
    })
  const result = await client.deadLetters.sendBack('rates.dead', { origin: 'rates' })
  expect(result).toMatchObject({ sent: 1, skipped: { superseded: 1 } })
})
