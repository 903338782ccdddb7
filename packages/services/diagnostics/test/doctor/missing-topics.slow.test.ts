import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { buildOverview, checkTopics, ClusterWatch } from '../../src/index.ts'
import { findWaitingGroups } from '../../src/watch/missing-uses.ts'
import { nodeEndpoints } from '../node-endpoints.ts'
import { FAST } from '../watch/fast-world.ts'

const WAIT = { timeout: 60_000, interval: 200 }

test('clients, the doctor and the console report a deleted topic that is in use, until it exists again', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} }, http: true, timeoutMs: 60_000 })
  const { admin } = cluster.client
  const nodes = nodeEndpoints(cluster)
  const check = async () => checkTopics(admin, { metrics: new Map([[1, await nodes.get(1, '/metrics')]]) })
  const warn = vi.fn()
  const handled = vi.fn()
  const logger = { debug: vi.fn(), info: vi.fn(), warn, error: vi.fn() }
  const connect = (clientId: string) => createClient({ ...cluster.connection, clientId, logger })
  await using shop = connect('shop')
  await using classic = connect('classic')
  await using newer = connect('newer')
  await using worker = connect('worker')
  const topics = ['orders']
  void classic.consumer({ group: 'billing', topics, protocol: 'classic', from: 'earliest' }).run(handled)
  void newer.consumer({ group: 'mail', topics, from: 'earliest' }).run(handled)
  void worker.queue({ group: 'packing', topics }).run(handled)
  const producer = shop.producer()
  await producer.send({ topic: 'orders', value: 'first' })
  await expect.poll(() => handled.mock.calls.length, WAIT).toBe(3)
  expect(await check()).toMatchObject([{ severity: 'ok' }])
  // A topic must not be reported as missing just because the topic listing omits it.
  expect(await findWaitingGroups(admin, ['billing'], { listed: new Set() })).toEqual([])

  await admin.deleteTopic('orders')
  await expect(producer.send({ topic: 'orders', value: 'second' })).rejects.toMatchObject({
    fix: expect.stringContaining('topic undelete'),
  })
  await expect(producer.send({ topic: 'orders', value: 'later', deliverAfter: '1h' })).rejects.toThrow('orders')
  const message =
    /^Topic orders does not exist, but is used by group billing, group mail, group packing, producer "shop"/
  await expect
    .poll(check, WAIT)
    .toMatchObject([
      { severity: 'problem', message: expect.stringMatching(message), fix: expect.stringMatching(/undelete orders$/) },
    ])
  const warnings = () => warn.mock.calls.filter((call) => JSON.stringify(call).includes('this consumer waits for it'))
  await expect.poll(warnings, WAIT).toHaveLength(3)
  const watch = new ClusterWatch({ client: cluster.client, nodes, world: FAST })
  onTestFinished(() => watch.stop())
  watch.start()
  const headline = () =>
    watch.snapshot === null ? '' : buildOverview(watch.snapshot, { nowMs: Date.now(), problem: null }).sentence
  await expect.poll(headline, WAIT).toMatch(message)
  expect(watch.snapshot?.groups.get('mail')?.risk?.kind).toBe('topic-missing')

  await admin.createTopic({ name: 'orders' })
  expect(await check()).toMatchObject([{ severity: 'ok' }])
  await expect.poll(headline, WAIT).not.toMatch(/does not exist/)
  expect(warnings()).toHaveLength(3)
})
