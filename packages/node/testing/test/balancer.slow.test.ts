import { readChangeRecords } from '../../../services/operations/src/changes.ts'
import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'

test('an empty broker gets its share within the rate, is replaced when it is lost, and __changes says why', async () => {
  await using cluster = await createTestCluster({
    nodes: 4,
    http: true,
    properties: { 'changes.topic.enable': 'true' },
  })
  const { admin } = cluster.client
  const set = (changes: Record<string, string>): Promise<unknown> => {
    const named = Object.entries(changes).map(([name, value]) => [`auto.balance.${name}`, value] as const)
    return admin.configs.alter([{ type: 'broker', changes: Object.fromEntries(named) }])
  }
  const status = async (): Promise<string | null | undefined> =>
    (await admin.brokerConfigs(1)).find(({ name }) => name === 'auto.balance.status')?.value
  const until = (what: string, isReached: () => Promise<boolean> | boolean): Promise<true> =>
    eventually(what, async () => ((await isReached()) ? true : null), 30_000)
  const onFour = async (): Promise<number> =>
    (await admin.describeTopic('orders')).partitions.filter(({ replicas }) => replicas.includes(4)).length

  const assignments = Array.from({ length: 12 }, (_, at) => [1 + (at % 3), 1 + ((at + 1) % 3)])
  await admin.createTopic({ name: 'orders', assignments })
  const value = 'x'.repeat(400_000)
  for (let round = 0; round < 4; round++)
    await cluster.send(
      'orders',
      assignments.map((_, partition) => ({ partition, value })),
    )

  await set({
    enable: 'true',
    'delay.ms': '500',
    'bytes.per.second': '1',
    'max.moves': '2',
    'excluded.topics': '__changes',
  })
  const throttled = (): number =>
    [1, 2, 3].reduce((sum, id) => sum + (cluster.node(id).broker?.status().counters.throttledBytes ?? 0), 0)
  await until('a throttled copy', () => throttled() > 0)
  await cluster.advance('3s')
  expect(await status()).toBe('moving: 2 partitions in progress')
  expect(await onFour()).toBe(2)
  const metrics = await Promise.all(cluster.http.map(async (url) => (await fetch(`${url}/metrics`)).text()))
  expect(metrics.join('')).toMatch(/^millrace_controller_balancer_moves\{.*\} 2$/m)

  await set({ 'bytes.per.second': '1000000000', 'replace.after.ms': '1000', 'max.moves': '10' })
  await until('an even cluster', async () => (await status()) === 'balanced')
  const share = await onFour()
  expect(share).toBeGreaterThanOrEqual(5)

  cluster.kill(4)
  await until('the replacement', async () => (await onFour()) === 0)
  expect(await cluster.records('orders')).toHaveLength(48)
  const reasons = await eventually('the audit log', async () => {
    const assign = [{ topic: '__changes', partition: 0, from: 'earliest' as const }]
    const { records } = await readChangeRecords(cluster.client.consumer({ assign, until: 'end' }))
    const all = records
      .flatMap(({ changes }) => changes)
      .flatMap(({ partitions = [] }) => partitions.map(({ reason }) => reason))
    return all.filter((text) => text === 'broker 4 is lost').length === share ? all : null
  })
  expect(reasons.filter((text) => /replicas, broker 4 has/.test(text ?? ''))).toHaveLength(share)

  await set({ enable: 'false' })
  await until('the balancer to stop', async () => (await status()) === undefined)
}, 120_000)
