// A migrated topic keeps its offsets but gets a new topic ID. These tests check that applications that store topic IDs
// still recognize the topic.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, json } from '@millrace/client'
import { count, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import {
  moveProgress,
  promote,
  promoteWithoutSource,
  startMove,
} from '../../../packages/services/migration/src/index.ts'
import { besides, smallCluster } from '../../../packages/services/migration/test/sites.ts'

const EVENTUALLY = { timeout: 120_000, interval: 200 }
const TOPICS = { orders: { partitions: 1 }, totals: { partitions: 1 }, 'orders.dead': { partitions: 1 } }

async function copyOf(source: TestCluster): Promise<TestCluster> {
  const target = await besides(source)
  onTestFinished(() => target.close())
  await startMove(source.client, target.client, { topics: [] })
  return target
}

async function promoteAll(source: TestCluster, target: TestCluster): Promise<void> {
  const problems = async (): Promise<unknown> =>
    (await promote(source.client, target.client, { topics: [], quietMs: 0 })).problems
  await expect.poll(problems, EVENTUALLY).toEqual([])
}

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-migrated-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

async function startCounting({ client }: TestCluster, stateDir: string) {
  const app = streams('counter')
  app
    .stream('orders', { value: json<string>() })
    .keyBy((customer) => customer)
    .aggregate('totals', { orders: count() })
    .to('totals')
  const worker = await app.run({ client, stateDir })
  onTestFinished(() => worker.close().catch(() => undefined))
  return worker
}

async function lastTotal(client: Client): Promise<number | undefined> {
  let last: number | undefined
  const value = json<{ orders: number }>()
  for await (const record of client.consumer({ assign: [{ topic: 'totals' }], until: 'end', value }))
    last = record.value?.orders
  return last
}

async function order({ client }: TestCluster, total: number): Promise<void> {
  await client.producer({ value: json() }).send({ topic: 'orders', value: 'ada' })
  await expect.poll(() => lastTotal(client), EVENTUALLY).toBe(total)
}

it('a streams application continues its counts through two migrations', async () => {
  await using first = await smallCluster({ topics: TOPICS })
  const stateDir = newDirectory()
  let [cluster, worker] = [first, await startCounting(first, stateDir)]
  await order(cluster, 1)
  for (const total of [2, 3]) {
    await worker.close()
    const next = await copyOf(cluster)
    await expect
      .poll(() => next.client.admin.groups.offsets('counter'), EVENTUALLY)
      .toEqual(
        await cluster.client.admin.groups
          .offsets('counter')
          .then((all) => all.map(({ topic, offset }) => expect.objectContaining({ topic, offset }))),
      )
    const waiting = await startCounting(next, stateDir)
    await expect
      .poll(() => waiting.tasks.map(({ error }) => error?.message).join(), EVENTUALLY)
      .toContain('is promoted')
    await promoteAll(cluster, next)
    await order(next, total)
    ;[cluster, worker] = [next, waiting]
  }
  await worker.close()
})

it('a streams application stops if a failover has left its offsets behind its state', async () => {
  await using first = await smallCluster({ topics: TOPICS })
  const worker = await startCounting(first, newDirectory())
  await order(first, 1)
  const early = await first.client.admin.groups.offsets('counter')
  await order(first, 2)
  await worker.close()
  await first.client.admin.groups.alterOffsets(
    'counter',
    early.map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata })),
  )
  const second = await copyOf(first)
  await expect
    .poll(
      async () => (await moveProgress(first.client, second.client)).every(({ missing }) => missing === 0),
      EVENTUALLY,
    )
    .toBe(true)
  await expect.poll(() => second.client.admin.groups.offsets('counter'), EVENTUALLY).toHaveLength(early.length)
  await promoteWithoutSource(second.client, [])
  await expect((await startCounting(second, newDirectory())).finished).rejects.toThrow('at different moments')
  const { admin } = second.client
  await admin.groups.delete('counter')
  await admin.deleteTopics((await admin.listTopics()).flatMap(({ name }) => (name.startsWith('counter-') ? name : [])))
  await startCounting(second, newDirectory())
  await order(second, 3)
})

it('dead letters that were sent back before a migration are not sent again', async () => {
  await using first = await smallCluster({ topics: TOPICS })
  const fail = async ({ client }: TestCluster, total: number): Promise<void> => {
    await client.producer().send({ topic: 'orders', value: `order ${total}` })
    const consumer = client.consumer({ group: 'billing', topics: ['orders'] })
    const running = consumer.run({ retry: { attempts: 1 }, deadLetter: 'orders.dead' }, ({ headers }) => {
      if (headers.length === 0) throw new Error('it fails until it is sent back')
    })
    await expect.poll(() => client.admin.offsets('orders.dead', 0), EVENTUALLY).toMatchObject({ latest: total })
    await consumer.close()
    await running
  }
  let cluster = first
  for (const total of [1, 2, 3]) {
    await fail(cluster, total)
    expect(await cluster.client.deadLetters.sendBack('orders.dead', { origin: 'orders' })).toMatchObject({ sent: 1 })
    expect(await cluster.client.deadLetters.sendBack('orders.dead', { origin: 'orders' })).toMatchObject({ sent: 0 })
    if (total === 3) break
    const next = await copyOf(cluster)
    await promoteAll(cluster, next)
    cluster = next
  }
})
