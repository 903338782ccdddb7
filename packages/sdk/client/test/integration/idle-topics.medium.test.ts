import { expect, test } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'
import { createClientIn } from '../../src/client.ts'
import { PROCESS } from '../../src/process-world.ts'

test.each([{}, { idempotent: false }, { transactionalId: 'billing' }])(
  'a producer with %o forgets an idle topic, and the broker takes no later record for a duplicate',
  async (options) => {
    const topics = { rare: { partitions: 2 }, busy: { partitions: 2 } }
    await using cluster = await createTestCluster({ topics, properties: QUICK_COORDINATORS })
    let skippedMs = 0
    await using client = createClientIn({ ...PROCESS, now: () => PROCESS.now() + skippedMs }, cluster.connection)
    const producer = client.producer(options)
    const send = (topic: string, value: string): Promise<unknown> => {
      const record = { topic, partition: 1, value }
      return 'transactionalId' in options ? producer.transaction((tx) => tx.send(record)) : producer.send(record)
    }
    for (const value of ['1', '2', '3']) {
      await send('rare', value)
      for (const isKnown of [true, false]) {
        skippedMs += 200_000
        await send('busy', value)
        expect(producer.partitionLog('rare', 1) !== null).toBe(isKnown)
      }
    }
    expect((await cluster.records('rare', { count: 3 })).map(({ value }) => value)).toEqual(['1', '2', '3'])
    expect(await cluster.records('busy', { count: 6 })).toHaveLength(6)
  },
)
