// Tests the ways in which S3-compatible services differ from AWS.
import { GetObjectCommand, ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { createClient, MultipartUpload, S3Bucket } from '../src/index.ts'
import { S3Server } from './s3-server.ts'

const TARGET = { Bucket: 'test', Key: 'a' }
let server: S3Server
let client: S3Client

beforeEach(async () => {
  server = await S3Server.start()
  const credentials = { accessKeyId: 'test', secretAccessKey: 'testtest' }
  client = createClient({ endpoint: server.config['store.url'] as string, region: 'us-east-1', credentials })
})
afterEach(async () => {
  client.destroy()
  await server[Symbol.asyncDispose]()
})

function respondWith(body: string, headers: Readonly<Record<string, string>> = {}): void {
  server.replace = () => (response) => void response.writeHead(200, headers).end(body)
}

test('a completion can have an empty ETag, as in some versions of Ceph', async () => {
  const upload = await MultipartUpload.begin(client, TARGET, {})
  const part = await upload.sendPart(1, Buffer.from('text'), {})
  respondWith('<CompleteMultipartUploadResult><Key>a</Key><ETag></ETag></CompleteMultipartUploadResult>')
  await upload.complete([part], {})
  expect(server.text('a')).toBe('text')
})

test.for<[string, { IfMatch?: string }, Record<string, string>]>([
  ['its listing had none', { IfMatch: '' }, {}],
  ['the response has a request ID', {}, { 'x-amz-request-id': '1' }],
])('a file behind a gateway needs no ETag if %s', async ([, condition, headers]) => {
  const get = new GetObjectCommand({ ...TARGET, ...condition })
  respondWith('text', headers)
  expect(await (await client.send(get)).Body?.transformToString()).toBe('text')
  respondWith('<html></html>', { 'content-type': 'text/html' })
  await expect(client.send(get)).rejects.toThrow('is a web page')
})

test('a listing can omit the leading slash of its prefix, as in some versions of MinIO', async () => {
  const entry = '<Contents><Key>topics/a</Key><Size>1</Size></Contents>'
  respondWith(`<ListBucketResult><IsTruncated>false</IsTruncated>${entry}</ListBucketResult>`)
  const { Contents } = await client.send(new ListObjectsV2Command({ Bucket: 'test', Prefix: '/topics/' }))
  expect(Contents).toMatchObject([{ Key: 'topics/a' }])
  const { objects } = await new S3Bucket(client, 'test', '/topics/').list({ prefix: '' })
  expect(objects).toEqual([{ key: 'a', bytes: 1 }])
})

test("a response can have a Blob as its body, as with the SDK's handler for fetch", async () => {
  const response = { statusCode: 204, headers: {}, body: new Blob([]) }
  vi.spyOn(client.config.requestHandler, 'handle').mockResolvedValue({ response })
  await expect(new S3Bucket(client, 'test', '').remove('a')).resolves.toBeUndefined()
})
