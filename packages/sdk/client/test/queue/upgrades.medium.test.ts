import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { type QueueRunOptions, type RecordHandler, text } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from './share-model.ts'

/** Starts a worker, and returns a list that collects the errors that stop it. */
function start(model: ShareModel, options: QueueRunOptions, handler: RecordHandler<Uint8Array, string>): unknown[] {
  const errors: unknown[] = []
  const queue = model.client().queue({ group: 'workers', topics: [TOPIC], value: text })
  queue.run(options, handler).catch((error: unknown) => errors.push(error))
  return errors
}

const states = (model: ShareModel): string[] => model.slots.map(({ state }) => state)
const warned = (model: ShareModel): string[] => model.warnings.map(({ code }) => code)
const isOver = (model: ShareModel): boolean =>
  states(model).every((state) => state !== 'available' && state !== 'acquired')
const fail = (): Promise<never> => Promise.reject(new Error('no mail server'))

test.each([
  ['just before the job fails', 100],
  ['during a long retry delay', 100_000],
])('a job reaches deadLetter although the delivery limit is lowered %s', async (_, delayMs) => {
  const model = new ShareModel()
  start(model, { retry: { delayMs, maxDelayMs: delayMs }, deadLetter: 'jobs.dead' }, (_record, { attempt }) => {
    if (attempt === 2) model.options.deliveryLimit = 2
    return model.sleep(2_000).then(fail)
  })
  model.append(['bad'])
  await model.until(() => isOver(model))
  expect(states(model)).toEqual(['accepted'])
  expect(model.count('Produce')).toBe(1)
})

test('many failing jobs cause few requests for the configs', async () => {
  const model = new ShareModel()
  model.append(Array.from({ length: 100 }, () => 'bad'))
  start(model, { concurrency: 10, retry: { delayMs: 100 } }, fail)
  await model.until(() => isOver(model))
  expect(model.count('DescribeConfigs')).toBeLessThan(8)
})

test('a job reaches deadLetter if only the brokers have a delivery limit', async () => {
  const model = new ShareModel({ deliveryLimit: 3 })
  model.hasBrokerWideLimit = true
  model.append(['bad'])
  start(model, { deadLetter: 'jobs.dead' }, fail)
  await model.until(() => isOver(model))
  expect(states(model)).toEqual(['accepted'])
  expect(model.count('Produce')).toBe(1)
})

test('a worker that may not read the delivery limit of the brokers warns once, and applies from', async () => {
  const model = new ShareModel()
  model.hasBrokerWideLimit = true
  model.errors.set('DescribeConfigs of a broker', ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  model.append(['job'])
  start(model, {}, () => undefined)
  await model.pass(70_000)
  expect(model.warnings).toEqual([{ code: 'MILLRACE_QUEUE_CONFIG', message: expect.stringContaining('the cluster') }])
  expect(model.offsetReset).toBe('earliest')
  expect(states(model)).toEqual(['accepted'])
})

test.each([0, 1])('a worker waits for a leader whose share group APIs end at version %i', async (maxVersion) => {
  const model = new ShareModel({ brokers: 2 })
  model.restart(2, maxVersion)
  const errors = start(model, {}, () => undefined)
  await model.pass(60_000)
  expect(errors).toEqual([])
  for (const partition of [0, 1]) model.append(['job'], partition)
  await model.pass(1_000)
  expect(states(model)).toEqual(['accepted', 'available'])
  expect(warned(model)).toEqual(['MILLRACE_FETCH_WAITS'])
  model.restart(2)
  await model.until(() => isOver(model), 5_000)
})

test.each([
  ['runs a release without share groups', (model: ShareModel) => model.restart(1, 0)],
  [
    'has share groups disabled',
    (model: ShareModel) => model.errors.set('ShareGroupHeartbeat', ErrorCode.UNSUPPORTED_VERSION),
  ],
])('a worker that has joined waits while its coordinator %s', async (_, downgrade) => {
  const model = new ShareModel()
  const errors = start(model, {}, () => undefined)
  await model.pass(1_000)
  downgrade(model)
  await model.pass(60_000)
  expect(errors).toEqual([])
  expect(warned(model).filter((code) => code === 'MILLRACE_GROUP_REFUSES')).toHaveLength(1)
  model.errors.clear()
  model.restart(1)
  model.append(['job'])
  await model.until(() => isOver(model), 5_000)
})

test('a worker that starts on Apache Kafka 4.1 says what to upgrade', async () => {
  const model = new ShareModel()
  model.restart(1, 1)
  const errors = start(model, {}, fail)
  await model.pass(1_000)
  expect(errors).toMatchObject([{ codeName: 'UNSUPPORTED_VERSION', fix: expect.stringContaining('4.2') }])
})

test('outcomes that are refused together with a forbidden renewal are sent again', async () => {
  const model = new ShareModel()
  model.append(['slow', null, ...Array.from({ length: 40 }, (_, at) => `${9_980 + at}`)])
  start(model, { concurrency: 42 }, ({ value }) => model.sleep(Number(value) || 20_000))
  await model.pass(1_000)
  model.options.mayRenew = false
  await model.until(() => isOver(model))
  expect(new Set(model.slots.map(({ deliveries }) => deliveries))).toEqual(new Set([1]))
})

test('a job that ends within its lock runs once, although renewal is switched off meanwhile', async () => {
  const model = new ShareModel()
  model.append(['slow'])
  start(model, {}, () => model.sleep(20_000))
  await model.pass(1_000)
  model.options.mayRenew = false
  await model.until(() => isOver(model))
  expect(model.slots).toMatchObject([{ state: 'accepted', deliveries: 1 }])
  expect(model.count('ShareAcknowledge')).toBeLessThan(3)
})
