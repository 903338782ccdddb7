import { expect, it } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'
import { parseExposition } from './exposition.ts'
import { retryingKafka } from './retrying-kafka.ts'

/** Returns the counters of the nodes at these addresses, in the same order. */
async function counted(nodes: readonly string[], name: string): Promise<(number | undefined)[]> {
  const texts = await Promise.all(nodes.map(async (url) => await (await fetch(`${url}/metrics`)).text()))
  const full = `millrace_broker_${name}_total`
  return texts.map((text) => parseExposition(text).find((sample) => sample.name === full)?.value)
}

it('nodes count written, replicated and read records and bytes', async () => {
  await using cluster = await createTestCluster({ nodes: 2, http: true })
  const { client } = cluster
  await client.admin.createTopic({ name: 't', partitions: 1, replicationFactor: 2 })
  const producer = client.producer({ acks: 'all' })
  for (let at = 0; at < 3; at++) await producer.send({ topic: 't', partition: 0, value: 'x'.repeat(1000) })

  const produced = await counted(cluster.http, 'produced_bytes')
  const bytes = Math.max(...produced.map(Number))
  expect(bytes).toBeGreaterThan(3000)
  expect(bytes).toBeLessThan(4000)
  // Order the nodes with the leader first.
  const nodes = produced[0] === bytes ? cluster.http : [...cluster.http].reverse()
  expect(await counted(nodes, 'produced_bytes')).toEqual([bytes, 0])
  expect(await counted(nodes, 'produced_batches')).toEqual([3, 0])
  expect(await counted(nodes, 'fetched_bytes')).toEqual([0, 0])
  const copied = await eventually('the copy', async () => {
    const replicated = await counted(nodes, 'replicated_bytes')
    return replicated[1] === bytes ? replicated : null
  })
  expect(copied).toEqual([0, bytes])

  for await (const _ of client.consumer({ assign: [{ topic: 't' }], until: 'end' }));
  expect(await counted(nodes, 'fetched_bytes')).toEqual([bytes, 0])
})

it('nodes export the state of their log directories and the offline partitions', async () => {
  await using cluster = await createTestCluster({ http: true, properties: { 'log.dirs': '/data,/more' } })
  await cluster.client.admin.createTopic({ name: 't', partitions: 4 })
  const readMetrics = async (): Promise<(name: string, directory?: string) => number | string | undefined> => {
    const samples = parseExposition(await (await fetch(`${cluster.http[0]}/metrics`)).text())
    const of = (name: string, directory?: string): typeof samples =>
      samples.filter((sample) => sample.name === `millrace_${name}` && sample.labels['directory'] === directory)
    return (name, directory) =>
      name === 'broker_directory_state'
        ? of(name, directory).find(({ value }) => value === 1)?.labels['state']
        : of(name, directory)[0]?.value
  }
  const whole = await readMetrics()
  expect(['/data', '/more'].map((path) => whole('broker_directory_state', path))).toEqual(['online', 'online'])
  expect(whole('broker_directory_free_bytes', '/more')).toBeGreaterThan(0)
  expect(whole('cluster_leaderless_partitions')).toBe(0)

  await cluster.stop(1)
  cluster.failDisk(1, '/more')
  await cluster.start(1)
  const broken = await readMetrics()
  expect(['/data', '/more'].map((path) => broken('broker_directory_state', path))).toEqual(['online', 'offline'])
  expect(broken('broker_directory_free_bytes', '/more')).toBeUndefined()
  expect(broken('cluster_leaderless_partitions')).toBe(2)
})

it('nodes export the open transactions, their age, and the ids of clients with the old protocol', async () => {
  await using cluster = await createTestCluster({ nodes: 1, http: true })
  await cluster.client.admin.createTopic({ name: 't', partitions: 1 })
  const read = async (): Promise<Record<string, number>> => {
    const samples = parseExposition(await (await fetch(`${cluster.http[0]}/metrics`)).text())
    const named = samples.map(({ name, labels, value }) => [[name, ...Object.values(labels)].join(' '), value] as const)
    return Object.fromEntries(named.filter(([name]) => /transaction/.test(name)))
  }
  const kafka = retryingKafka(cluster)
  const producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 't', messages: [{ value: 'x' }] })
  const open = await read()
  expect(open).toMatchObject({
    'millrace_broker_open_transactions Ongoing': 1,
    'millrace_broker_open_transactions PrepareAbort': 0,
    'millrace_broker_transactional_ids 1': 1,
    'millrace_broker_transactional_ids 2': 0,
  })
  expect(open['millrace_broker_oldest_transaction_seconds']).toBeGreaterThan(0)
  await transaction.commit()
  await producer.disconnect()
  await expect.poll(read).toMatchObject({
    'millrace_broker_open_transactions Ongoing': 0,
    'millrace_broker_open_transactions PrepareCommit': 0,
    millrace_broker_oldest_transaction_seconds: 0,
  })
})

it('nodes count the records of share groups by what happened to them', async () => {
  await using cluster = await createTestCluster({ nodes: 1, http: true })
  const { client } = cluster
  await client.admin.createTopic({ name: 'jobs', partitions: 1 })
  const read = async (): Promise<Record<string, number>> => {
    const samples = parseExposition(await (await fetch(`${cluster.http[0]}/metrics`)).text())
    const named = samples.map(({ name, labels, value }) => [[name, ...Object.values(labels)].join(' '), value] as const)
    return Object.fromEntries(named.map(([name, value]) => [name.replace('millrace_broker_share_', ''), value]))
  }
  expect(await read()).toMatchObject({ partitions: 0, state_writes_total: 0, 'records_total acquired': 0 })
  const producer = client.producer()
  for (const value of ['good', 'good', 'bad']) await producer.send({ topic: 'jobs', value })

  const mayFinish = Promise.withResolvers<void>()
  const queue = client.queue({ group: 'workers', topics: ['jobs'] })
  const running = queue.run({ concurrency: 3, retry: { attempts: 1 }, deadLetter: false }, async ({ offset }) => {
    await mayFinish.promise
    if (offset === 2) throw new Error('a bad job')
  })
  await expect.poll(read).toMatchObject({ partitions: 1, locked_records: 3, 'records_total acquired': 3 })
  mayFinish.resolve()
  await expect.poll(read).toMatchObject({
    locked_records: 0,
    archiving_records: 0,
    dead_letters_total: 0,
    'records_total accepted': 2,
    'records_total rejected': 1,
  })
  expect((await read())['state_writes_total']).toBeGreaterThan(0)
  await queue.close()
  await running
  await expect.poll(read).toMatchObject({ partitions: 0 })
})

it.each([
  ['MESSAGE_TOO_LARGE', { 'max.message.bytes': '1000' }],
  ['INVALID_RECORD', { 'cleanup.policy': 'compact' }],
])('nodes count a batch that fails with %s', async (error, configs) => {
  await using cluster = await createTestCluster({ http: true, topics: { orders: { configs } } })
  await expect(cluster.send('orders', [{ value: 'x'.repeat(5_000) }])).rejects.toThrow('orders')
  expect(await counted(cluster.http, 'refused_appends')).toEqual([1])
  const samples = parseExposition(await (await fetch(`${cluster.http[0]}/metrics`)).text())
  expect(samples.filter(({ labels }) => labels['error'] === error)).toMatchObject([
    { name: 'millrace_request_errors_total', labels: { api: 'Produce' }, value: 1 },
    { name: 'millrace_traffic_rejected_batches_total', labels: { topic: 'orders' }, value: 1 },
  ])
})
