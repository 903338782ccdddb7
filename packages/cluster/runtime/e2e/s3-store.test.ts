import { createHash, randomBytes, randomUUID } from 'node:crypto'
import type { ObjectSource, ObjectStore } from '@millrace/base'
import { createClient, S3Bucket } from '@millrace/s3'
import { HAS_SERVERS } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { TestBucket } from '../../../connect/connect-s3/e2e/bucket.ts'
import { openObjectStore } from '../src/index.ts'
import { objectStoreContract, untilReal } from '../test/contract/index.ts'
import { holdTo } from '../test/contracts.ts'
import { called } from '../test/objects/calls.ts'

const MIB = 2 ** 20
/** With MILLRACE_DEPTH=105 the object exceeds 2 GiB. */
const PIECES = 20 * Number(process.env['MILLRACE_DEPTH'] ?? 1)
let bucket: TestBucket

beforeAll(async () => {
  if (HAS_SERVERS) bucket = await TestBucket.start()
})
afterAll(() => bucket?.[Symbol.asyncDispose]())

function open(name = bucket.name): ObjectStore {
  const { ENDPOINT, REGION, ACCESS_KEY, SECRET_KEY } = bucket.server.settings
  vi.stubEnv('AWS_ACCESS_KEY_ID', ACCESS_KEY)
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', SECRET_KEY)
  return openObjectStore(`s3://${name}/${randomUUID()}?endpoint=${ENDPOINT}&region=${REGION}`)
}

describe.skipIf(!HAS_SERVERS)('a real S3 server', () => {
  holdTo(
    'its objects',
    objectStoreContract(async () => {
      const store = open()
      return { store, until: untilReal, end: async () => store.close() }
    }),
  )

  test('an object of many parts is read back by ranges', async () => {
    const [store, written, read] = [open(), createHash('sha1'), createHash('sha1')]
    const bytes = MIB + 1
    let pieces = 0
    const source: ObjectSource = (done) => {
      if (pieces++ === PIECES) return done(null, null)
      const piece = Buffer.alloc(bytes, randomBytes(101))
      written.update(piece)
      done(null, [piece])
    }
    await called((done) => store.upload('large', source, done))
    for (let at = 0; at < PIECES * bytes; at += 4 * bytes)
      read.update(await called<Uint8Array>((done) => store.get('large', { at, bytes: 4 * bytes }, done)))
    expect(read.digest('hex')).toBe(written.digest('hex'))
  })

  test('the server accepts the checksums that are sent to AWS', async () => {
    const { ENDPOINT: endpoint = '', REGION: region = '' } = bucket.server.settings
    const { credentials } = bucket.client.config
    const client = createClient({
      endpoint,
      region,
      credentials,
      requestChecksumCalculation: 'WHEN_SUPPORTED',
      responseChecksumValidation: 'WHEN_SUPPORTED',
    })
    const objects = new S3Bucket(client, bucket.name, 'checksums/')
    for (const bytes of [0, MIB, 9 * MIB].map((size) => randomBytes(size))) {
      await objects.upload('a', [[bytes]])
      expect(bytes.equals((await objects.get('a')) as Uint8Array)).toBe(true)
    }
  })

  test('bytes that change in transit are rejected without a CRC32, too', async () => {
    const { ENDPOINT: endpoint = '', REGION: region = '' } = bucket.server.settings
    const client = createClient({ endpoint, region, credentials: bucket.client.config.credentials })
    const [objects, bytes] = [new S3Bucket(client, bucket.name, 'changed/'), Buffer.from('a')]
    client.middlewareStack.add(
      (next) => (args) => {
        bytes.fill('b')
        return next(args)
      },
      { step: 'deserialize' },
    )
    await expect(objects.put('a', bytes)).rejects.toMatchObject({ name: 'XAmzContentSHA256Mismatch' })
    expect(await objects.get('a')).toBeNull()
  })

  test('a missing bucket and a wrong secret are not missing objects', async () => {
    await expect(called((done) => open('missing').get('a', null, done))).rejects.toMatchObject({ code: 'EOTHER' })
    const store = open()
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'wrong')
    await expect(called((done) => store.get('a', null, done))).rejects.toMatchObject({ code: 'EACCES' })
  })
})
