import { baseOffset } from '@millrace/records'
import { expect, it } from 'vitest'
import { simulate } from '../../src/user/simulate.ts'

interface Cursor {
  /** Reads from an offset. Returns the first batch's base offset, or null if there are no batches. */
  readonly read: (partition: number, offset: number) => Promise<number | null>
  readonly write: (partition: number) => Promise<unknown>
  readonly sleep: (ms: number) => Promise<void>
}

/** Runs a program with a reader on virtual time, against one broker. */
async function withReader(partitions: number, program: (cursor: Cursor) => Promise<void>): Promise<void> {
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
        const read = async (partition: number, offset: number): Promise<number | null> => {
          const { bytes } = await reader.read({ topic: 'orders', topicId, partition, offset })
          return bytes.length === 0 ? null : baseOffset(bytes, 0)
        }
        const producer = client.producer()
        const write = (partition: number): Promise<unknown> =>
          producer.send({ topic: 'orders', partition, value: 'more' })
        await program({ read, write, sleep: (ms) => copier.sleep(ms) })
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

it('a reader backs off after an early response with many idle partitions, because such requests are expensive', async () => {
  let first = ''
  await withReader(400, async ({ read, write, sleep }) => {
    const quiet = Array.from({ length: 398 }, (_, at) => at + 2)
    const readQuiet = (): Promise<unknown>[] => quiet.map((partition) => read(partition, 0))
    await Promise.all([read(0, 1), read(1, 1), ...readQuiet()])
    await Promise.all([write(0), write(1)])
    // Partition 0 has a new batch, so this fetch returns early although the other partitions are idle.
    await Promise.all([read(0, 1), ...readQuiet()])
    const next = read(1, 1)
    first = await Promise.race([next.then(() => 'batches'), sleep(50).then(() => 'a pause')])
    await next
  })
  expect(first).toBe('a pause')
})

it('calls for the same partition each get the batches at their own offset', async () => {
  let found: readonly (number | null)[] = []
  await withReader(2, async ({ read, write }) => {
    for (let left = 2; left > 0; left--) await write(0)
    found = await Promise.all([0, 2, 3, 1, 0].map((offset) => read(0, offset)))
  })
  expect(found).toEqual([0, 2, null, 1, 0])
})

it('a call that is behind does not wait for one at the end of the same partition', async () => {
  let first = ''
  await withReader(2, async ({ read, sleep }) => {
    await read(0, 1)
    const atEnd = read(0, 1)
    first = await Promise.race([read(0, 0).then(() => 'batches'), sleep(200).then(() => 'a pause')])
    await atEnd
  })
  expect(first).toBe('batches')
})
