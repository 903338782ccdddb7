import { DescribeQuorumApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { FakeCluster } from './fake-cluster.ts'
import { ScriptedGroup } from './group/scripted-group.ts'
import { within } from './promises.ts'

const TOPIC = 'orders'

/** An application may begin a graceful shutdown, and then be told to stop immediately. */
describe('a second close with a timeout cuts short an unlimited close', () => {
  it('of a producer whose broker does not answer', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => 'silence', Number.POSITIVE_INFINITY)
    const client = cluster.client()
    const producer = client.producer()
    const sent = producer.send({ topic: TOPIC, value: 'x' }).catch((error: Error) => error)
    const first = producer.close()
    await within(5_000, client.close({ timeoutMs: 50 }))
    await within(1_000, first)
    expect(await sent).toMatchObject({ name: 'ClosedError' })
  })

  it('of a consumer whose handler does not end', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    ScriptedGroup.on(cluster)
    const client = cluster.client()
    await client.producer().send({ topic: TOPIC, value: 'x' })
    const consumer = client.consumer({ group: 'workers', topics: [TOPIC] })
    const begun = Promise.withResolvers<void>()
    void consumer.run(() => {
      begun.resolve()
      return new Promise(() => undefined)
    })
    await begun.promise
    const first = consumer.close()
    await within(5_000, client.close({ timeoutMs: 50 }))
    await expect(within(1_000, first)).resolves.toBeUndefined()
  })
})

it('a request about the quorum that a broker holds blocks no other call, and its connection is closed too', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const held = Promise.withResolvers<void>()
  cluster.script(DescribeQuorumApi, () => {
    held.resolve()
    return 'silence'
  })
  const client = cluster.client()
  const quorum = client.admin.quorum.describe().catch((error: Error) => error)
  await held.promise
  expect(await client.admin.listTopics()).toMatchObject([{ name: TOPIC }])
  await client.close({ timeoutMs: 0 })
  expect(await quorum).toMatchObject({ name: 'ClosedError' })
  await expect.poll(() => cluster.connections).toBe(0)
})
