import { expect, test } from 'vitest'
import { createTestCluster, text } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'

const POLL = { timeout: 30_000 }
const OPTIONS = { topics: { orders: { partitions: 3 } }, properties: QUICK_COORDINATORS }
const UNTIL_END = { group: 'billing', topics: ['orders'], until: 'end', value: text } as const
const orders = (value: string) => [0, 0, 1].map((partition) => ({ topic: 'orders', partition, value }))
const MODES = ['records', 'batches', 'run', 'runBatches', 'transactions']

test.each((['consumer', 'classic'] as const).flatMap((protocol) => MODES.map((mode) => ({ protocol, mode }))))(
  "with until: 'end', a group reads the existing records, and resumes there ($protocol, $mode)",
  async ({ protocol, mode }) => {
    await using cluster = await createTestCluster(OPTIONS)
    const { client } = cluster
    const producer = client.producer({ transactionalId: 'billing' })
    await producer.transaction((transaction) => transaction.sendAll(orders('old')))
    await cluster.records('orders', { count: 3 })
    for (const expected of [['old', 'old', 'old'], ['new', 'new', 'new'], []]) {
      const seen: unknown[] = []
      const handle = async (records: readonly { readonly value: unknown }[]): Promise<void> => {
        if (seen.length === 0 && expected[0] === 'old') await cluster.send('orders', orders('new'))
        seen.push(...records.map(({ value }) => value))
      }
      const consumer = client.consumer({ ...UNTIL_END, protocol })
      if (mode === 'records') for await (const record of consumer) await handle([record])
      if (mode === 'batches') for await (const records of consumer.batches()) await handle(records)
      if (mode === 'run') await consumer.run((record) => handle([record]))
      if (mode === 'runBatches') await consumer.runBatches(({ records }) => handle(records))
      if (mode === 'transactions') await consumer.runInTransactions(producer, handle)
      expect(seen).toEqual(expected)
    }
  },
)

test.each(['consumer', 'classic'] as const)(
  'such a member takes over what another leaves unread (%s)',
  async (protocol) => {
    await using cluster = await createTestCluster(OPTIONS)
    await cluster.send('orders', [...orders('old'), { partition: 2, value: 'old' }])
    const other = cluster.client.consumer({ group: 'billing', topics: ['orders'], protocol, commit: 'manual' })
    void other.run(() => undefined)
    await expect.poll(() => other.assignment, POLL).toHaveLength(3)
    let count = 0
    const running = cluster.client.consumer({ ...UNTIL_END, protocol }).run(() => void count++)
    await expect.poll(() => count, POLL).toBeGreaterThan(0)
    for (let checks = 0; checks < 2; checks++) await cluster.loseResponse('OffsetFetch').arrived()
    await other.close()
    await running
    expect(count).toBe(4)
  },
)

test('such members do not wait for each other forever if they never commit', async () => {
  await using cluster = await createTestCluster(OPTIONS)
  await cluster.send('orders', orders('old'))
  const seen = new Set<string>()
  const members = [1, 2].map(() => cluster.client.consumer({ ...UNTIL_END, commit: 'manual', sessionTimeoutMs: 500 }))
  await Promise.all(
    members.map((member) => member.run(({ partition, offset }) => void seen.add(`${partition}@${offset}`))),
  )
  expect(seen.size).toBe(3)
})

test('a consumer of a whole topic reads an added partition while its client keeps the metadata fresh', async () => {
  await using cluster = await createTestCluster(OPTIONS)
  const { client } = cluster
  await cluster.send('orders', [{ value: 'old' }])
  const records = client.consumer({ assign: [{ topic: 'orders' }], value: text })[Symbol.asyncIterator]()
  await records.next()
  await client.admin.createPartitions('orders', 4)
  await cluster.send('orders', [{ partition: 3, value: 'new' }])
  let next: unknown
  void records.next().then(({ value }) => (next = value?.value))
  const empty = { assign: [{ topic: 'orders', from: 'latest' }], until: 'end' } as const
  const refresh = (): Promise<unknown> => client.consumer(empty)[Symbol.asyncIterator]().next()
  await expect.poll(() => refresh().then(() => next), POLL).toBe('new')
})
