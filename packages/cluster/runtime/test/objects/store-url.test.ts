import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { openObjectStore } from '../../src/index.ts'
import { s3Location } from '../../src/objects/store-url.ts'

test('parameters override the environment', () => {
  const environment = { AWS_ENDPOINT_URL: 'http://127.0.0.1:1', AWS_REGION: 'one' }
  expect(s3Location('s3://b/x/y/?endpoint=http://127.0.0.1:2&region=two&forcePathStyle=false', environment)).toEqual({
    url: 's3://b/x/y',
    bucket: 'b',
    prefix: 'x/y/',
    client: { endpoint: 'http://127.0.0.1:2', region: 'two', forcePathStyle: false },
  })
  expect(s3Location('s3://b', environment).client).toEqual({ endpoint: 'http://127.0.0.1:1', region: 'one' })
  expect(s3Location('s3://b/', {})).toEqual({ url: 's3://b', bucket: 'b', prefix: '', client: {} })
})

test.for([
  ['s3://key:hunter2/x@b', 'credentials'],
  ['s3://b?endpoint=http://key:hunter2%40localhost', 'invalid endpoint'],
  ['s3://b?secretKey=hunter2', 'unknown parameter "secretKey"'],
  ['s3://b?regoin=a', 'Did you mean "region"'],
  ['s3://b?region=a&region=b', 'exactly one value'],
  ['s3://b?forcePathStyle=yes', 'true or false'],
  ['s3://b/a&secret=hunter2', 'invalid prefix'],
  ['s3://b/../c', 'invalid prefix'],
  ['s3://localhost:9000/b', 'malformed'],
  ['https://key:hunter2@localhost', 'unknown scheme'],
  ['file://key:hunter2@localhost/a', 'absolute directory'],
  ['file:///a?region=b', 'takes none'],
] as const)('%s is rejected without revealing a secret', async ([url, problem]) => {
  const text = await Promise.resolve(url).then(openObjectStore).catch(inspect)
  expect(text).toContain('CONFIG_INVALID')
  expect(text).toContain(problem)
  expect(text).not.toContain('hunter2')
})

test.for(['AWS_ENDPOINT_URL', 'AWS_ENDPOINT_URL_S3', 'AWS_REGION', 'AWS_DEFAULT_REGION'])(
  'the error names an invalid %s',
  (name) => {
    expect(() => s3Location('s3://b', { [name]: 'localhost:9000' })).toThrow(name)
  },
)
