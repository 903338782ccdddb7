import { encodeBatch } from '@millrace/records'
import { expect, test } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from './scripted-group.ts'

const CASES = (['run', 'runBatches', 'loop'] as const).flatMap((mode) =>
  ([{ offset: 0 }, 'earliest'] as const).map((to) => [mode, to] as const),
)

test.each(CASES)('a revocation commits the target of a seek that %s has not awaited: %j', async (mode, to) => {
  await using cluster = await FakeCluster.with('orders')
  cluster.append('orders', 0, encodeBatch([{ timestamp: 7, key: null, value: Buffer.from('one') }]))
  const group = ScriptedGroup.on(cluster)
  const revoked = Promise.withResolvers<unknown>()
  const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'], onRevoke: revoked.resolve })
  const handle = async (): Promise<void> => {
    group.assign([])
    await group.heartbeats(3)
    void consumer.seek({ topic: 'orders', partition: 0 }, to)
  }
  const loop = async (): Promise<void> => {
    for await (const _ of consumer) await handle()
  }
  void { loop, run: () => consumer.run(handle), runBatches: () => consumer.runBatches(handle) }[mode]()
  await revoked.promise
  expect(group.committed.get('orders/0')).toBe(0)
})
