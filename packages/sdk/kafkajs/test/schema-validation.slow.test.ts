import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { Kafka, logLevel } from '../src/index.ts'

it.each([false, true])(
  'a send with a refused message rejects, and stores the others once (idempotent: %s)',
  async (idempotent) => {
    await using cluster = await createTestCluster({ nodes: 1, secured: false, registry: true })
    const topic = 'orders'
    const configs = { 'confluent.value.schema.validation': 'true', 'schema.validation.level': 'payload' }
    await cluster.client.admin.createTopic({ name: topic, partitions: 1, configs })
    await fetch(`${cluster.registry}/subjects/orders-value/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema: '"int"' }),
    })
    const kafka = new Kafka({ brokers: [...cluster.connection.bootstrap], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ idempotent })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const good = (key: string) => ({ key, value: Buffer.of(0, 0, 0, 0, 1, 2) })
    await producer.send({ topic, messages: [good('first')] })
    await expect(
      producer.send({ topic, messages: [good('beside'), { key: 'bad', value: '{}' }] }),
    ).rejects.toMatchObject({
      type: 'INVALID_RECORD',
    })
    await producer.send({ topic, messages: [good('last')] })
    await producer.disconnect()
    expect((await cluster.records(topic)).map(({ key }) => String(key))).toEqual(['first', 'beside', 'last'])
  },
)
