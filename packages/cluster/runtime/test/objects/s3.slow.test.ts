import { writeFileSync } from 'node:fs'
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { listAll, type ObjectDone, type ObjectStore } from '@millrace/base'
import * as s3 from '@millrace/s3'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { S3Server } from '../../../../core/s3/test/s3-server.ts'
import { StsServer } from '../../../../core/s3/test/sts-server.ts'
import { openObjectStore } from '../../src/index.ts'
import { objectStoreContract, untilReal } from '../contract/index.ts'
import { BackedStore } from '../../src/objects/backed-store.ts'
import { S3Backend } from '../../src/objects/s3-backend.ts'
import { s3Location } from '../../src/objects/store-url.ts'
import { holdTo, temporaryDirectory } from '../contracts.ts'
import { called, outcome, repeated } from './calls.ts'

type Respond = (response: ServerResponse) => void
type Call = (done: ObjectDone<unknown>) => unknown

const MIB = Buffer.alloc(2 ** 20, 'abc')
const KEYS = { accessKeyId: 'test', secretAccessKey: 'testtest' }
let server: S3Server
let store: ObjectStore
let url: string

beforeEach(async () => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', KEYS.accessKeyId)
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', KEYS.secretAccessKey)
  vi.stubEnv('AWS_MAX_ATTEMPTS', '1')
  server = await S3Server.start()
  url = `s3://test/p?endpoint=${server.config['store.url']}`
  store = openObjectStore(url)
})
afterEach(async () => {
  store.close()
  await server[Symbol.asyncDispose]()
  vi.unstubAllEnvs()
})

const reply =
  (status: number, body = '', headers: OutgoingHttpHeaders = {}): Respond =>
  (response) =>
    void response.writeHead(status, headers).end(body)
const cutOff =
  (body: string, headers: OutgoingHttpHeaders = {}): Respond =>
  (response) =>
    void response
      .writeHead(200, { etag: '"a"', 'content-length': 999, ...headers })
      .write(body, () => response.destroy())
const failure = (status: number, code: string, more = ''): Respond =>
  reply(status, `<Error><Code>${code}</Code>${more}</Error>\n`)
const listing = (xml: string): Respond => reply(200, `<ListBucketResult>${xml}</ListBucketResult>`)
const lineOf = ({ method, url }: IncomingMessage): string => `${method} ${url}`
const upload: Call = (done) => store.upload('a', repeated(MIB, 9), done)

const REQUESTS = {
  put: [/PUT/, (done) => store.put('a', Buffer.from('a'), done)],
  get: [/GET/, (done) => store.get('a', null, done)],
  range: [/GET/, (done) => store.get('a', { at: 2, bytes: 2 }, done)],
  into: [/GET/, (done) => store.get('a', { at: 2, bytes: 2, into: new Uint8Array(2) }, done)],
  list: [/GET/, (done) => store.list({ prefix: '', cursor: 'same' }, done)],
  remove: [/DELETE/, (done) => store.remove('a', done)],
  uploads: [/GET/, (done) => store.abortUploads('', 0, done)],
  begin: [/POST.*uploads/, upload],
  part: [/partNumber=2/, upload],
  complete: [/POST.*uploadId/, upload],
} satisfies Record<string, [RegExp, Call]>
type Request = keyof typeof REQUESTS

function answered(request: Request, respond: Respond): Promise<string> {
  const [pattern, call] = REQUESTS[request]
  server.replace = (incoming) => (pattern.test(lineOf(incoming)) ? respond : null)
  return outcome(call)
}

function bucketWith(config: Parameters<typeof s3.createClient>[0], credentialsTimeoutMs?: number): s3.S3Bucket {
  return new s3.S3Bucket(
    s3.createClient({ ...s3Location(url, {}).client, ...config }, credentialsTimeoutMs),
    'test',
    '',
  )
}

holdTo(
  'objects in S3',
  objectStoreContract(async () => ({ store, until: untilReal, end: async () => undefined })),
)

test.for<[string, string, Respond]>([
  ['an empty 200', 'EAGAIN', reply(200)],
  ["a proxy's page", 'EAGAIN', reply(200, '<html><body>Sign in</body></html>')],
  ['a static page', 'EAGAIN', reply(200, '<html></html>', { etag: '"a"', 'content-type': 'text/html' })],
  ['a 200 with an error', 'EAGAIN', failure(200, 'InternalError')],
  ['a body that is cut off', 'EAGAIN', cutOff('<?xml version="1.0"?>')],
  ['a 404 without a code', 'EOTHER', reply(404, 'Not Found')],
  ['a redirect', 'EOTHER', reply(302, '', { location: '/login' })],
  ['an expired token', 'EACCES', failure(400, 'ExpiredToken')],
  ['throttling', 'EAGAIN', failure(503, 'SlowDown')],
])('%s fails every request with %s', async ([, code, respond]) => {
  for (const request of Object.keys(REQUESTS) as Request[])
    expect([request, await answered(request, respond)]).toEqual([request, code])
})

test.for<[Request, string, Respond]>([
  ['complete', 'no ETag', reply(200, '<CompleteMultipartUploadResult> </CompleteMultipartUploadResult>')],
  ['complete', 'half a document', reply(200, '<CompleteMultipartUploadResult><ETag>a</ETag>')],
  ['list', 'half a document', reply(200, '<ListBucketResult><IsTruncated>false</IsTruncated>')],
  ['list', 'no IsTruncated', listing('<Name>test</Name>')],
  ['list', 'no token', listing('<IsTruncated>true</IsTruncated>')],
  [
    'list',
    'the same token',
    listing('<IsTruncated>true</IsTruncated><NextContinuationToken>same</NextContinuationToken>'),
  ],
  [
    'list',
    'a foreign key',
    listing('<IsTruncated>false</IsTruncated><Contents><Key>q/a</Key><Size>1</Size></Contents>'),
  ],
  [
    'uploads',
    'no marker',
    reply(200, '<ListMultipartUploadsResult><IsTruncated>true</IsTruncated></ListMultipartUploadsResult>'),
  ],
  ['range', 'the whole object', reply(200, '01', { etag: '"a"' })],
  ['range', 'another range', reply(206, '01', { etag: '"a"', 'content-range': 'bytes 0-1/9' })],
  ['range', 'too few bytes', reply(206, '2', { etag: '"a"', 'content-range': 'bytes 2-3/9' })],
  ['range', 'too many bytes', reply(206, '234', { etag: '"a"', 'content-range': 'bytes 2-3/9' })],
  ['into', 'too few bytes', reply(206, '2', { etag: '"a"', 'content-range': 'bytes 2-3/9' })],
  ['into', 'too many bytes', reply(206, '234', { etag: '"a"', 'content-range': 'bytes 2-3/9' })],
])('a response to %s with %s is a retriable error', async ([request, , respond]) => {
  expect(await answered(request, respond)).toBe('EAGAIN')
})

test('a completion whose response was lost succeeds when it is retried', async () => {
  vi.stubEnv('AWS_MAX_ATTEMPTS', '2')
  let attempts = 0
  server.replace = (request) => (/POST.*uploadId/.test(lineOf(request)) && attempts++ === 0 ? reply(200, ' ') : null)
  expect([await outcome(upload), attempts]).toEqual(['ok', 2])
})

test('an aborted upload fails, even if an older object has the same key and size', async () => {
  await called(upload)
  server.intercept = (method) => {
    if (method === 'POST') server.uploads.clear()
    return null
  }
  await expect(called(upload)).rejects.toThrow('NoSuchUpload')
})

test('a single-part object is uploaded in one request', async () => {
  server.intercept = vi.fn<() => null>(() => null)
  await called((done) => store.upload('a', repeated(MIB, 8), done))
  expect(server.intercept).toHaveBeenCalledTimes(1)
})

test('a stalled upload holds three parts, and cancelling it frees them', async () => {
  let [pieces, parts] = [0, 0]
  server.replace = ({ method }) => (method === 'PUT' ? () => parts++ : null)
  const call = store.upload(
    'a',
    (done) => done(null, ++pieces < 100 ? [MIB] : null),
    () => expect.unreachable(),
  )
  await untilReal(() => parts >= 2 && pieces >= 25, 'two parts')
  await called((done) => store.abortUploads('', 3_600_000, done))
  expect([pieces, parts, server.uploads.size]).toEqual([25, 2, 1])
  call.cancel()
  await untilReal(() => server.uploads.size === 0, 'the abort')
})

test.for([0, 2, -2])('only old uploads below the prefix are aborted, with a clock skew of %i hours', async (hours) => {
  for (const [key, began] of [
    ['p/a/old', Date.now() - 5_400_000],
    ['p/a/new', Date.now()],
    ['p/b/old', 0],
  ] as const)
    server.uploads.set(key, { key, began: new Date(began), parts: new Map(), metadata: {}, checksum: undefined })
  const { now } = Date
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + hours * 3_600_000)
  onTestFinished(() => clock.mockRestore())
  await called((done) => store.abortUploads('a/', 3_600_000, done))
  expect([...server.uploads.keys()]).toEqual(['p/a/new', 'p/b/old'])
  await called((done) => store.abortUploads('a/', 0, done))
  expect([...server.uploads.keys()]).toEqual(['p/b/old'])
})

test('aborting uploads succeeds if the service cannot list them, but fails if permission is denied', async () => {
  expect(await answered('uploads', failure(501, 'NotImplemented'))).toBe('ok')
  expect(await answered('uploads', failure(405, 'MethodNotAllowed'))).toBe('ok')
  expect(await answered('uploads', failure(403, 'AccessDenied'))).toBe('EACCES')
})

test('cancelled and rejected downloads close their sockets', async () => {
  let [opened, closed] = [0, 0]
  server.replace = () => (response) =>
    response
      .on('close', () => closed++)
      .writeHead(200, { etag: '"a"' })
      .write('a', () => opened++)
  // Run more rounds than the connection pool has sockets (50), so that a leak would exhaust it.
  for (let round = 0; round < 55; round++) {
    const call = store.get('a', null, () => expect.unreachable())
    expect(await outcome(REQUESTS.range[1])).toBe('EAGAIN')
    await untilReal(() => opened === 2 * round + 2, 'both responses')
    call.cancel()
  }
  await untilReal(() => closed === 110, 'all sockets to close')
})

test.for([{}, { 'x-amz-checksum-crc32': 'AAAAAA==' }])(
  'a body that stalls or breaks fails, with headers %o',
  async (headers) => {
    const bucket = bucketWith({ requestHandler: { socketTimeout: 200 }, responseChecksumValidation: 'WHEN_SUPPORTED' })
    server.replace = () => (response) => response.writeHead(200, { etag: '"a"', ...headers }).write('a')
    expect(await bucket.get('a').catch(s3.toIoCode)).toBe('EAGAIN')
    expect(await bucket.list({ prefix: '' }).catch(s3.toIoCode)).toBe('EAGAIN')
    server.replace = () => cutOff('a', headers)
    expect(await bucket.get('a').catch(s3.toIoCode)).toBe('EAGAIN')
  },
)

test.for(['given', 'default'])('a %s credential provider is asked again after it hung or failed', async (kind) => {
  const next = vi
    .fn<() => Promise<typeof KEYS>>()
    .mockReturnValueOnce(new Promise(() => undefined))
    .mockRejectedValueOnce(new Error('not yet'))
    .mockResolvedValue(KEYS)
  const credentialDefaultProvider = () => {
    const cached = next()
    return () => cached
  }
  const bucket = bucketWith(kind === 'given' ? { credentials: next } : { credentialDefaultProvider }, 20)
  await expect(bucket.get('a')).rejects.toThrow('did not respond')
  await expect(bucket.get('a')).rejects.toThrow('not yet')
  expect([await bucket.get('a'), await bucket.get('a'), next.mock.calls.length]).toEqual([null, null, 3])
})

test.for(['given', 'default'])('an expired token of a %s provider is replaced within the request', async (kind) => {
  let accessKeyId = 'old'
  // Mimic the shape of the SDK's credential providers for IAM roles.
  const provider = Object.assign(async () => ({ ...KEYS, accessKeyId }), {
    memoized: true,
    invalidate: () => (accessKeyId = 'new'),
  })
  const source = kind === 'given' ? { credentials: provider } : { credentialDefaultProvider: () => provider }
  server.replace = () => (server.accessKeys.has('new') ? null : failure(400, 'ExpiredToken'))
  await bucketWith({ ...source, maxAttempts: 2 }).put('a', Buffer.from('a'))
  expect([...server.accessKeys]).toEqual(['old', 'new'])
})

test('a credentials file is read again after S3 rejects its key', async () => {
  const directory = temporaryDirectory()
  onTestFinished(() => directory.remove())
  const path = join(directory.path, 'credentials')
  vi.stubEnv('AWS_ACCESS_KEY_ID', undefined)
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', path)
  for (const key of ['old', 'new']) {
    writeFileSync(path, `[default]\naws_access_key_id=${key}\naws_secret_access_key=testtest\n`)
    expect(await answered('put', failure(403, 'InvalidAccessKeyId'))).toBe('EACCES')
  }
  expect([...server.accessKeys]).toEqual(['old', 'new'])
})

test('a failed import is reported and retried', async () => {
  let fails = true
  store = new BackedStore(
    's3://test',
    new S3Backend(s3Location(url, {}), async () => (fails ? Promise.reject(new Error('EMFILE')) : s3)),
  )
  await expect(called(REQUESTS.put[1])).rejects.toThrow('cannot be loaded: Error: EMFILE')
  fails = false
  expect(await outcome(REQUESTS.put[1])).toBe('ok')
})

test('errors do not contain the session token', async () => {
  vi.stubEnv('AWS_SESSION_TOKEN', 'hunter2')
  server.replace = () =>
    failure(403, 'SignatureDoesNotMatch', '<CanonicalRequest>hunter2</CanonicalRequest><Token-0>hunter2</Token-0>')
  const text = inspect(await Promise.allSettled([called(REQUESTS.get[1]), bucketWith({}).get('a')]), { depth: 9 })
  expect(text).toContain('SignatureDoesNotMatch')
  expect(text).not.toContain('hunter2')
})

test("only the caller's deadline limits the wait for a silent service", async () => {
  const createClient = vi.fn<typeof s3.createClient>(s3.createClient)
  store = new BackedStore('s3://test', new S3Backend(s3Location(url, {}), async () => ({ ...s3, createClient })))
  await called(REQUESTS.put[1])
  expect(createClient.mock.results[0]?.value.config.requestHandler.httpHandlerConfigs().socketTimeout).toBe(0)
})

test.for<[string, Respond, RegExp]>([
  ['a size limit', reply(413, '<html><body><hr></body></html>'), /PutObject does not come from S3.*status 413.*8 MiB/],
  ['a gateway', reply(502, 'Bad Gateway'), /PutObject does not come from S3.*proxy.*status 502/],
])('the error page of %s is explained', async ([, respond, message]) => {
  server.replace = () => respond
  await expect(called(REQUESTS.put[1])).rejects.toThrow(message)
})

test('a role is assumed again after denials and before it expires, and no connection to STS remains', async () => {
  await using sts = await StsServer.start()
  const directory = temporaryDirectory()
  onTestFinished(() => directory.remove())
  const path = join(directory.path, 'credentials')
  const role = '[role]\nrole_arn=arn:aws:iam::123456789012:role/test\nsource_profile=user'
  writeFileSync(path, `${role}\n[user]\naws_access_key_id=test\naws_secret_access_key=testtest\n`)
  vi.stubEnv('AWS_ACCESS_KEY_ID', undefined)
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', path)
  const clientConfig = { ...s3.CALLER_DEADLINES.clientConfig, endpoint: sts.url }
  const config = { ...s3.CALLER_DEADLINES, clientConfig, profile: 'role' }
  const bucket = bucketWith(config)
  sts.isDenying = true
  for (let round = 0; round < 10; round++) expect(await bucket.get('a').catch(s3.toIoCode)).toBe('EACCES')
  sts.isDenying = false
  expect([await bucket.get('a'), await bucket.get('a'), sts.requests]).toEqual([null, null, 11])
  vi.setSystemTime(Date.now() + 3_590_000)
  onTestFinished(() => void vi.useRealTimers())
  expect([await bucket.get('a'), sts.requests]).toEqual([null, 12])
  await expect.poll(() => sts.connections()).toBe(0)
})

test('a listing omits the keys that other calls would refuse', async () => {
  for (const key of ['a//b', 'a/b:Zone.Identifier', 'a/c:d/e', 'a/z']) server.put(`p/${key}`, '')
  for (const delimited of [false, true]) {
    const page = await called((done) => listAll(store, { prefix: 'a/', delimited }, done))
    expect(page).toEqual({ objects: [{ key: 'a/z', bytes: 0 }], commonPrefixes: [], cursor: null })
  }
})

test.for([
  [undefined, undefined],
  ['WHEN_SUPPORTED', '6Le+Qw=='],
])('with an endpoint and AWS_REQUEST_CHECKSUM_CALCULATION=%s, the CRC32 is %s', async ([setting, checksum]) => {
  vi.stubEnv('AWS_REQUEST_CHECKSUM_CALCULATION', setting)
  store = openObjectStore(url)
  const replace = (server.replace = vi.fn<S3Server['replace']>(() => null))
  await called(REQUESTS.put[1])
  expect(replace.mock.lastCall?.[0].headers['x-amz-checksum-crc32']).toBe(checksum)
})
