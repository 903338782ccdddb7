import { readFileSync } from 'node:fs'
import { createClient } from '@millrace/client'
import { describe, expect, test } from 'vitest'
import { connectTarget } from '../target.ts'
import { Application, MODES } from './application.ts'
import { type Row, ROWS } from './rows.ts'

const { client, connection, newName, newTopic } = await connectTarget()
const page = readFileSync(new URL('../../../../../../docs/reference/consumer-contract.md', import.meta.url), 'utf8')
const [header = [], , ...table] = (/^\| Event .*\n(\|.*\n)+/m.exec(page)?.[0] ?? '')
  .trim()
  .split('\n')
  .map((line) => line.slice(2, -2).split(' | '))

test('the table in the reference has the modes, events and cells that are tested, and no others', () => {
  const documented = table.map(([event, ...cells]) => [event, new Set(cells.filter((text) => text !== 'Same'))])
  expect(header.slice(1).map((mode) => mode.replaceAll('`', ''))).toEqual(MODES)
  expect(new Set(table.map(({ length }) => length))).toEqual(new Set([header.length]))
  expect(documented).toEqual(Object.entries(ROWS).map(([event, { cells }]) => [event, new Set(Object.keys(cells))]))
})

for (const [event = '', ...texts] of table)
  describe(`${event}:`, () => {
    for (const [column, mode] of MODES.entries()) {
      const text = texts.slice(0, column + 1).findLast((cell) => cell !== 'Same') ?? ''
      test.concurrent(`${mode}: ${text}`, async () => {
        const { observe, cells } = ROWS[event] as Row
        const application = new Application(client, mode, newName())
        await application.createTopics()
        expect(await observe(application)).toMatchObject(cells[text] as object)
        await application.deleteTopics()
      })
    }
  })

test('combinations that cannot keep the contract are refused', async () => {
  const topics = [await newTopic()]
  const producer = client.producer({ transactionalId: newName() })
  const refused = { code: 'REQUEST_REFUSED' }
  await using automatic = client.consumer({ group: newName(), topics })
  await using running = client.consumer({ group: newName(), topics, commit: 'manual' })
  void automatic[Symbol.asyncIterator]().next()
  void running.run(() => undefined)
  await expect(automatic.runInTransactions(producer, () => undefined)).rejects.toMatchObject(refused)
  for (const consumer of [automatic, running])
    await expect(producer.transaction((tx) => tx.commitOffsets(consumer))).rejects.toMatchObject(refused)
})

test('commit() in runInTransactions resolves, and does not commit a record whose transaction is aborted', async () => {
  const [group, topic] = [newName(), await newTopic()]
  await client.producer().sendAll(['a', 'b'].map((value) => ({ topic, value })))
  const consumer = client.consumer({ group, topics: [topic] })
  const running = consumer.runInTransactions(client.producer({ transactionalId: newName() }), async () => {
    await consumer.commit()
    throw new Error('after the commit')
  })
  await expect(running).rejects.toThrow('after the commit')
  await client.producer().send({ topic, value: 'c' })
  const next = client.consumer({ group, topics: [topic] })[Symbol.asyncIterator]()
  expect(await next.next()).toMatchObject({ value: { offset: 0 } })
  await next.return?.()
})

test('giveUpAfterMs applies to a deleted topic, even if retryTimeoutMs is shorter', async () => {
  const topic = await newTopic()
  await client.producer().send({ topic, value: 'a' })
  await using impatient = createClient({ ...connection, retryTimeoutMs: 1_000 })
  const consumer = impatient.consumer({ assign: [{ topic, partition: 0 }], giveUpAfterMs: 3_000, maxWaitMs: 20 })
  const records = consumer[Symbol.asyncIterator]()
  await records.next()
  const startMs = performance.now()
  await client.admin.deleteTopic(topic)
  await expect(records.next()).rejects.toThrow(topic)
  expect(performance.now() - startMs).toBeGreaterThan(3_000)
})
