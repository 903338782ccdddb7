// Tests role credentials that expire and cannot be renewed at once. The resulting errors must not be mistaken for
// missing or unreadable objects.
import { runSink, runSource } from '@millrace/connect'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { s3Sink, s3Source } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'
import { StsServer } from '../../../core/s3/test/sts-server.ts'

let server: S3Server
beforeEach(async () => {
  server = await S3Server.start()
  for (const name of Object.keys(process.env))
    if (/^AWS_(?!EC2_METADATA_DISABLED|CONFIG_FILE|SHARED_CREDENTIALS_FILE)/.test(name)) vi.stubEnv(name, undefined)
  // Mark the credentials as expired, so that the SDK looks them up again before each request.
  vi.stubEnv('AWS_CREDENTIAL_EXPIRATION', '2000-01-01T00:00:00Z')
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'testtest')
  haveCredentials(true)
})
afterEach(async () => {
  vi.unstubAllEnvs()
  await server[Symbol.asyncDispose]()
})

const haveCredentials = (arePresent: boolean): void =>
  void vi.stubEnv('AWS_ACCESS_KEY_ID', arePresent ? 'test' : undefined)
const config = (more: object) => ({ ...server.config, 'aws.access.key.id': '', 'aws.secret.access.key': '', ...more })

it('does not leave out objects as unreadable while the source has no credentials', async () => {
  for (const id of [1, 2, 3]) server.put(`in/${id}.json`, `${id}\n`)
  server.intercept = (_, { pathname }) => {
    if (pathname.endsWith('/1.json')) haveCredentials(false)
    return null
  }
  const own = config({ mode: 'GENERIC', 'topics.dir': 'in', 'topic.regex.list': 't:.*', 'behavior.on.error': 'log' })
  const first = await runSource(s3Source, { ...own, 's3.poll.interval.ms': '10' })
  await expect(first.take(2)).rejects.toThrow('credentials')
  await first.commit()
  await first.stop().catch(() => undefined)
  expect(first.offsets.map(({ sourcePartition }) => sourcePartition['key'])).toEqual(['in/1.json'])
})

it('keeps the objects of an earlier topic when the sink has no credentials at its start', async () => {
  const key = 'topics/orders/partition=0/orders+0+0000000000.json'
  server.put(key, '"old"\n', { 'x-amz-meta-topic-id': 'earlier' })
  const own = config({ 'format.class': 'JsonFormat', 'flush.size': '10' })
  const records = [{ topic: 'orders', value: { schema: null, value: 'new' } }]
  for (const isThere of [false, true]) {
    await using run = await runSink(s3Sink, own)
    haveCredentials(isThere)
    await run.put(records).catch(() => undefined)
    haveCredentials(true)
  }
  expect(server.keys.map((key) => server.text(key)).toSorted()).toEqual(['"new"\n', '"old"\n'])
})

it('keeps the objects of an earlier topic when STS denies the role at first, and closes its connections', async () => {
  await using sts = await StsServer.start()
  server.put('topics/orders/partition=0/orders+0+0000000000.json', '"old"\n', { 'x-amz-meta-topic-id': 'earlier' })
  for (const isDenying of [true, false]) {
    sts.isDenying = isDenying
    await using run = await runSink(s3Sink, {
      ...server.config,
      'format.class': 'JsonFormat',
      'flush.size': '10',
      's3.credentials.provider.sts.role.arn': 'arn:aws:iam::123456789012:role/test',
      's3.credentials.provider.sts.url': sts.url,
    })
    await run.put([{ topic: 'orders', value: { schema: null, value: 'new' } }]).catch(() => undefined)
    sts.isDenying = false
  }
  expect(server.keys.map((key) => server.text(key)).toSorted()).toEqual(['"new"\n', '"old"\n'])
  await expect.poll(() => sts.connections()).toBe(0)
})
