import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { createClient, toIoCode } from '../src/index.ts'

afterEach(() => vi.unstubAllEnvs())

const KEYS = { AccessKeyId: 'a', SecretAccessKey: 's', Token: 't', Expiration: '2100-01-01T00:00:00Z' }
const ELEMENTS = Object.entries({ ...KEYS, SessionToken: 't' }).map(([name, value]) => `<${name}>${value}</${name}>`)
const GRANT = `<R><AssumeRoleWithWebIdentityResult><Credentials>${ELEMENTS.join('')}</Credentials></AssumeRoleWithWebIdentityResult></R>`

it.each([
  ['container', 503, 'Unavailable', 'EAGAIN'],
  ['STS', 500, 'InternalFailure', 'EAGAIN'],
  ['STS', 400, 'IDPCommunicationError', 'EAGAIN'],
  ['STS', 400, 'RequestLimitExceeded', 'EAGAIN'],
  ['STS', 403, 'AccessDenied', 'EACCES'],
])('a failure of the %s endpoint with %i %s is %s, and is not cached', async (source, status, code, expected) => {
  let isFailing = true
  await using server = createServer((_, response) => {
    response.setHeader('connection', 'close')
    if (isFailing) response.writeHead(status).end(`<ErrorResponse><Error><Code>${code}</Code></Error></ErrorResponse>`)
    else response.end(source === 'STS' ? GRANT : JSON.stringify(KEYS))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  using directory = mkdtempDisposableSync(join(tmpdir(), 'millrace-credentials-'))
  const [token, missing] = [join(directory.path, 'token'), join(directory.path, 'missing')]
  writeFileSync(token, 'token')
  // Clear the AWS variables, so that this server is the credential chain's only source.
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined)
  const variables = {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: missing,
    AWS_SHARED_CREDENTIALS_FILE: missing,
    AWS_ENDPOINT_URL: url,
    ...(source === 'STS'
      ? { AWS_WEB_IDENTITY_TOKEN_FILE: token, AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/broker' }
      : { AWS_CONTAINER_CREDENTIALS_FULL_URI: url }),
  }
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  const settings = { region: 'us-east-1', endpoint: url, clientConfig: { endpoint: url } }
  const { config } = createClient(settings)
  expect(await config.credentials().catch(toIoCode)).toBe(expected)
  isFailing = false
  expect(await config.credentials()).toMatchObject({ accessKeyId: 'a' })
})
