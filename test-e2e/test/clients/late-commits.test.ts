import { OffsetCommitApi } from '@millrace/protocol'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it, onTestFinished, vi } from 'vitest'
import { Connection } from '../../../packages/sdk/client/src/cluster/connection.ts'
import { ConnectionError } from '../../../packages/sdk/client/src/index.ts'
import { type ClientWorld, createClientIn, PROCESS } from '../../../packages/sdk/client/src/internal.ts'

const RENEWAL_MS = 20_000
const POLL = { timeout: 30_000 }

const cluster = await createTestCluster({
  properties: {
    'group.initial.rebalance.delay.ms': '0',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
  },
})
afterAll(() => cluster.close())

/**
 * The client recommits its offsets on a timer to keep them from expiring. Returns a `ClientWorld` in which that timer
 * fires only when `renew` is called.
 */
function controlRenewals(): { world: ClientWorld; renew: () => void } {
  const { promise, resolve: renew } = Promise.withResolvers<void>()
  let isFirst = true
  const after: ClientWorld['after'] = (ms, run) => {
    if (ms !== RENEWAL_MS) return PROCESS.after(ms, run)
    if (isFirst) void promise.then(run)
    isFirst = false
    return PROCESS.after(Number.POSITIVE_INFINITY, run)
  }
  return { world: { ...PROCESS, after }, renew }
}

/**
 * Intercepts the next OffsetCommit request. `timeOut` makes the request fail in the client, and `deliver` sends the
 * request on to the coordinator.
 */
function holdCommit(): Promise<{ timeOut: () => void; deliver: () => Promise<unknown> }> {
  const send = Reflect.get(Connection.prototype, 'send')
  const spy = vi.spyOn(Connection.prototype, 'send')
  onTestFinished(() => spy.mockRestore())
  return new Promise((resolve) => {
    spy.mockImplementation(function (this: Connection, ...args) {
      const deliver = (): Promise<unknown> => send.apply(this, args)
      if (args[0].key !== OffsetCommitApi.key) return deliver()
      spy.mockRestore()
      return new Promise((_, reject) => resolve({ timeOut: () => reject(new ConnectionError('no response')), deliver }))
    })
  })
}

it.each([
  { topic: 'consumer', protocol: 'consumer' },
  { topic: 'static-consumer', protocol: 'consumer', instanceId: 'billing-1' },
  { topic: 'classic', protocol: 'classic' },
  { topic: 'eager-classic', protocol: 'classic', assignor: 'range' },
  { topic: 'static-classic', protocol: 'classic', instanceId: 'billing-1' },
] as const)('a late renewal does not undo a transaction in the $topic group', async ({ topic, ...options }) => {
  const { world, renew } = controlRenewals()
  await using client = createClientIn(world, cluster.connection)
  const { groups } = client.admin
  const committed = async (): Promise<number | undefined> => (await groups.offsets(topic))[0]?.offset
  await client.admin.createTopics([{ name: topic, partitions: 1 }])
  await groups.alterOffsets(topic, [{ topic, partition: 0, offset: 0 }])
  await using consumer = client.consumer({ ...options, group: topic, topics: [topic] })
  const handled = Promise.withResolvers<void>()
  const running = consumer.runInTransactions(client.producer({ transactionalId: topic }), () => handled.resolve())
  await expect.poll(() => consumer.assignment, POLL).toHaveLength(1)
  await consumer.positionsKnown()

  const holding = holdCommit()
  renew()
  const renewal = await holding
  await client.producer().send({ topic, value: null })
  await handled.promise
  renewal.timeOut()
  await expect.poll(committed, POLL).toBe(1)
  await renewal.deliver()
  expect(await committed()).toBe(1)
  await consumer.close()
  await running
})

it.each(['consumer', 'classic'] as const)('a late start offset does not undo a transaction (%s)', async (protocol) => {
  const topic = `start-${protocol}`
  await using client = createClientIn(controlRenewals().world, cluster.connection)
  const committed = async (): Promise<number[]> =>
    (await client.admin.groups.offsets(topic)).map(({ offset }) => offset)
  await client.admin.createTopics([{ name: topic, partitions: 2 }])
  const holding = holdCommit()
  await using consumer = client.consumer({ protocol, from: 'latest', group: topic, topics: [topic] })
  const running = consumer.runInTransactions(client.producer({ transactionalId: topic }), () => undefined)
  const start = await holding
  // Both start offsets must be known before the records are written.
  await expect.poll(() => consumer.uncommitted, POLL).toHaveLength(2)
  await client.producer().sendAll([0, 1].map((partition) => ({ topic, partition, value: null })))
  start.timeOut()
  await expect.poll(committed, POLL).toEqual([1, 1])
  await start.deliver()
  expect(await committed()).toEqual([1, 1])
  await consumer.close()
  await running
})
