import { expect, test } from 'vitest'
import { text } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { numbered } from '../numbered-records.ts'
import { ShareModel } from './share-model.ts'

/**
 * Starts three brokers and a worker, with a round-trip time of 70 ms. Jobs finish instantly, unless their value is
 * `slow`.
 */
function start() {
  const model = new ShareModel({ brokers: 3 })
  for (const broker of [1, 2, 3]) model.delaysMs.set(broker, 35)
  const client = model.client()
  void client
    .queue({ group: 'workers', topics: [TOPIC], value: text })
    .run(({ value }) => (value === 'slow' ? model.sleep(20_000) : null))
  return { model, client }
}

test('jobs share their fetches and acknowledgements when only one broker has any', async () => {
  const { model, client } = start()
  model.append(numbered(500))
  await model.until(() => model.slots.every(({ state }) => state === 'accepted'))
  expect(client.metrics().commits).toBeLessThan(10)
})

test('prefetching resumes within a few fetches after a handler has stalled', async () => {
  const { model, client } = start()
  model.append(['slow', ...numbered(500)])
  await model.until(() => model.slots.every(({ state }) => state === 'accepted'))
  expect(client.metrics().commits).toBeLessThan(14)
})

test('short jobs in the past do not make a worker take a burst of long ones', async () => {
  const { model, client } = start()
  model.append(numbered(500))
  await model.pass(10_000)
  model.append(numbered(50).map(() => 'slow'))
  await model.pass(5_000)
  expect(client.metrics().recordsRead).toBe(501)
})

test('a worker fetches from a broker that changed its address while all slots were taken', async () => {
  const { model, client } = start()
  model.append(['slow'], 0)
  await model.pass(7_000)
  model.hosts.set(2, 'moved')
  await model.time.within(1_000, client.metadata(TOPIC, { refresh: true }))
  model.append(['next'], 1)
  await model.pass(20_000)
  expect(model.slots).toMatchObject([{ state: 'accepted' }, { state: 'accepted' }])
})
