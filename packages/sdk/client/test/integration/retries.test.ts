import { createClient, json, NonRetriableError, text } from '@millrace/client'
import { expect, test } from 'vitest'
import { runSnippet } from './snippets.ts'
import { connectTarget } from './target.ts'

const { connection, client, newTopic } = await connectTarget()
const SOON = { delayMs: 20, maxDelayMs: 50 }

test('a failing record is retried in order, then dead-lettered, and the group continues after it', async () => {
  const topic = await newTopic(1)
  const dead = await newTopic(1)
  const values = ['good', 'flaky', 'bad', 'last']
  await client.producer().sendAll(values.map((value) => ({ topic, key: 'k', value, headers: { of: value } })))
  const group = `${topic}-group`
  const seen: (string | null)[] = []
  const consumer = client.consumer({ group, topics: [topic], value: text })
  await consumer.run({ retry: { attempts: 3, ...SOON }, deadLetter: dead }, ({ value }) => {
    seen.push(value)
    if (value === 'flaky' && seen.length < 4) throw new Error('try again')
    if (value === 'bad') throw new RangeError('no such customer')
    if (value === 'last') void consumer.close()
  })
  expect(seen).toEqual(['good', 'flaky', 'flaky', 'flaky', 'bad', 'bad', 'bad', 'last'])
  expect(await client.admin.groups.offsets(group)).toMatchObject([{ topic, partition: 0, offset: 4 }])
  const letters = client.consumer({ assign: [{ topic: dead }], until: 'end', key: text, value: text })
  for await (const { key, value, headers } of letters) {
    expect([key, value]).toEqual(['k', 'bad'])
    const reported = Object.fromEntries(headers.map((header) => [header.key, text.decode(header.value as Uint8Array)]))
    expect(reported).toMatchObject({
      of: 'bad',
      '__connect.errors.topic': topic,
      '__connect.errors.offset': '2',
      '__connect.errors.consumer.group': group,
      '__connect.errors.attempts': '3',
      '__connect.errors.exception.message': 'no such customer',
    })
  }
  expect(letters.position).toEqual([{ topic: dead, partition: 0, offset: 1 }])
})

test('a record that awaits a retry goes to the next owner when a member closes or joins', async () => {
  const topic = await newTopic(2)
  await client.producer().sendAll([0, 1].map((partition) => ({ topic, partition, value: `${partition}` })))
  const options = { group: `${topic}-group`, topics: [topic], value: text }
  const slowRetry = { retry: { delayMs: 600_000, maxDelayMs: 600_000 } }
  const failed: (string | null)[] = []
  const first = client.consumer(options)
  const running = first.run(slowRetry, ({ value }) => {
    failed.push(value)
    throw new Error('no such customer')
  })
  await expect.poll(() => new Set(failed)).toEqual(new Set(['0', '1']))
  const handled: (string | null)[] = []
  const second = client.consumer(options)
  const rest = second.run(({ value }) => handled.push(value))
  await expect.poll(() => handled).toHaveLength(1)
  await first.close()
  await running
  await expect.poll(() => new Set(handled)).toEqual(new Set(['0', '1']))
  await second.close()
  await rest
})

test('the example of the manual charges an order and puts a tombstone into the dead-letter topic', async () => {
  const topic = await newTopic(1)
  const dead = await newTopic(1)
  await client.producer().sendAll([null, '{"id":1}'].map((value) => ({ topic, key: `${value}`, value })))
  const own = createClient(connection)
  const charged: unknown[] = []
  const charge = async (order: unknown): Promise<void> => {
    charged.push(order)
    await expect.poll(async () => (await client.admin.offsets(dead, 0)).latest).toBe(1)
    void own.close()
  }
  const scope = { client: own, json, NonRetriableError, charge }
  const texts = { orders: topic, 'orders.dead': dead }
  await runSnippet('develop/consumer', 'Send failed records to a dead letter topic', { scope, texts })
  expect(charged).toEqual([{ id: 1 }])
})

test('the example of the manual skips a record that cannot be decoded and one whose handling fails', async () => {
  const topic = await newTopic(1)
  await client.producer().sendAll(['not JSON', '{"id":1}', '{"id":2}'].map((value) => ({ topic, value })))
  const own = createClient(connection)
  const warnings: string[] = []
  const charge = ({ id }: { readonly id: number }): void => {
    if (id === 1) throw new RangeError('no such customer')
    void own.close()
  }
  const scope = { client: own, json, charge, console: { warn: (warning: string) => warnings.push(warning) } }
  const group = `${topic}-group`
  await runSnippet('develop/consumer', 'Skip a record', { scope, texts: { orders: topic, billing: group } })
  await own.close()
  expect(warnings).toEqual(['skipped 0/0', 'skipped 0/1'])
  expect(await client.admin.groups.offsets(group)).toMatchObject([{ topic, offset: 3 }])
})
