import { afterAll, expect, test } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'
import { aclsFor, deadLetterTopic, DependencyError, NonRetriableError, text } from '../../src/index.ts'

const properties = { ...QUICK_COORDINATORS, 'default.replication.factor': '1' }
const cluster = await createTestCluster({ nodes: 3, properties, timeoutMs: 60_000 })
const { client } = cluster
afterAll(() => cluster.close())

const LONG_WAIT = { timeout: 40_000 }
const fail = (): Promise<never> => Promise.reject(new NonRetriableError('no such customer'))

async function describeDurability(topic: string): Promise<object> {
  const { partitions } = await client.admin.describeTopic(topic)
  const configs = (await client.admin.topicConfigs(topic)).map(({ name, value }) => [name, value])
  return { replicas: partitions[0]?.replicas.length, ...Object.fromEntries(configs) }
}

async function createOrigin(name: string): Promise<void> {
  const configs = { 'min.insync.replicas': '3', 'retention.ms': '9000000000' }
  await client.admin.createTopic({ name, replicationFactor: 3, configs })
  await cluster.send(name, [{ value: 'aaaa' }])
}

test('a queue keeps a failed job in a durable topic of its own, from which it can be sent back', async () => {
  await createOrigin('jobs')
  const accepted: unknown[] = []
  const onAcknowledged = ({ type }: { readonly type: string }): number => accepted.push(type)
  await using queue = client.queue({ group: 'mailer', topics: [/jobs|.*mailer/], onAcknowledged })
  void queue.run(fail)
  await expect.poll(() => accepted, LONG_WAIT).toEqual(['accept'])
  await queue.close()
  expect(await describeDurability('__dead.mailer')).toMatchObject({
    replicas: 3,
    'min.insync.replicas': '3',
    'retention.ms': '-1',
  })
  expect(await client.deadLetters.sendBack('__dead.mailer', { origin: 'jobs' })).toMatchObject({ sent: 1 })
})

test('a queue runs no job of an aborted transaction', async () => {
  await client.admin.createTopic({ name: 'payouts', partitions: 1 })
  await using producer = client.producer({ transactionalId: 'payouts' })
  const aborted = producer.transaction((tx) => tx.send({ topic: 'payouts', value: 'aborted' }).then(fail))
  await expect(aborted).rejects.toThrow('no such customer')
  await producer.transaction((tx) => tx.send({ topic: 'payouts', value: 'committed' }))
  const done: unknown[] = []
  await using queue = client.queue({ group: 'payer', topics: ['payouts'], value: text })
  void queue.run(({ value }) => done.push(value))
  await expect.poll(() => done, LONG_WAIT).toEqual(['committed'])
})

test('a consumer creates durable topics for its failures, and fills them with unmodified records', async () => {
  await createOrigin('orders')
  const seen: string[] = []
  await using consumer = client.consumer({ group: 'billing', topics: ['orders'] })
  void consumer.run({ retry: { delays: [10] }, deadLetter: 'orders.dead' }, ({ value }) => {
    seen.push(Buffer.from(value ?? []).toString())
    value?.fill(0)
    throw seen.length === 2 ? new DependencyError('the database is down') : new Error('no such customer')
  })
  await expect.poll(() => seen, LONG_WAIT).toEqual(['aaaa', 'aaaa', 'aaaa'])
  expect(await cluster.records('orders.dead', { count: 1 })).toMatchObject([{ value: 'aaaa' }])
  expect(await describeDurability('orders.dead')).toMatchObject({ replicas: 3, 'retention.ms': '-1' })
  expect(await describeDurability('__retry.billing')).toMatchObject({ replicas: 3, 'retention.ms': '9000000000' })
})

test('a consumer refuses to read its own dead letter topic', async () => {
  await using consumer = client.consumer({ group: 'replay', topics: ['orders.dead'] })
  await expect(consumer.run({ deadLetter: 'orders.dead' }, fail)).rejects.toThrow('its own dead letter topic')
})

test('each group has a dead letter topic of its own, which the ACLs of a queue cover', () => {
  const groups = ['a', 'a.sent-back', 'a/b', 'a-b', 'a b', 'x'.repeat(300), 'x'.repeat(301)]
  const names = groups.flatMap((group) => [deadLetterTopic(group), `${deadLetterTopic(group)}.sent-back`])
  expect(new Set(names).size).toBe(names.length)
  const acls = aclsFor({ user: 'mailer', kind: 'queue', topics: ['jobs'], group: 'a/b' })
  const granted = acls.filter(({ resourceName }) => resourceName === deadLetterTopic('a/b'))
  expect(granted.map(({ operation }) => operation)).toEqual(['create', 'write'])
})
