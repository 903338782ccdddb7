import { expect, test } from 'vitest'
import { type ClientLogger, NonRetriableError } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from '../queue/share-model.ts'

/** Runs a worker that rejects a job, and then loses its connections. */
async function runWith(write: (level: string) => ClientLogger['warn']): Promise<ShareModel> {
  const model = new ShareModel()
  const logger = { debug: write('debug'), info: write('info'), warn: write('warn'), error: write('error') }
  const queue = model.client({ logger, clientId: 'mailer' }).queue({ group: 'workers', topics: [TOPIC] })
  void queue.run({ deadLetter: false }, () => Promise.reject(new NonRetriableError('hopeless')))
  model.append(['job'])
  await model.until(() => model.slots[0]?.state === 'rejected')
  for (const link of model.links) model.disconnect(link)
  await model.pass(10)
  return model
}

test('a logger receives the events, and the warnings instead of the process', async () => {
  const entries: object[] = []
  const model = await runWith((level) => (fields, message) => void entries.push({ level, message, ...fields }))
  for (const entry of [
    { level: 'debug', message: 'connection opened', broker: 'model:1' },
    { level: 'warn', message: expect.stringContaining('hopeless'), code: 'MILLRACE_JOB_REJECTED' },
    { level: 'info', message: 'connection lost', broker: 'model:1', reason: expect.any(String) },
  ])
    expect(entries).toContainEqual({ ...entry, clientId: 'mailer' })
  expect(model.warnings).toEqual([])
})

test('a logger that throws is reported once, and does not disturb the client', async () => {
  const model = await runWith(() => () => {
    throw new Error('the disk is full')
  })
  expect(model.warnings).toMatchObject([{ code: 'MILLRACE_LOGGER_FAILED' }])
})

test('a logger that lacks a level is refused', () => {
  const logger = { warn: () => undefined } as unknown as ClientLogger
  expect(() => new ShareModel().client({ logger })).toThrow('debug, info, warn and error')
})
