import { setTimeout as sleep } from 'node:timers/promises'
import { createTestCluster } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import { Inputs } from '../../../src/run/input/inputs.ts'
import { LOG } from '../application.ts'

const DEPS = {
  world: PROCESS,
  topology: { nodes: [] },
  settings: { clock: null, log: LOG },
  idleMs: 400,
  watch: { outage: { isRecent: false } },
}

it("a task's clock pauses while it cannot tell whether its inputs are idle", async () => {
  await using cluster = await createTestCluster({ topics: { lines: {} } })
  using inputs = new Inputs({ ...DEPS, client: cluster.client }, [{ topic: 'lines', partition: 0, offset: 0 }], 200)
  const behindMs = (): number => Date.now() - inputs.clock()
  await expect.poll(behindMs).toBeLessThan(10)
  cluster.kill(1)
  await sleep(700)
  expect(behindMs()).toBeGreaterThan(400)
  await cluster.start(1)
  await expect.poll(behindMs).toBeLessThan(10)
})

it("a task's clock does not jump when the system clock is corrected", async () => {
  await using cluster = await createTestCluster({ topics: { lines: {} } })
  using inputs = new Inputs({ ...DEPS, client: cluster.client }, [{ topic: 'lines', partition: 0, offset: 0 }], 60_000)
  const before = inputs.clock()
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 3_600_000)
  const after = inputs.clock()
  clock.mockRestore()
  expect(after - before).toBeLessThan(1_800_000)
})

it('a record waits for the transactions that were open when it arrived, but not for later ones', async () => {
  await using cluster = await createTestCluster({
    topics: { orders: { records: [{ value: 'order' }] }, prices: {} },
    properties: { 'transaction.state.log.num.partitions': '1' },
  })
  const begin = async (transactionalId: string): Promise<() => Promise<unknown>> => {
    const [written, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const committed = cluster.client.producer({ transactionalId }).transaction(async (open) => {
      await open.send({ topic: 'prices', value: transactionalId })
      written.resolve()
      await released.promise
    })
    await written.promise
    return () => (released.resolve(), committed)
  }
  const commitFirst = await begin('0')
  const partitions = ['orders', 'prices'].map((topic) => ({ topic, partition: 0, offset: 0 }))
  using inputs = new Inputs({ ...DEPS, client: cluster.client }, partitions, 60_000)
  const mayProcess = async (): Promise<boolean> => {
    await inputs.wait(20)
    const heads = inputs.heads()
    for (const head of heads) if (head.topic === 'prices') inputs.consume(head)
    return heads.length === 1 && heads[0]?.topic === 'orders'
  }
  for (let turn = 0; turn < 5; turn++) expect(await mayProcess()).toBe(false)
  const commitSecond = await begin('1')
  await commitFirst()
  await expect.poll(mayProcess, { interval: 1 }).toBe(true)
  await commitSecond()
})

it('waits for an open transaction long after another one was aborted', async () => {
  await using cluster = await createTestCluster({
    topics: { orders: {}, prices: {} },
    properties: { 'transaction.state.log.num.partitions': '1' },
  })
  await cluster.send('orders', [{ value: 'order' }])
  await using producer = cluster.client.producer({ transactionalId: 'prices' })
  const partitions = ['orders', 'prices'].map((topic) => ({ topic, partition: 0, offset: 0 }))
  using inputs = new Inputs({ ...DEPS, client: cluster.client }, partitions, 60_000)
  const now = performance.now.bind(performance)
  let skippedMs = 0
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs)
  const expectToWait = async (): Promise<void> => {
    for (let turn = 0; turn < 5; turn++) {
      expect(inputs.heads()).toEqual([])
      await inputs.wait(100)
    }
  }
  const aborted = producer.transaction(async (open) => {
    await open.send({ topic: 'prices', value: 'aborted' })
    await expectToWait()
    throw new Error('cancelled')
  })
  await expect(aborted).rejects.toThrow('cancelled')
  await expect.poll(() => inputs.heads()).toHaveLength(1)
  for (const head of inputs.heads()) inputs.consume(head)
  await producer.transaction(async (open) => {
    await open.send({ topic: 'prices', value: 'committed' })
    skippedMs = 121_000
    await cluster.send('orders', [{ value: 'order' }])
    await expectToWait()
  })
  await expect.poll(() => inputs.heads()).toHaveLength(2)
})

it('an event waits for a row that was written just before it, although the table is fetched more slowly', async () => {
  await using cluster = await createTestCluster({ topics: { orders: { records: [{ value: 'first' }] }, prices: {} } })
  const { client } = cluster
  const [open, fetched] = [client.consumer.bind(client), Promise.withResolvers<void>()]
  using _ = vi.spyOn(client, 'consumer').mockImplementation((options) => {
    const consumer = open(options)
    const batches = consumer.batches()
    if (JSON.stringify(options).includes('prices'))
      consumer.batches = async function* () {
        await fetched.promise
        yield* batches
      }
    return consumer
  })
  // The whole test takes a few milliseconds on this clock.
  const world = { ...PROCESS, now: () => performance.now() / 10_000 }
  const partitions = ['orders', 'prices'].map((topic) => ({ topic, partition: 0, offset: 0 }))
  using inputs = new Inputs({ ...DEPS, world, client }, partitions, 60_000)
  await expect.poll(() => inputs.heads()).toHaveLength(1)
  for (const head of inputs.heads()) inputs.consume(head)
  await cluster.send('prices', [{ value: 'price' }])
  await cluster.send('orders', [{ value: 'second' }])
  await expect.poll(() => inputs['all'][0]?.head).toBeDefined()
  for (let turn = 0; turn < 5; turn++) {
    expect(inputs.heads()).toEqual([])
    await inputs.wait(20)
  }
  fetched.resolve()
  await expect.poll(() => inputs.heads()).toHaveLength(2)
})
