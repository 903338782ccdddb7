import { expect, test } from 'vitest'
import { FEW_PARTITIONS } from '../../../../node/testing/test/quick-groups.ts'
import { type SimulatedCluster, simulate } from '../../../../verify/sim/src/index.ts'
import { Host } from '../failure-table/host.ts'

const properties = { ...FEW_PARTITIONS, 'group.consumer.session.timeout.ms': '45000' }
const EXPORT = { group: 'export', topics: ['rows'], until: 'end', sessionTimeoutMs: 6_000 } as const

/** Runs a scenario on a topic whose partitions have these numbers of records, each in one producer batch. */
async function withRows(counts: readonly number[], scenario: (cluster: SimulatedCluster) => Promise<void>) {
  const workload = async (cluster: SimulatedCluster): Promise<void> => {
    await cluster.createTopic('rows', { partitions: counts.length })
    const { client, process } = new Host(cluster, 'writer')
    const rows = counts.flatMap((length, partition) =>
      Array.from({ length }, () => ({ topic: 'rows', partition, value: 'row' })),
    )
    await client.producer().sendAll(rows)
    process.kill()
    await scenario(cluster)
  }
  expect((await simulate({ seed: 2, nodes: 1, faults: false, properties, workload })).violation).toBeNull()
}

test.each([
  { recordMs: 200, mayTimeOut: false },
  { recordMs: 1_500, mayTimeOut: true },
])('runInTransactions splits a batch whose records take $recordMs ms each', async ({ recordMs, mayTimeOut }) => {
  const attempts = new Set<number>()
  let offsets: unknown
  await withRows([60], async (cluster) => {
    await cluster.createTopic('counts', { partitions: 1 })
    const { client, process } = new Host(cluster, 'copier')
    const producer = client.producer({ transactionalId: 'copier', transactionTimeoutMs: 8_000 })
    await client.consumer(EXPORT).runInTransactions(producer, async ({ length }, transaction, { attempt }) => {
      attempts.add(attempt)
      await transaction.send({ topic: 'counts', value: `${length}` })
      await process.sleep(length * recordMs)
    })
    offsets = await client.admin.groups.offsets('export')
    process.kill()
  })
  expect(offsets).toMatchObject([{ offset: 60 }])
  expect(attempts.size > 1).toBe(mayTimeOut)
})

test("no member with until: 'end' finishes while another is still working", async () => {
  const handledAtEnds: number[] = []
  await withRows([60, 5, 0], async (cluster) => {
    let handled = 0
    const run = async ({ client, process }: Host): Promise<void> => {
      await client.consumer(EXPORT).run(() => process.sleep(1_000).then(() => handled++))
      handledAtEnds.push(handled)
      process.kill()
    }
    await Promise.all(['a', 'b', 'c'].map((name) => run(new Host(cluster, name))))
  })
  expect(handledAtEnds).toEqual([65, 65, 65])
})

test("members with until: 'end' that never commit do not wait for each other forever", async () => {
  const handled = new Set<string>()
  await withRows([30, 30], async (cluster) => {
    const run = async ({ client, process }: Host): Promise<void> => {
      for await (const { partition, offset } of client.consumer({ ...EXPORT, commit: 'manual', protocol: 'classic' }))
        await process.sleep(500).then(() => handled.add(`${partition}:${offset}`))
      process.kill()
    }
    await Promise.all(['a', 'b'].map((name) => run(new Host(cluster, name))))
  })
  expect(handled.size).toBe(60)
})
