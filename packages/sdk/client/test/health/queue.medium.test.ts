import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { ClosedError, DependencyError, KafkaError, type RecordHandler, text } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from '../queue/share-model.ts'

function start(handler: RecordHandler<Uint8Array, string>) {
  const model = new ShareModel()
  const queue = model.client().queue({ group: 'workers', topics: [TOPIC], value: text, stallTimeoutMs: 20_000 })
  void queue.run({ concurrency: 2, retry: { attempts: Number.POSITIVE_INFINITY, maxDelayMs: 1_000 } }, handler)
  const warnings = (wanted: string) =>
    model.recurring.filter(({ code }) => code === wanted).map(({ message }) => message)
  return { model, queue, warnings }
}

test('an idle queue is live, and one with a hanging handler is not', async () => {
  const { model, queue } = start(() => new Promise(() => undefined))
  await model.pass(30_000)
  expect(queue.health()).toMatchObject({ ready: true, live: true })
  model.append(['job'])
  await model.pass(25_000)
  expect(queue.health()).toMatchObject({ live: false, reason: expect.stringContaining('offset 0 attempt 1') })
})

test('a failing job is logged twice a minute, and is a stall only while no other job finishes', async () => {
  const { model, queue, warnings } = start(({ value }) => value === 'bad' && Promise.reject(new Error('down')))
  model.append(['bad'])
  await model.pass(50_000)
  expect(warnings('MILLRACE_HANDLER_FAILED')).toEqual([
    expect.stringMatching(/attempt 1 .* failed: Error: down/),
    expect.stringMatching(/and \d\d more since the last warning/),
  ])
  expect(queue.health().live).toBe(false)
  model.append(['good'])
  await model.pass(2_000)
  expect(queue.health().live).toBe(true)
})

test('a job that waits for a permission is no stall', async () => {
  const { model, queue } = start(() => Promise.reject(new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'invoices')))
  model.append(['job'])
  await model.pass(60_000)
  expect(queue.health()).toMatchObject({ ready: false, live: true, reason: expect.stringContaining('invoices') })
})

test('the time of an outage is logged, and is no stall', async () => {
  const { model, queue, warnings } = start(() => new Promise(() => undefined))
  model.append(['job'])
  await model.pass(2_000)
  model.errors.set('ShareFetch', ErrorCode.SHARE_SESSION_LIMIT_REACHED)
  await model.pass(60_000)
  expect(queue.health()).toMatchObject({ ready: false, live: true })
  expect(warnings('MILLRACE_OUTAGE')).toHaveLength(2)
  model.errors.clear()
  await model.pass(5_000)
  expect(queue.health()).toMatchObject({ ready: true, live: true })
})

test('the attempts of a job that waits do not add up to a stall', async () => {
  const { model, queue } = start(async () => {
    await new Promise<void>((resolve) => model.world.after(3_000, resolve))
    throw new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'invoices')
  })
  model.append(['job'])
  for (let second = 0; second < 120; second++) {
    await model.pass(1_000)
    expect(queue.health().live).toBe(true)
  }
})

test('a wait for a dependency hides no hanging call', async () => {
  let calls = 0
  const { model, queue } = start(() =>
    calls++ < 8 ? Promise.reject(new DependencyError('down')) : new Promise(() => undefined),
  )
  model.append(['job'])
  await model.pass(40_000)
  expect(queue.health()).toMatchObject({ ready: false, live: true })
  await model.pass(60_000)
  expect(queue.health()).toMatchObject({ live: false, reason: expect.stringContaining('attempt 1') })
})

test('a broken process stops, but its restarts leave a job one delivery for the repaired one', async () => {
  const model = new ShareModel()
  model.append(['job'])
  const live: boolean[] = []
  const handled: unknown[] = []
  for (const isBroken of [true, true, true, true, false]) {
    const queue = model.client().queue({ group: 'workers', topics: [TOPIC], value: text })
    queue
      .run({ deadLetter: false }, ({ value }) =>
        isBroken ? Promise.reject(new ClosedError('closed')) : handled.push(value),
      )
      .catch(() => undefined)
    await model.pass(30_000)
    live.push(queue.health().live)
    await Promise.all([queue.close(), model.pass(5_000)])
  }
  expect({ live, handled }).toEqual({ live: [false, false, false, true, true], handled: ['job'] })
})
