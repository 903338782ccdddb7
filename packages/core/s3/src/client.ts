import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import { DefaultChain, withDeadline } from './credentials.ts'
import { isUnauthenticated, type S3Error } from './errors.ts'
import { inSteps } from './parts.ts'
import { checkResponses } from './responses.ts'

const TIMEOUTS = { connectionTimeout: 10_000, socketTimeout: 30_000 }
const CREDENTIALS_MS = 20_000
/** The fields in which S3's errors repeat the session token or the signature. */
const SECRET_FIELD = /^(?:CanonicalRequest|StringToSign|SignatureProvided|Token-|Error$)/

/**
 * Settings for the clients that credential providers create. Those clients are never destroyed, so they must not keep
 * idle connections.
 */
export const PROVIDER_CLIENT: Pick<S3ClientConfig, 'requestHandler'> = {
  requestHandler: { ...TIMEOUTS, httpAgent: { keepAlive: false }, httpsAgent: { keepAlive: false } },
}

/**
 * Client settings that disable the socket timeout, for callers that set their own deadlines. Some S3 services send
 * nothing for minutes while they complete a multipart upload. Credential requests keep their timeouts (see
 * `clientConfig`), because the caller cannot cancel them.
 */
export const CALLER_DEADLINES: S3ClientConfig & { readonly clientConfig: S3ClientConfig } = {
  requestHandler: { ...TIMEOUTS, socketTimeout: 0 },
  clientConfig: PROVIDER_CLIENT,
}

/**
 * Creates an S3 client with timeouts and response validation: a request succeeds only if its response is complete and
 * really comes from S3. `given` overrides the default settings.
 */
export function createClient(given: S3ClientConfig, credentialsTimeoutMs: number = CREDENTIALS_MS): S3Client {
  const chain = new DefaultChain(() => client.config, credentialsTimeoutMs)
  const { credentials } = given
  const client: S3Client = new S3Client({
    requestHandler: TIMEOUTS,
    // Not all S3-compatible services support the newer checksums, or virtual-hosted-style URLs.
    ...(given.endpoint !== undefined && {
      forcePathStyle: true,
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    }),
    ...given,
    credentials:
      typeof credentials === 'function'
        ? withDeadline(credentials, credentialsTimeoutMs)
        : (credentials ?? chain.provider),
  })
  const failed = (error: S3Error): never => {
    if (isUnauthenticated(error)) chain.reset()
    for (const field of Object.keys(error)) if (SECRET_FIELD.test(field)) Reflect.deleteProperty(error, field)
    // Callers check for `$metadata` to tell a failed request from a corrupt object. The SDK omits this field if the
    // request was never sent, so add it here.
    throw Object.assign(error, { $metadata: error.$metadata ?? {} })
  }
  client.middlewareStack.add((next) => (args) => next(args).catch(failed), { step: 'initialize' })
  hashInSteps(client)
  checkResponses(client)
  return client
}

/** Whether the client sends a CRC32 with each object and part. */
export async function sendsChecksums(client: S3Client): Promise<boolean> {
  return (await client.config.requestChecksumCalculation()) === 'WHEN_SUPPORTED'
}

/**
 * Computes the hash headers of a request in small steps. Otherwise the SDK would hash the whole body at once and block
 * the event loop.
 */
function hashInSteps(client: S3Client): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      const { body, headers } = args.request as { readonly body: unknown; readonly headers: Record<string, string> }
      if (!('Body' in args.input && body instanceof Uint8Array)) return next(args)
      const hash = createHash('sha256')
      const checksum = (await sendsChecksums(client)) ? Buffer.alloc(4) : null
      await inSteps([body], (bytes) => {
        hash.update(bytes)
        checksum?.writeUInt32BE(crc32(bytes, checksum.readUInt32BE()))
      })
      headers['x-amz-content-sha256'] = hash.digest('hex')
      if (checksum !== null) {
        headers['x-amz-sdk-checksum-algorithm'] = 'CRC32'
        headers['x-amz-checksum-crc32'] = checksum.toString('base64')
      }
      return next(args)
    },
    { step: 'build', priority: 'high' },
  )
}
