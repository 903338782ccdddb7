import { expect, it } from 'vitest'
import { simulate } from '../../src/user/simulate.ts'

interface Reading {
  /** Reads from an offset, and tells whether there were batches. */
  readonly read: (partition: number, offset: number) => Promise<boolean>
  readonly sleep: (ms: number) => Promise<void>
}

/** Runs a program with a reader on virtual time, against one broker. */
async function withReader(partitions: number, program: (reading: Reading) => Promise<void>): Promise<void> {
  const { violation } = await simulate({
    seed: 1,
    faults: false,
    nodes: 1,
    async workload(cluster) {
      await cluster.createTopic('orders', { partitions })
      for (const partition of [0, 1]) await cluster.send('orders', partition, 'first')
      const copier = cluster.startProcess('copier')
      await copier.run(async () => {
        const client = copier.client()
        const { topicId } = await client.admin.describeTopic('orders')
        const reader = client.batchReader()
        const read = async (partition: number, offset: number): Promise<boolean> =>
          (await reader.read({ topic: 'orders', topicId, partition, offset })).bytes.length > 0
        await program({ read, sleep: (ms) => copier.sleep(ms) })
        await client.close()
      })
    },
  })
  expect(violation).toBeNull()
}

it.each([
  ['has just run out of them', 0],
  ['had none at the last call', 1],
])('batches do not wait for a partition that %s', async (_, before) => {
  let first = ''
  await withReader(2, async ({ read, sleep }) => {
    await read(0, before)
    const atEnd = read(0, 1)
    await sleep(2)
    first = await Promise.race([read(1, 0).then(() => 'batches'), sleep(200).then(() => 'a pause')])
    await atEnd
  })
  expect(first).toBe('batches')
})

it('a reader pauses after an early answer for many quiet partitions, because each request costs much', async () => {
  let first = ''
  await withReader(400, async ({ read, sleep }) => {
    const quiet = Array.from({ length: 398 }, (_, at) => at + 2)
    const readQuiet = (): Promise<boolean>[] => quiet.map((partition) => read(partition, 0))
    await Promise.all([read(0, 1), read(1, 1), ...readQuiet()])
    // The batch of the first partition ends the wait of the others.
    await Promise.all([read(0, 0), ...readQuiet()])
    const next = read(1, 0)
    first = await Promise.race([next.then(() => 'batches'), sleep(50).then(() => 'a pause')])
    await next
  })
  expect(first).toBe('a pause')
})
