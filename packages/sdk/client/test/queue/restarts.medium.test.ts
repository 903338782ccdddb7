import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { DependencyError, NonRetriableError, type QueueRunOptions } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from './share-model.ts'

const OUTAGE = new DependencyError('the database is down')
const FENCED = Object.assign(new Error('fenced'), { failureScope: 'process' })

function start(model: ShareModel, error: Error, options: QueueRunOptions = {}) {
  const queue = model.client().queue({ group: 'workers', topics: [TOPIC], stallTimeoutMs: 20_000 })
  queue.run(options, () => Promise.reject(error)).catch(() => undefined)
  return queue
}

test.each([
  ['no delivery during an outage', OUTAGE, {}, 0],
  ['no delivery after a failure of the process', FENCED, {}, 0],
  ['no delivery while the dead letter waits', new NonRetriableError('invalid'), { deadLetter: 'jobs.dead' }, 0],
  [
    'the deliveries of a failing job',
    new Error('a bug'),
    { retry: { attempts: 9, delayMs: 60_000, maxDelayMs: 60_000 } },
    4,
  ],
])('restarts use up %s', async (_, error, options, deliveries) => {
  const model = new ShareModel({ hasUncountedRelease: true })
  model.errors.set('Produce', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  model.append(['job'])
  for (let restarts = 0; restarts < 6; restarts++) {
    const queue = start(model, error, options)
    await model.pass(3_000)
    await model.time.within(60_000, queue.close())
  }
  expect(model.slots).toMatchObject([{ deliveries, owner: expect.anything() }])
})

test.each([
  ['is a stall if its process has failed', FENCED, false],
  ['is no stall during an outage', OUTAGE, true],
])('a job that waits near its delivery limit %s', async (_, error, live) => {
  const model = new ShareModel()
  model.append(['job'])
  for (const slot of model.slots) slot.deliveries = 3
  const queue = start(model, error)
  await model.pass(30_000)
  expect(queue.health()).toMatchObject({ ready: false, live })
  expect(model.slots).toMatchObject([{ state: 'acquired', deliveries: 4 }])
})

test.each([
  ['no delivery if an outage blocks its send', ErrorCode.NOT_ENOUGH_REPLICAS, 0],
  ['a delivery if it hangs', ErrorCode.NONE, 1],
])('a handler that outlasts the close uses up %s', async (_, errorCode, deliveries) => {
  const model = new ShareModel({ hasUncountedRelease: true })
  model.errors.set('Produce', errorCode)
  model.append(['job'])
  const client = model.client()
  const producer = client.producer()
  void client.queue({ group: 'workers', topics: [TOPIC] }).run(async () => {
    await producer.send({ topic: TOPIC, value: 'result' })
    await model.sleep(3_600_000)
  })
  await model.pass(5_000)
  void client.close()
  await model.pass(35_000)
  expect(model.slots).toMatchObject([{ state: 'available', deliveries, owner: expect.anything() }])
})
